package glob

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMatch(t *testing.T) {
	t.Parallel()
	for pattern, names := range map[string]struct{ yes, no string }{
		"news":         {"news", "new newss News"},
		"*":            {"a news.art", ""},
		"news.*":       {"news. news.art news.a.b", "news xnews.a"},
		"*.art":        {".art news.art .art.art", "art news.arts"},
		"a*b*c":        {"abc axbxc abbcc abcbc", "ab acb abcd"},
		"h?llo":        {"hello hallo h?llo", "hllo heello"},
		"h[ae]llo":     {"hello hallo", "hillo hllo h[llo"},
		"h[^e]llo":     {"hallo h^llo", "hello hllo"},
		"h[a-c]":       {"ha hb hc", "hd h- h"},
		"h[c-a]":       {"ha hb hc", "hd"},
		"h[a-cx-z]":    {"hb hy", "hd hw"},
		`h[\]a]`:       {"h] ha", `hb h\`},
		"h[a":          {"ha", "h[a hb h"},
		"h[]a":         {"", "h]a ha h"},
		"h[^]":         {"ha h]", "h"},
		"h[a-]":        {"ha h_", "h- hb"}, // a range up to ]
		`h\*`:          {"h*", "ha h"},
		`h\[a]`:        {"h[a]", "ha"},
		`h\`:           {`h\`, "h"},
		`\h`:           {"h", `\h`},
		"h**o":         {"ho hello", "h"},
		"*[0-9]":       {"a1 123", "a 1a"},
		"*?":           {"a ab", ""},
		"[*]":          {"*", "a"},
		"news.[a-z]*!": {"news.a! news.art!", "news.! news.1!"},
	} {
		for name := range strings.FieldsSeq(names.yes) {
			require.True(t, Match(pattern, name), "%s %s", pattern, name)
		}
		for name := range strings.FieldsSeq(names.no) {
			require.False(t, Match(pattern, name), "%s %s", pattern, name)
		}
	}
	require.True(t, Match("", ""))
	require.False(t, Match("*", ""), "as in Redis")
	require.False(t, Match("", "a"))
}

func TestMaliciousPatternsAreCheap(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("a", 100_000)
	for _, pattern := range []string{
		strings.Repeat("a*", 5000) + "b", "*" + strings.Repeat("a", 50_000) + "b", "*[" + strings.Repeat("b", 100_000) + "]", strings.Repeat("*", 100_000) + "b",
	} {
		began := time.Now()
		require.False(t, Match(pattern, name))
		require.Less(t, time.Since(began), 5*time.Second)
	}
}

func FuzzMatch(f *testing.F) {
	f.Add("a*[^b-d]?", "abcde")
	f.Add(`[\`, "a")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		Match(pattern, name)
		if !strings.ContainsAny(pattern, `*?[\`) {
			require.Equal(t, pattern == name, Match(pattern, name))
		}
	})
}
