//go:build integration

package released

import (
	"flag"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var record = flag.Bool("record", false, "write the lists in testdata/record")

const (
	between  = " -> " // separates the key and the value of a fact
	anyValue = "*"
	removed  = "(removed)"
)

// facts are what the programs have shown, in this order.
type facts struct {
	keys   []string
	values map[string]string
}

func newFacts() *facts { return &facts{values: map[string]string{}} }

// note adds a fact, unless it exists.
func (f *facts) note(value string, key ...string) {
	k := strings.Join(key, " ")
	if _, ok := f.values[k]; ok {
		return
	}
	f.keys = append(f.keys, k)
	f.values[k] = value
}

// hold compares the facts with the list of this name. With -record it writes that list.
func (f *facts) hold(t *testing.T, name string) {
	t.Helper()
	path := filepath.Join("testdata", "record", name+".txt")
	if *record {
		var lines strings.Builder
		for _, key := range f.keys {
			lines.WriteString(key + between + f.values[key] + "\n")
		}
		require.NoError(t, os.WriteFile(path, []byte(lines.String()), 0o644))
	}
	list, err := os.ReadFile(path)
	require.NoError(t, err)
	if wrong := f.differ(string(list)); len(wrong) > 0 {
		t.Errorf("released facts are no longer true:\n%s", strings.Join(wrong, "\n"))
	}
}

// parse yields the keys and values of a list.
func parse(list string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for line := range strings.Lines(list) {
			line, _, _ = strings.Cut(strings.TrimSuffix(line, "\n"), "  # ")
			if key, value, found := strings.Cut(line, between); found && !yield(key, value) {
				return
			}
		}
	}
}

// differ returns the lines of the list that are no longer true.
func (f *facts) differ(list string) (wrong []string) {
	for key, want := range parse(list) {
		got, ok := f.values[key]
		if !ok {
			got = removed
		}
		if !same(key, want, got) {
			wrong = append(wrong, "was: "+key+between+want+"\n is: "+got)
		}
	}
	return wrong
}

// same reports whether a value is compatible. The lists of FULL and of QSTAT CLUSTER may have additions at their end, and
// ACL CAT may list more.
func same(key, want, got string) bool {
	switch {
	case got == want:
		return true
	case want == anyValue:
		return got != removed
	case strings.Contains(key, "ACL CAT"):
		return containsAll(got, want)
	}
	isTotals := strings.Contains(key, "QSTAT ") && strings.Contains(key, " CLUSTER")
	mayGrow := isTotals || strings.Contains(key, " FULL")
	return mayGrow && strings.HasPrefix(got, strings.TrimSuffix(want, "]")+" ")
}

// containsAll reports whether a list has all words of another one.
func containsAll(list, words string) bool {
	has := strings.Fields(strings.Trim(list, "[]"))
	for word := range strings.FieldsSeq(strings.Trim(words, "[]")) {
		if !slices.Contains(has, word) {
			return false
		}
	}
	return true
}

func TestDiffer(t *testing.T) {
	t.Parallel()
	seen := newFacts()
	seen.note("+OK", "PING")
	seen.note("5", "retry")
	seen.note(`["len" 1 "new" 2]`, "QSTAT q")
	seen.note(`["len" 1 "new" 2]`, "QSTAT q FULL")
	seen.note(`["a" "b" "c"]`, "ACL CAT inspect")
	for line, holds := range map[string]bool{
		"PING -> +OK":                  true,
		"PING -> +PONG":                false,
		"PING -> (removed)  # why":     false,
		"LPUSH -> (removed)  # why":    true,
		"LPUSH -> 1":                   false,
		"LPUSH -> *":                   false,
		"retry -> *  # why":            true,
		`QSTAT q -> ["len" 1]`:         false,
		`QSTAT q FULL -> ["len" 1]`:    true,
		`ACL CAT inspect -> ["a" "c"]`: true,
		`ACL CAT inspect -> ["a" "d"]`: false,
	} {
		require.Equal(t, holds, len(seen.differ(line)) == 0, line)
	}
}
