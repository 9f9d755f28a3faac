package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/acl"
)

func TestEscapedBracketInQueue(t *testing.T) {
	t.Parallel()
	sets := []*Set{mustLoad(t, "", "--queue", `\[test]*`, "TTL", "2")}
	for _, word := range []string{`\[test]*`, `'\[test]*'`, `"\[test]*"`, `"\[test\]*"`, `"\\[test]*"`, `"\\\[test]*"`} {
		values := word + " TTL 2"
		sets = append(sets, mustLoad(t, "QUEUE "+values), mustLoad(t, "", "--queue", values),
			mustLoad(t, "", "--queue "+values), mustLoad(t, "", "--queue="+values))
	}
	for i, s := range sets {
		require.Equal(t, `\[test]*`, s.Get().Queue[0].Pattern, i)
		require.Empty(t, s.Warnings(), i)
	}
	s := mustLoad(t, `queue "\[test]*" TTL 2`)
	require.NoError(t, s.Rewrite())
	require.Equal(t, `queue "\\[test]*" TTL 2`, splitLines(readText(t, s.File()))[0], "all versions read this alike")
	require.Equal(t, s.Get(), reload(t, s))
}

func TestQuotesRemoveTheBackslashOutsideGlobs(t *testing.T) {
	t.Parallel()
	require.Equal(t, "[a]*", mustLoad(t, `requirepass "\[a]*"`).Get().RequirePass)
	require.Equal(t, "[a]", mustLoad(t, `queue "\[a]" TTL 2`).Get().Queue[0].Pattern)
}

// A list of all allowed commands would name some that older versions refuse, and lack those of newer ones.
func TestRewriteKeepsTheRulesOfUsers(t *testing.T) {
	t.Parallel()
	const line = "user app on >secret ~* +@all -keys -cluster|nodes"
	s := mustLoad(t, line)
	require.NoError(t, s.Rewrite())
	want := strings.Replace(line, ">secret", "#"+acl.HashOf([]byte("secret")).String(), 1)
	require.Equal(t, want, splitLines(readText(t, s.File()))[0])
	require.Equal(t, s.Get(), reload(t, s))
}
