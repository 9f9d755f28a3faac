//go:build integration

package released

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Two sides of a cluster that never run at the same time each add a job for the same keys. When they meet, a node of 0.2 may
// remove its own job in favour of the other one. At least one job of each key must stay, and so must each job of a node
// of this version.
func TestMixedClusterKeepsAJobOfEachKey(t *testing.T) {
	t.Parallel()
	inBothDirections(t, func(t *testing.T, origin, other string) {
		for name, programs := range map[string][]string{
			"each side has one version": {origin, other, other},
			"copies at another version": {origin, other, origin},
			"both jobs at one version":  {origin, origin, other},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				rivals(t, programs)
			})
		}
	})
}

// rivals adds each key at the first node, and at the second one with a copy at the third.
func rivals(t *testing.T, programs []string) {
	const keys = 36
	nodes := startCluster(t, withLog, programs...)
	// 0.2 prefers the job with the longer TTL, and then the one with the lower id.
	due := map[any]bool{} // ids of the jobs that must come
	add := func(at int, copies string, ttl func(key int) int) {
		c := nodes[at].dial(t)
		for key := range keys {
			id := c.Job("unique", fmt.Sprint(key), "UNIQUE", fmt.Sprint(key), "REPLICATE", copies, "TTL", fmt.Sprint(ttl(key)))
			if programs[at] == servertest.Binary(t) {
				due[id] = true
			}
		}
	}
	nodes[1].Kill()
	nodes[2].Kill()
	add(0, "1", func(key int) int { return 3600 * (1 + key%3) })
	nodes[0].Kill()
	nodes[1].start(t, programs[1])
	nodes[2].start(t, programs[2])
	nodes[1:].awaitLinks(t)
	add(1, "2", func(int) int { return 3600 * 2 })
	nodes[0].start(t, programs[0])
	nodes.awaitLinks(t)

	clients := nodes.dial(t)
	awaitSeconds(t, clients[0], 4) // 0.2 has removed its jobs after two
	delivered := map[any]int{}
	servertest.Until(t, "a job of each key is delivered, and each one of this version", upgradeWithin, func() bool {
		for _, c := range clients {
			jobs, _ := servertest.Decode(t, c.Do("GETJOB", "NOHANG", "COUNT", "100", "FROM", "unique")).([]any)
			for _, job := range jobs {
				delivered[job.([]any)[2]]++
				delete(due, job.([]any)[1])
			}
		}
		return len(delivered) == keys && len(due) == 0
	})
	both := 0
	for key, count := range delivered {
		require.LessOrEqual(t, count, 2, key)
		both += count - 1
	}
	t.Logf("both jobs came for %d of %d keys", both, keys)
}
