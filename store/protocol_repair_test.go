package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// copiesOf returns how many living nodes hold a job.
func (m *mesh) copiesOf(id jobid.ID) int {
	return m.countInState(id, "active") + m.countInState(id, "queued")
}

// addMany adds jobs to node 0, each in a queue of its own.
func (m *mesh) addMany(count, repl, retry int) (ids []jobid.ID) {
	for i := range count {
		id, _ := m.nodes[0].add(m.spec(fmt.Sprint("q", i), "b", repl, repl, retry))
		ids = append(ids, id)
	}
	m.pass(100)
	return ids
}

func (m *mesh) requireCopies(ids []jobid.ID, want int) {
	m.t.Helper()
	for _, id := range ids {
		require.Equal(m.t, want, m.copiesOf(id), "%v", m.states(id))
	}
}

// tooFew returns how many jobs have too few copies, as all living nodes together say.
func (m *mesh) tooFew() (sum int) {
	for _, n := range m.nodes {
		if n.alive {
			sum += n.s.Copies().TooFew
		}
	}
	return sum
}

// A node fails. While it may only restart, nothing happens. When it is lost, one of the other holders of each job makes
// one new copy.
func TestLostCopiesAreReplaced(t *testing.T) {
	t.Parallel()
	for lost := range 2 { // node 0 has the jobs in its queues, node 1 has copies
		m := newMesh(t, 5)
		ids := m.addMany(40, 3, 300)
		m.run(5000)
		held := 0
		for _, id := range ids {
			if m.states(id)[lost] != "" {
				held++
			}
		}
		require.NotZero(t, held)
		m.sent = map[wire.Kind]int{}
		m.fail(lost)
		m.run(50_000)
		require.Zero(t, m.sent[wire.KindReplJob])
		require.Zero(t, m.tooFew())

		m.lose(lost)
		m.run(5000)
		m.requireCopies(ids, 3)
		require.Equal(t, held, m.sent[wire.KindReplJob])
		require.Zero(t, m.tooFew())
		repaired := uint64(0)
		for _, n := range m.nodes {
			repaired += n.s.Copies().Repaired
		}
		require.EqualValues(t, held, repaired)
		m.run(60_000)
		require.Equal(t, held, m.sent[wire.KindReplJob])
	}
}

// One of three copies is missing, and only one holder knows. It tells the one that has to make a new copy.
func TestMissingCopyIsReported(t *testing.T) {
	t.Parallel()
	for knows := range 2 {
		m := newMesh(t, 4)
		ids := m.addMany(20, 3, 300)
		m.run(5000)
		m.requireCopies(ids, 3)
		for _, id := range ids {
			var holders []*meshNode
			for i, state := range m.states(id) {
				if state != "" {
					holders = append(holders, m.nodes[i])
				}
			}
			gone, n := holders[2], holders[knows]
			gone.apply(func(s *Shard) { s.Delete(m.now, &id, &gone.fx) })
			n.apply(func(s *Shard) {
				num, _ := (meshIndex{m, n.num}).Number(gone.id)
				s.setPending(s.index.Find(&id), nodeset.Of(num))
				s.CheckCopies(m.now, nodeset.Set{}, nodeset.Set{})
			})
		}
		m.run(5000)
		m.requireCopies(ids, 3)
	}
}

// A node asks several others to hold a job, and only one gets the message, which cannot reach the others. Then the first
// node loses its copy. The other one finds out that it alone has the job.
func TestHoldersThatNeverGotTheirCopy(t *testing.T) {
	t.Parallel()
	for seed := range 20 {
		m := newMesh(t, 6)
		m.rnd = rand.New(rand.NewPCG(uint64(seed), 2))
		last := 1 + seed%5
		for to := 1; to < 6; to++ {
			m.cutLinks[[2]int{0, to}], m.cutLinks[[2]int{last, to}] = to != last, true
		}
		id, _ := m.nodes[0].add(m.spec("q", "body", 2, 2, 10))
		for m.nodes[last].s.Jobs() == 0 {
			m.nodes[0].stopsHearing(id)
			m.pass(10)
		}
		m.fail(0)
		m.pass(5)
		m.heal()
		m.nodes[0].start()
		m.connect(0)
		m.run(20_000)
		require.GreaterOrEqual(t, m.copiesOf(id), 2, "seed %d: %v", seed, m.states(id))
	}
}

// Nodes are lost one after another, until none of the first ones is left. New ones come. All jobs survive, without a
// AOF.
func TestAllNodesAreReplaced(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 8)
	m.fail(4, 5, 6, 7)
	ids := m.addMany(50, 2, 10)
	for old := range 4 {
		m.connect(4 + old)
		m.lose(old)
		m.run(10_000)
		m.requireCopies(ids, 2)
	}
	m.run(20_000)
	for _, id := range ids {
		require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
	}
}

// Jobs that have lost more copies come first. Each node sends a limited number of bytes at a time.
func TestFewestCopiesComeFirst(t *testing.T) {
	t.Parallel()
	const size, count = 1000, 400
	m := newMesh(t, 7)
	var ids []jobid.ID
	for range count {
		id, _ := m.nodes[0].add(m.spec("q", strings.Repeat("x", size), 3, 3, 300))
		ids = append(ids, id)
	}
	m.run(5000)
	m.lose(1, 2, 3)
	n := m.nodes[0]
	var one, two []jobid.ID // jobs with so many copies that node 0 must copy
	for _, id := range ids {
		h := n.s.index.Find(&id)
		switch living := n.s.holders(h).Minus(n.s.view.Lost); {
		case n.s.firstOf(h, living) != nodeset.Self:
		case living.Len() == 1:
			one = append(one, id)
		case living.Len() == 2:
			two = append(two, id)
		}
	}
	require.Greater(t, len(one), 30)
	require.Greater(t, len(two), 30)
	missing := func(list []jobid.ID) (n int) {
		for _, id := range list {
			if m.copiesOf(id) < 3 {
				n++
			}
		}
		return n
	}
	m.repairBytes = 10 * size
	for steps := 0; missing(two) > 0; steps++ {
		require.Less(t, steps, 100)
		before := m.sent[wire.KindReplJob]
		n.apply(func(s *Shard) { m.upkeep(s, &n.fx) })
		require.LessOrEqual(t, m.sent[wire.KindReplJob]-before, 10+2, "the limit is checked after each job")
		m.pass(100)
		if missing(one) > 0 {
			require.Equal(t, len(two), missing(two))
		}
	}
	m.repairBytes = 1 << 20
	m.run(10_000)
	m.requireCopies(ids, 3)
}

// A node comes back without its data. It gets copies of the jobs that it held.
func TestNodeWithoutItsDataGetsCopiesAgain(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		m := newMesh(t, size)
		ids := m.addMany(40, 3, 300)
		m.run(5000)
		m.fail(1)
		m.run(1000)
		m.nodes[1].start()
		m.connect(1)
		m.run(5000)
		m.requireCopies(ids, 3)
		require.Zero(t, m.tooFew())
	}
}

// A node returns with its data after its copies were replaced. Then there is one copy too many. It drops its own, but
// not if it has the job in its queue: then another node does.
func TestSurplusCopyIsDropped(t *testing.T) {
	t.Parallel()
	for late := range 2 { // node 0 has the jobs in its queues, node 1 has copies
		m := newMesh(t, 5)
		ids := m.addMany(40, 3, 300)
		var held []jobid.ID
		for _, id := range ids {
			if m.states(id)[late] != "" {
				held = append(held, id)
			}
		}
		m.run(5000)
		m.lose(late)
		m.run(10_000)
		m.requireCopies(ids, 3)
		m.connect(late)
		m.requireCopies(held, 4)
		m.run(10_000)
		m.requireCopies(ids, 3)
		for _, id := range held {
			require.Equal(t, late == 0, m.states(id)[late] != "", "%v", m.states(id))
			require.Equal(t, "queued", m.states(id)[0], "%v", m.states(id))
		}
		m.sent = map[wire.Kind]int{}
		m.run(60_000)
		require.Zero(t, m.sent[wire.KindReplJob]+m.sent[wire.KindDropped]+m.sent[wire.KindSurplus], "%v", m.sent)
	}
}

// A node returns without its jobs, and the question about them or the answer meets a full disk. The copy is still replaced.
func TestRepairAfterAFullDisk(t *testing.T) {
	t.Parallel()
	for full := range 2 {
		m := newMesh(t, 2)
		ids := m.addMany(1, 2, 300)
		m.fail(1)
		m.nodes[1].start()
		m.connect(1)
		m.nodes[full].full = true
		m.run(150)
		m.nodes[full].full = false
		m.run(10_000)
		m.requireCopies(ids, 2)
	}
}

// An earlier delivery does not keep a surplus copy at its node.
func TestSurplusCopyOfADeliveredJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(10)
	holder, _ := m.holderAndStranger(id)
	m.nodes[0].fetch("q", 1)
	require.True(t, holder.nack(id, nil))
	m.run(5000)
	m.lose(0)
	m.run(10_000)
	m.connect(0)
	m.run(10_000)
	m.requireCopies([]jobid.ID{id}, 2)
}

// No node can take the missing copies. The others look for one more and more rarely. When one comes, it gets them soon.
func TestNoNodeForLostCopies(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.fail(3)
	ids := m.addMany(20, 3, 300)
	m.run(5000)
	m.lose(2)
	m.sent, m.repairs = map[wire.Kind]int{}, 0
	m.run(600_000)
	require.Zero(t, m.sent[wire.KindReplJob])
	require.Less(t, m.repairs, 300)
	require.Equal(t, len(ids), m.tooFew())
	m.connect(3)
	m.run(1000)
	m.requireCopies(ids, 3)
	m.run(10_000)
	require.Zero(t, m.tooFew())
}

// One node refuses copies, so others take them. Then a holder comes back without its data. The node that makes the new
// copies must know who refused.
func TestRefusedCopyIsNotCounted(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	m.nodes[4].s.limits.Queues = noQuota{}
	ids := m.addMany(40, 3, 300)
	m.run(5000)
	m.requireCopies(ids, 3)
	m.fail(1)
	m.nodes[1].start()
	m.connect(1)
	m.run(60_000)
	m.requireCopies(ids, 3)
}

// The other holders come back without their copies while a node is about to leave. It stays after all, and makes new
// copies.
func TestRepairByNodeThatStays(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	ids := m.addMany(20, 2, 300)
	m.run(5000)
	m.nodes[0].s.view.Leaving = true
	m.updateViews()
	m.lose(1, 2, 3)
	m.run(5000)
	for _, n := range m.nodes[1:] {
		n.start()
	}
	m.connect(1, 2, 3)
	m.run(10_000)
	m.nodes[0].s.view.Leaving = false
	m.updateViews()
	m.run(120_000)
	m.requireCopies(ids, 2)
}

// A holder was forgotten while the others were down, so it is no member of their cluster. Its copies do not count.
func TestCopiesOfAStrangerDoNotCount(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	ids := m.addMany(20, 3, 300)
	m.run(5000)
	m.fail(3)
	for _, n := range m.nodes[:3] {
		stranger, _ := (meshIndex{m, n.num}).Number(m.nodes[3].id)
		n.s.view.Known = n.s.view.Known.Without(stranger)
		n.s.CheckCopies(m.now, nodeset.Set{}, nodeset.Set{})
	}
	m.run(10_000)
	m.requireCopies(ids, 3)
}

// A job with REPLICATE 1 goes from node to node, and the one in the middle leaves while the first one is down. When that
// is back, it hears where the job is, and does not queue its own copy.
func TestReturningNodeHearsOfANewHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 5))
	m.moveJob("q", 0, 1)
	m.pass(10)
	leaver := m.nodes[1]
	leaver.s.view.Leaving = true
	m.fail(0)
	leaver.apply(func(s *Shard) { s.Drain(m.now, 0, 1000, &leaver.fx) })
	m.pass(10)
	m.connect(0)
	m.run(10_000)
	require.Equal(t, []string{"active", "", "queued"}, m.states(id))
}

// A node confirms its copy and loses it in a restart, while the producer waits for another node.
func TestCopyLostWhileProducerWaits(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(10)
	m.fail(1)
	m.nodes[1].start()
	m.connect(1)
	m.run(500)
	m.connect(2)
	m.run(3000)
	require.Equal(t, map[jobid.ID]error{id: nil}, m.nodes[0].added)
	m.requireCopies([]jobid.ID{id}, 3)
}

// Jobs with too few copies go to a node that has just checked its own. For some of them, that node must make the copies.
func TestGivenJobWithTooFewCopies(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	m.fail(3, 4)
	ids := m.addMany(20, 3, 300)
	m.lose(1, 2)
	giver := m.nodes[0]
	for _, gone := range m.nodes[1:3] {
		number, _ := meshIndex{m, 0}.Number(gone.id)
		giver.apply(func(s *Shard) { s.Forget(m.now, number, 0, 1000, &giver.fx) })
	}
	m.connect(3, 4)
	taker := m.nodes[3]
	taker.apply(func(s *Shard) { m.upkeep(s, &taker.fx) })
	for _, id := range ids {
		j, _ := giver.s.Get(&id)
		m.moveJob(j.Queue, 0, 3)
	}
	m.run(30_000)
	m.requireCopies(ids, 3)
}

// A holder says that it has no copy, when the check is past that job already.
func TestLossDuringACheck(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	ids := m.addMany(20, 2, 300)
	n, other := m.nodes[0], m.nodes[1]
	other.apply(func(s *Shard) { s.drop(m.now, s.index.Find(&ids[0]), &other.fx) })
	n.s.CheckCopies(m.now, n.s.view.Linked, nodeset.Set{})
	n.apply(func(s *Shard) { s.Repair(m.now, 10, 1<<20, &n.fx) })
	m.run(30_000)
	m.requireCopies(ids, 2)
}
