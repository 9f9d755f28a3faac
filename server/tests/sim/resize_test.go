package sim

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/quorum"
)

// This test runs only the cluster of each seed that grows and shrinks. Run more seeds with -sim.count.
func TestResize(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).probeResize)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
		total.add(r.Checks)
	}
	t.Logf("\n%v", total)
	require.NotZero(t, total.of(secedeCheck).Made)
}

// One of two nodes is leaving, so only the other one can hold a job.
func TestLeavingNodeOfTwoAcceptsJobs(t *testing.T) {
	t.Parallel()
	s := newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), 2)
	defer s.endCoroutines()
	s.startNodes()
	s.advance(firstRound)
	s.faults.setLeaving(s.procs[0], true)
	ids := s.procs[0].addJobs("ADDJOB q job 0")
	require.Len(t, ids, 1)
	require.True(t, s.procs[1].hasLive(ids[0]))
}

// Leaving nodes take copies while the majority needs them. They must not pass the acknowledgement of an unknown job around in a circle.
func TestLeavingNodesPassAnAckOnOnce(t *testing.T) {
	t.Parallel()
	s := newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), 6)
	defer s.endCoroutines()
	s.rule = quorum.FromThree
	s.startNodes()
	s.advance(firstRound)
	for _, p := range s.procs[2:] {
		s.faults.setLeaving(p, true)
	}
	s.advance(s.now + recoveryTime)
	s.faults.kill(s.procs[0], never)
	s.advance(s.now + workTime)
	require.True(t, s.procs[2].node.Peers.View().NeedsLeavers)
	before := s.net.messages
	s.procs[2].begin("ACKJOB " + unknownID)
	require.False(t, s.waitUntil(recoveryTime, func() bool { return s.net.messages > before+1000 }))
}
