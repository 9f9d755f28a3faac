package glob

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// matchInPieces matches a text in pieces of a size.
func matchInPieces(m *Matcher, text string, size int) bool {
	for m.Reset(); text != ""; text = text[min(size, len(text)):] {
		m.Feed([]byte(text[:min(size, len(text))]))
	}
	return m.Matches()
}

func TestMatcherAgreesWithMatch(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(n int, from ...string) (s string) {
		for range n {
			s += from[random.IntN(len(from))]
		}
		return s
	}
	matched := 0
	for range 4000 {
		long := strings.Repeat("a", []int{0, 0, 59, 62, 125}[random.IntN(5)]) // the states cross a word
		pattern := pick(random.IntN(2), "*") + long + pick(random.IntN(6), "a", "b", "*", "*", "?", "[ab]", "[^a]", "[b-a]", `\*`, `\`, "[")
		m := NewMatcher(pattern)
		for range 10 {
			text := pick(random.IntN(2), "a", "b") + long + pick(1+random.IntN(5), "a", "a", "b", "*", `\`)
			want := Match(pattern, text)
			if len(long) > 0 && !want { // Match gives up on some of these
				want = Match(strings.Replace(pattern, long, "aaaaaaaa", 1), strings.Replace(text, long, "aaaaaaaa", 1))
			}
			require.Equal(t, want, matchInPieces(m, text, 1+random.IntN(200)), "%q on %q", pattern, text)
			if want {
				matched++
			}
		}
	}
	require.Greater(t, matched, 1000)
}

func TestMatcherOnEmptyAndLongTexts(t *testing.T) {
	t.Parallel()
	many := strings.Repeat("a", 1<<16)
	for _, test := range []struct {
		pattern, text string
		want          bool
	}{
		{"*", "", true}, {"", "", true}, {"?", "", false}, {"", "a", false},
		{"*" + many[:2000] + "b*", many + "b", true}, // Match gives up on this
		{"*" + many[:2000] + "b*", many, false},
		{strings.Repeat("*a", 1000) + "*b", many + "b", true},
		{"*\x00\xff*", many + "\x00\xff" + many, true},
	} {
		require.Equal(t, test.want, matchInPieces(NewMatcher(test.pattern), test.text, 1000), "%.20q", test.pattern)
	}
}
