package glob

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSimplify(t *testing.T) {
	t.Parallel()
	long := func(s string) string { return strings.Repeat(s, 10_000) }
	for pattern, want := range map[string]string{
		"":                          "",
		`news.[a-c]?\*`:             `news.[a-c]?\*`,
		long("*") + "a" + long("*"): "*a*",
		`\**[**]**\`:                `\**[**]*\`,
		"[" + long("c-a") + "]x":    `[\a\b\c]x`,
		"[^" + long(`\]^`) + "]":    `[^\]\^]`,
		"a[" + long("b"):            `a[\b]`,
	} {
		require.Equal(t, want, Simplify(pattern), "%.40s", pattern)
		for _, name := range []string{"a", "ab", "bx", "dx", "]", "^", "-", "news.ax*", `**\`} {
			require.Equal(t, Match(pattern, name), Match(want, name), "%.40s and %s", pattern, name)
		}
	}
}
