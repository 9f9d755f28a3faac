//go:build integration

package sim

import (
	"testing"

	"fmt"

	"github.com/stretchr/testify/require"
)

func TestJobsReturnIfTheLeaderMissesTheClose(t *testing.T) {
	eachFailover(t, func(t *testing.T, c tieCase, k tiedKind, failLeader func()) {
		workers := k.workers(c.home)
		c.pass(second)
		require.Equal(t, tiedJobs, served(workers))
		for _, w := range workers {
			w.hangUp()
		}
		failLeader()
		c.pass(takeoverTime + orphanTime)
		workers = k.workers(c.other)
		c.pass(orphanTime)
		require.Equal(t, tiedJobs, served(workers))
	})
}

func TestJobsThatNeverArrivedReturn(t *testing.T) {
	eachFailover(t, func(t *testing.T, c tieCase, k tiedKind, failLeader func()) {
		c.net.cut(c.leader.num, c.home.num)
		workers := k.workers(c.home)
		c.pass(200)
		c.net.resetLinks(c.home)
		c.net.endCut(c.leader.num, c.home.num)
		failLeader()
		c.pass(takeoverTime + 2*orphanTime)
		require.Equal(t, tiedJobs, served(workers))
	})
}

// eachFailover runs a test with tiedJobs queued jobs. As many others are with workers that stay, and must not be delivered again.
func eachFailover(t *testing.T, test func(t *testing.T, c tieCase, k tiedKind, failLeader func())) {
	t.Parallel()
	for kind, k := range tiedKinds {
		for fault, fail := range nodeFaults {
			for _, nodes := range []int{3, 5} {
				t.Run(fmt.Sprint(kind, " ", fault, " ", nodes), func(t *testing.T) {
					withTies(t, nodes, func(c tieCase) {
						for range 2 * tiedJobs {
							k.add(c)
						}
						c.pass(second)
						staying := k.workers(c.home)
						c.pass(second)
						require.Equal(t, tiedJobs, served(staying))
						test(t, c, k, func() { fail(c.sim, c.leader) })
						late := k.workers(c.other)
						c.pass(minute)
						require.Zero(t, served(late))
					})
				})
			}
		}
	}
}
