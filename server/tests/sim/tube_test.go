package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// compareCase runs a scenario with a client at a follower in a cluster of seven. Then all jobs must be as at a single node.
func compareCase(t *testing.T, scenario func(m *tubeComparison, c *tubeTwin, leader *proc)) {
	t.Helper()
	s := newSim(Options{Seed: 1, Time: time.Millisecond})
	s.recoverPanics(func() {
		m := &tubeComparison{comparison: newComparison(s, rand.New(rand.NewPCG(1, 1))), check: tubeFailoverCheck}
		defer m.end()
		m.cluster = m.newSide(7)
		m.start()
		m.advance(firstRound)
		leader := m.cluster.checkOneLeader(m.cluster.procs, 0)
		m.twins = []*tubeTwin{m.connect(leader)}
		scenario(m, m.connect(leader), leader)
		m.compareAllJobs()
	})
	require.Nil(t, s.failure)
}

// The jobs of a closed connection return although their owner is gone, also those of which its node has no copy.
func TestHeldJobsReturnAfterFailover(t *testing.T) {
	t.Parallel()
	compareCase(t, func(m *tubeComparison, c *tubeTwin, leader *proc) {
		for i := range 10 {
			m.compare(m.connect(leader), fmt.Sprint("put 0 0 1000 4\r\njob", i))
			m.compare(c, fmt.Sprint("reserve-job job", i))
		}
		m.cluster.faults.kill(leader, minute)
		m.advance(m.cluster.now + takeoverTime)
		m.hangUp(c)
	})
}

// A node that has lost its data gets the copy of a job that backed off there. It must not queue the job after RETRY.
func TestBackOffOutlastsTheDataOfItsOwner(t *testing.T) {
	t.Parallel()
	compareCase(t, func(m *tubeComparison, c *tubeTwin, leader *proc) {
		m.compare(c, "put 0 0 10 3\r\njob")
		m.compare(c, "reserve-job job", "release job 0 1000")
		m.cluster.faults.wipe(leader, second)
		m.advance(m.cluster.now + minute)
		m.compareAllJobs()
		m.advance(m.cluster.now + 1000*second)
	})
}

// The other holders hear at once that a delayed job was kicked.
func TestKickJustBeforeFailover(t *testing.T) {
	t.Parallel()
	compareCase(t, func(m *tubeComparison, c *tubeTwin, leader *proc) {
		m.compare(c, "put 0 1000 10 3\r\njob", "kick 1")
		m.cluster.faults.kill(leader, minute)
		m.advance(m.cluster.now + takeoverTime)
	})
}
