//go:build integration

package released

import (
	"errors"
	"flag"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// releases are the released commits, the oldest first.
var releases = []string{"1a4eecd", "1de8fb5", "6fb5e40", "4ec6773", "33ec685", "12fd3036"}

var latest = releases[len(releases)-1]

// oldestPeer is 0.6, the oldest release whose nodes work with this version.
const oldestPeer = "12fd3036"

var record = flag.Bool("record", false, "write the lists of the latest release")

// facts are the recorded facts about the programs, in this order.
type facts struct {
	keys   []string
	values map[string]string
}

// note adds a fact, unless it exists.
func (f *facts) note(value string, key ...string) {
	k := strings.Join(key, " ")
	if _, ok := f.values[k]; ok {
		return
	}
	f.keys = append(f.keys, k)
	f.values[k] = value
}

// between separates the key and the value of a fact.
const between = " -> "

func newFacts() *facts { return &facts{values: map[string]string{}} }

// hold compares the facts with the lists of this name of all releases. With -record it writes that of the latest one.
func (f *facts) hold(t *testing.T, name string) {
	t.Helper()
	lists := ""
	for _, release := range releases {
		path := filepath.Join("testdata", release, name+".txt")
		if release == latest && *record {
			require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
			require.NoError(t, os.WriteFile(path, []byte("# Recorded from "+release+"\n"+f.beyond(lists)), 0o644))
		}
		text, err := os.ReadFile(path)
		if release != latest && errors.Is(err, fs.ErrNotExist) {
			continue // 0.1 had no client packages, and that for Node.js came with 0.6
		}
		require.NoError(t, err)
		lists += string(text)
	}
	if wrong := f.differ(lists); len(wrong) > 0 {
		t.Errorf("released facts are no longer true:\n%s", strings.Join(wrong, "\n"))
	}
}

// beyond returns the lines for the facts that a list does not have. More text in an error is no new fact.
func (f *facts) beyond(list string) (lines string) {
	known := maps.Collect(parse(list))
	for _, key := range f.keys {
		was, ok := known[key]
		if !ok || was != f.values[key] && was != "*" && !strings.HasPrefix(was, "-") {
			lines += key + between + f.values[key] + "\n"
		}
	}
	return lines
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
		line := key + between + want
		got, ok := f.values[key]
		switch {
		case !ok:
			wrong = append(wrong, "gone:    "+line)
		case !same(key, want, got):
			wrong = append(wrong, "was:     "+line+"\n     is: "+got)
		}
	}
	return wrong
}

// same reports whether a value is compatible: it is unchanged, or has an addition where that is allowed. Errors and the
// lists of FULL and of QSTAT CLUSTER may have additions at their end, and ACL CAT may list more.
func same(key, want, got string) bool {
	switch {
	case want == "*" || got == want:
		return true
	case strings.HasPrefix(want, "-"):
		return strings.HasPrefix(got, want)
	}
	if strings.HasPrefix(key, "ACL CAT") {
		return containsAll(got, want)
	}
	isTotals := strings.Contains(key, "QSTAT ") && strings.HasSuffix(key, " CLUSTER")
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
	seen.note("-ERR syntax error: more", "GETJOB")
	seen.note("5", "retry")
	seen.note(`["len" 1 "new" 2]`, "QSTAT q")
	seen.note(`["len" 1 "new" 2]`, "QSTAT q FULL")
	seen.note("new", "new")
	require.True(t, same("ACL CAT inspect", `["a" "c"]`, `["a" "b" "c"]`))
	require.False(t, same("ACL CAT inspect", `["a" "c"]`, `["a" "b"]`))
	require.Empty(t, seen.differ("# of a release\nPING -> +OK\nGETJOB -> -ERR syntax error\nretry -> *  # why\nQSTAT q FULL -> [\"len\" 1]\n"))
	require.Len(t, seen.differ("QSTAT q -> [\"len\" 1]\n"), 1)
	require.Equal(t, []string{"was:     PING -> +PONG\n     is: +OK", "gone:    LPUSH -> 1"}, seen.differ("PING -> +PONG\nLPUSH -> 1\n"))
}

func TestBeyond(t *testing.T) {
	t.Parallel()
	seen := newFacts()
	seen.note("+PONG", "PING")
	seen.note("-ERR syntax error: more", "GETJOB")
	seen.note("5", "retry")
	seen.note("[1 2]", "QSTAT q FULL")
	seen.note("1", "LPUSH")
	earlier := "PING -> +PONG\nGETJOB -> -ERR syntax error\nretry -> *  # why\nQSTAT q FULL -> [1]\n"
	require.Equal(t, "QSTAT q FULL -> [1 2]\nLPUSH -> 1\n", seen.beyond(earlier))
}
