//go:build integration

package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Each of these would take minutes if its cost grew with the product of its arguments and the data.
func TestCostGrowsWithTheResult(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	require.Equal(t, ":30000\r\n", c.Do(numbered("", 30_000, "RPUSH", "full")...))
	require.Len(t, decode(t, c.Do(numbered("empty", 60_000, "GETJOB", "COUNT", "30000", "FROM", "full")...)), 30_000)

	servertest.Each(c, numbered("k", 20_000), func(name string) []string { return []string{"RPUSH", name, "x"} })
	for _, pattern := range []string{strings.Repeat("*", 4*megabyte-10) + "k77", "[" + strings.Repeat("k", 4*megabyte-10) + "]77"} {
		require.Equal(t, bulks("k77"), c.Do("KEYS", pattern))
		require.Contains(t, c.Do("SCAN", "0", "COUNT", "1000000", "MATCH", pattern), bulks("k77"))
		srv.Dial(t).Do("PSUBSCRIBE", pattern)
	}
	require.NotContains(t, servertest.Each(c, make([]int, 20_000), func(int) []string { return []string{"PUBLISH", "other", "x"} }), ":1\r\n")
	require.Equal(t, ":2\r\n", c.Do("PUBLISH", "k77", "x"))
}
