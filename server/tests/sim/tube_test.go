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

// Delayed jobs keep their order when the node that has adopted them stops, and hands them over or loads them again.
func TestDelaysKeepTheirOrderAfterAdoption(t *testing.T) {
	t.Parallel()
	compareCase(t, func(m *tubeComparison, c *tubeTwin, leader *proc) {
		s := m.cluster
		for i := range 10 {
			m.compare(c, fmt.Sprint("put 0 1000 10 4\r\njob", i))
		}
		m.hangUp(c)
		m.hangUp(m.twins[0])
		s.faults.wipe(leader, second)
		for _, p := range s.procs {
			m.advance(s.now + 10*second)
			s.faults.stop(p, second, p.start)
		}
		m.advance(s.now + 10*second)
		m.twins[0] = m.connect(nil)
		m.compareOrder()
	})
}

// The leader denies an unknown job only if the nodes that are down cannot have all its copies.
func TestUnknownJobOfATubeWhileNodesAreDown(t *testing.T) {
	t.Parallel()
	withTies(t, 5, func(c tieCase) {
		expect := func(reply string) {
			t.Helper()
			for _, request := range []string{"peek 77", "stats-job 77", "delete 77", "kick-job 77"} {
				require.Equal(t, []string{reply}, c.leader.connectToTubes().ask(consumerCheck, request), request)
			}
		}
		c.faults.kill(c.home, 10*minute)
		c.pass(takeoverTime)
		expect("NOT_FOUND")
		c.faults.kill(c.other, 10*second)
		c.pass(2 * second)
		expect("INTERNAL_ERROR")
		c.pass(10*second + settleTime)
		expect("NOT_FOUND")
	})
}
