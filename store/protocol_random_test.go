package store

import (
	"flag"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

var randomSeeds = flag.Uint64("moves.seeds", 500/stride, "number of random histories in TestRandomMoves")

// Nodes give a job to each other. Consumers take it, give it back at any holder, or say WORKING there. No node or link
// fails. So nobody gets the job while a consumer has it, and in the end it is in one queue.
func TestRandomMoves(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= *randomSeeds; seed++ {
		randomMoves(t, seed)
	}
}

// randomMoves runs one random history.
func randomMoves(t *testing.T, seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	count := 3 + rnd.IntN(3)
	m := newMesh(t, count)
	slowest := []int64{0, 5, 50, 100}[rnd.IntN(4)]
	m.extraDelay = map[[2]int]int64{}
	for i, n := range m.nodes {
		n.s.seed = rnd.Uint64()
		for k := range count {
			m.extraDelay[[2]int{i, k}] = rnd.Int64N(slowest + 1)
		}
	}
	retry := int64(1+rnd.IntN(3)) * 1000
	copies := min(count, 2+rnd.IntN(2))
	id, _ := m.nodes[0].add(m.spec("q", "b", copies, copies, int(retry/1000)))
	m.pass(500)
	is := func(node int, state string) bool { return m.states(id)[node] == state }
	leased := func(node int) bool { return node >= 0 && is(node, "active") }
	holder := func() int {
		for {
			if node := rnd.IntN(count); is(node, "active") {
				return node
			}
		}
	}
	until, at := int64(0), -1 // when the lease ends, and a node that certainly knows of it
	for range 30 + rnd.IntN(40) {
		switch op := rnd.IntN(13); {
		case op < 4:
			for from := range count {
				if to := rnd.IntN(count); to != from && is(from, "queued") {
					m.moveJob("q", from, to)
				}
			}
		case op < 7:
			for node := range count {
				if is(node, "queued") {
					m.nodes[node].fetch("q", 1)
					require.GreaterOrEqual(t, m.now, until, "seed %d: delivered again by node %d, during a lease", seed, node)
					until, at = m.now+retry, node
				}
			}
		case op == 7 && m.now < until && leased(at):
			m.nack(id, holder())
			until = 0
			m.pass(300)
		case op == 8 && m.now < until && leased(at):
			node := holder()
			if node != at && until-m.now < 600 {
				break // the delivering node may have asked the others already
			}
			m.nodes[node].apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &m.nodes[node].fx) })
			if until = m.now + retry; node != at {
				at = -1
			}
			m.pass(10 + 2*slowest) // no other client contradicts at the same time
		case op == 9 && m.now < until && leased(at):
			n := m.nodes[at]
			j := n.get(id)
			n.apply(func(s *Shard) {
				if s.Return(m.now, &id, j.NextQueue, j.DeliverySeq, &n.fx) {
					until = 0
				}
			})
		case op > 9:
			m.pass([]int64{1, 3, 20, 100, retry / 4, retry / 2, retry, 2*retry + 100}[rnd.IntN(8)])
		}
	}
	m.pass(4*retry + 3000)
	queued := m.countInState(id, "queued")
	require.NotZero(t, queued, "seed %d: in no queue", seed)
	if copies > 2 { // with two, no third holder asks both
		require.Equal(t, 1, queued, "seed %d: in several queues", seed)
	}
}
