//go:build integration

package released

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Two sides of a cluster that never run at the same time each add a job for the same keys. When they meet, both jobs of each
// key stay.
func TestMixedClusterKeepsBothJobsOfAKey(t *testing.T) {
	t.Parallel()
	inBothDirections(t, func(t *testing.T, origin, other string) { rivals(t, []string{origin, other, origin}) })
}

// rivals adds each key at the first node, and at the second one with a copy at the third.
func rivals(t *testing.T, programs []string) {
	const keys = 36
	nodes := startCluster(t, withLog, programs...)
	due := map[any]bool{} // ids of the jobs that must come
	add := func(at int, copies string) {
		c := nodes[at].dial(t)
		for key := range keys {
			due[c.Job("unique", fmt.Sprint(key), "UNIQUE", fmt.Sprint(key), "REPLICATE", copies)] = true
		}
	}
	nodes[1].Kill()
	nodes[2].Kill()
	add(0, "1")
	nodes[0].Kill()
	nodes[1].start(t, programs[1])
	nodes[2].start(t, programs[2])
	nodes[1:].awaitLinks(t)
	add(1, "2")
	nodes[0].start(t, programs[0])
	nodes.awaitLinks(t)

	clients := nodes.dial(t)
	require.Len(t, due, 2*keys)
	awaitSeconds(t, clients[0], 2)
	servertest.Until(t, "both jobs of each key are delivered", upgradeWithin, func() bool {
		for _, c := range clients {
			jobs, _ := servertest.Decode(t, c.Do("GETJOB", "NOHANG", "COUNT", "100", "FROM", "unique")).([]any)
			for _, job := range jobs {
				require.Contains(t, due, job.([]any)[1], "a job comes twice")
				delete(due, job.([]any)[1])
			}
		}
		return len(due) == 0
	})
}

// The claim and the copies of a job with a key have tagged fields.
func TestMixedClusterSendsNoUnknownMessages(t *testing.T) {
	t.Parallel()
	inBothDirections(t, func(t *testing.T, origin, other string) {
		nodes := startCluster(t, withLog, origin, other, other).dial(t)
		id := nodes[0].Job("q", "body", "UNIQUE", "key", "REPLICATE", "3")
		for _, c := range nodes {
			require.Equal(t, id, c.Job("q", "body", "UNIQUE", "key", "REPLICATE", "3"))
		}
		for _, c := range nodes {
			require.Equal(t, "0", c.Info("cluster", "link_messages_unknown"))
		}
	})
}
