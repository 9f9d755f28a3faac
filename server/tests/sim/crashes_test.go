package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// quietCluster returns a running cluster without faults or jobs.
func quietCluster(t *testing.T) *sim {
	m := newComparison(newSim(Options{Time: time.Millisecond}), rand.New(rand.NewPCG(1, 1)))
	m.start()
	t.Cleanup(m.end)
	m.advance(firstRound)
	return m.cluster.sim
}

// A stopping node may lose its only copy only if it reaches no node until its timeout.
func TestStrandedElement(t *testing.T) {
	t.Parallel()
	s := quietCluster(t)
	for _, other := range s.procs[1:] {
		require.False(t, s.mayGiveUp(s.procs[0], true))
		s.net.faultsOfLink(0, other.num).begin(resetLink)
	}
	require.False(t, s.mayGiveUp(s.procs[0], false))
	require.True(t, s.mayGiveUp(s.procs[0], true))
}

func TestAcknowledgedDeliveryNeedNotReturn(t *testing.T) {
	t.Parallel()
	s := quietCluster(t)
	j := &job{}
	d := &delivery{id: jobid.ID{1}, by: s.procs[0]}
	j.lease.delivery = d
	j.lease.until = s.now + minute
	require.True(t, s.clients.mustReturn(j, d))
	j.ackSent = true
	require.False(t, s.clients.mustReturn(j, d))
	j.ackSent = false
	j.deleted = true // as by FASTACK
	require.False(t, s.clients.mustReturn(j, d))
}

func TestCrashMayUndoOnlyAnUnconfirmedBody(t *testing.T) {
	t.Parallel()
	s := quietCluster(t)
	p := s.procs[0]
	j := &job{newBodies: []newBody{{text: "a", at: s.now, by: p, confirmed: true}, {text: "b", at: s.now, by: p}}}
	require.Equal(t, "b", j.dueBody("a").text)
	p.faults.begin(nodeDown)
	require.Equal(t, "a", j.dueBody("first").text)
	require.Equal(t, "b", j.dueBody("b").text)
	j.confirmBody([]string{"BODY", "b"})
	require.Equal(t, "b", j.dueBody("a").text)
}
