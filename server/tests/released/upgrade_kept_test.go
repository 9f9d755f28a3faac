//go:build integration

package released

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// keep adds jobs that are fetched only at the end, and dead jobs. It returns their bodies.
func keep(t *testing.T, nodes []*servertest.Client, when string) (bodies []string) {
	t.Helper()
	for i, c := range nodes {
		body := func(what string) string {
			bodies = append(bodies, what+" "+when+" at node "+string(rune('1'+i)))
			return bodies[len(bodies)-1]
		}
		c.Job("kept", body("2"), "PRIORITY", "2")
		c.Job("kept", body("1"), "PRIORITY", "1")
		c.Job("kept", body("3"), "PRIORITY", "3")
		c.Job("kept", body("0 delayed"), "PRIORITY", "0", "DELAY", "2")
		require.Equal(t, ":1\r\n", c.Do("BURY", c.Job("dead", body("buried"))))
		c.Job("dead", body("tried"), "MAXTRIES", "1")
		tried := servertest.Decode(t, c.Do("GETJOB", "FROM", "dead")).([]any)[0].([]any)
		require.Equal(t, ":1\r\n", c.Do("NACK", tried[1].(string)))
	}
	return bodies
}

// fetchKept fetches the jobs of keep, each once. Those with priorities come in their order, and dead ones not before
// KICK.
func fetchKept(t *testing.T, nodes []*servertest.Client, want []string) {
	t.Helper()
	var got []string
	fetch := func(c *servertest.Client, queue string) (bodies []string) {
		jobs, _ := servertest.Decode(t, c.Do("GETJOB", "TIMEOUT", "50", "COUNT", "100", "FROM", queue)).([]any)
		for _, job := range jobs {
			bodies = append(bodies, job.([]any)[2].(string))
			c.Do("ACKJOB", job.([]any)[1].(string))
		}
		got = append(got, bodies...)
		return bodies
	}
	for _, c := range nodes {
		require.Empty(t, fetch(c, "dead"))
	}
	defer func() {
		if t.Failed() {
			t.Logf("kept jobs that came: %q", got)
		}
	}()
	for _, c := range nodes { // KICK LOCAL brings back only the jobs that its node holds
		dead := scan(t, c, "dead")
		c.Do("KICK", "dead", "COUNT", "1000", "LOCAL")
		servertest.Until(t, "the kicked jobs are done at all nodes", upgradeWithin, func() bool {
			return !slices.ContainsFunc(nodes, func(n *servertest.Client) bool {
				fetch(n, "dead")
				return slices.ContainsFunc(scan(t, n, "dead"), func(id any) bool { return slices.Contains(dead, id) })
			})
		})
	}
	servertest.Until(t, "all kept jobs come", upgradeWithin, func() bool {
		for _, c := range nodes {
			byPriority := func(a, b string) int { return int(a[0]) - int(b[0]) }
			require.True(t, slices.IsSortedFunc(fetch(c, "kept"), byPriority))
		}
		return len(got) >= len(want)
	})
	require.ElementsMatch(t, want, got)
}
