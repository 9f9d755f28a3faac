//go:build integration

package sim

import (
	"testing"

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
