//go:build integration

package sim

import (
	"testing"
	"time"

	"strconv"
	"strings"

	"flag"
	"math/rand/v2"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/quorum"
)

// The store keeps sets of more than 64 nodes in another form. TestManyVoters has the majority rule, which would take too long here.
func TestManyNodes(t *testing.T) {
	t.Parallel()
	r := Run(Options{Seed: 3, Nodes: 66, Time: 20 * time.Second, ExplicitRule: true})
	require.Nil(t, r.Failure)
	require.NotZero(t, r.Delivered)
}

// Of 66 voters, 34 confirm jobs, and the other 32 do not.
func TestManyVoters(t *testing.T) {
	t.Parallel()
	s := newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), 66)
	defer s.endCoroutines()
	s.rule = quorum.FromThree
	s.startNodes()
	s.advance(firstRound + followTime)
	small := s.procs[:32]
	large := s.procs[32:]
	s.net.separate(small, large)
	s.advance(s.now + workTime)
	for _, p := range s.procs {
		require.Equal(t, 66, p.node.Peers.Voters())
		require.Equal(t, slices.Contains(large, p), p.works(), "node %d", p.num)
	}
	require.Len(t, large[0].addJobs("ADDJOB q job 0"), 1)
}

// The same seed gives the same simulation, down to the last message. Another seed gives another one.
func TestSameSeedSameTrace(t *testing.T) {
	t.Parallel()
	hashes := map[uint64]bool{}
	for seed := uint64(1); seed <= 3; seed++ {
		o := Options{Seed: seed, Time: 2 * time.Minute}
		a := Run(o)
		b := Run(o)
		require.Nil(t, a.Failure)
		require.Equal(t, a, b)
		require.False(t, hashes[a.Hash])
		hashes[a.Hash] = true
	}
}

// Clusters with one to nine nodes work.
func TestSizes(t *testing.T) {
	t.Parallel()
	for nodes := 1; nodes <= 9; nodes += 2 {
		r := Run(Options{Seed: uint64(nodes), Nodes: nodes, Time: 3 * time.Minute})
		require.Nil(t, r.Failure, "%d nodes", nodes)
		require.NotZero(t, r.Delivered)
	}
}

// This test shows what jobs cost in clusters of different sizes. The cost of a job must not depend on the size.
func TestScale(t *testing.T) {
	t.Parallel()
	for text := range strings.SplitSeq(*scaleNodes, ",") {
		nodes, err := strconv.Atoi(text)
		require.NoError(t, err)
		began := time.Now()
		r, failure := Scale(nodes)
		t.Logf("%v(%v)", r, time.Since(began).Round(time.Millisecond))
		require.Nil(t, failure)
	}
}

var scaleNodes = flag.String("scale.nodes", "3,20", "TestScale: numbers of nodes")
