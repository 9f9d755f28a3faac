package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// restartFromLog restarts a node with these records in its AOF.
func restartFromLog(n *meshNode, trust Trust, records ...[]byte) {
	n.start()
	for _, rec := range records {
		require.NoError(n.t, n.s.Replay(rec, 1))
	}
	n.s.Attach(1, 1)
	var sum Settled
	for pos := int64(0); pos >= 0; {
		pos = n.s.Settle(n.mesh.now, pos, 100, trust, &n.fx, &sum)
	}
	n.mesh.updateViews()
	if n.s.Withholds() {
		n.replace(func() { n.s.ResumeReplacement(n.fx.Replacement, &n.fx) })
	}
	n.applyEffects()
	n.check()
}

// logSnapshot returns the records that a new AOF of a node would have.
func logSnapshot(n *meshNode) (records [][]byte) {
	segment := n.s.since + 1
	n.s.Attach(segment, segment)
	var fx Effects
	n.s.Rewrite(0, 1e6, segment, 1<<30, &fx)
	n.s.Detach()
	return recordsIn(&fx.Journal)
}

func recordsIn(journal *Journal) (records [][]byte) {
	from := 0
	for _, end := range journal.Ends {
		records = append(records, append([]byte(nil), journal.Buf[from:end]...))
		from = end
	}
	return records
}

// An AOF may have an acknowledged job without holders. No other node must be told then, so the job is gone after the
// restart. Messages and commands about it do no harm.
func TestAckedWithoutHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	sp := m.spec("q", "b", 2, 2, 300)
	job := &Job{ID: sp.ID, Queue: "q", State: Acked, Repl: 2, Retry: 300, Created: t0 * 1e6, Expires: t0 + 1e6}
	restartFromLog(n, Trust{Complete: true}, putOf(job))
	n.ack(sp.ID)
	n.apply(func(s *Shard) { _ = s.Receive(m.now, 1, wire.Wrap(&wire.OrphanAck{ID: sp.ID}), &n.fx) })
	n.apply(func(s *Shard) { _ = s.Receive(m.now, 1, wire.Wrap(&wire.GotAck{Known: true, ID: sp.ID}), &n.fx) })
	m.pass(10_000)
	require.Zero(t, m.jobCount())
}

// If a job has too few copies, its node makes them after a restart, also if no node could take one before.
func TestMissingCopiesAreMadeAfterRestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[0]
	m.nodes[1].alive, m.nodes[2].alive = false, false
	m.updateViews()
	id, waits := n.add(m.spec("q", "b", 3, 1, 300))
	require.False(t, waits)
	restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
	require.Equal(t, "queued", m.states(id)[0], "it need not wait for other nodes")
	m.nodes[1].alive, m.nodes[2].alive = true, true
	m.updateViews()
	m.pass(6000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
}

// A node has an at-most-once job in its queue that another node handed over. After a clean restart the job is queued
// again.
func TestQueuedAtMostOnceJobSurvivesRestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	sp := m.spec("q", "once", 1, 1, 0)
	sp.External = true
	id, _ := m.nodes[0].add(sp)
	m.pass(5)
	require.Equal(t, []string{"", "queued"}, m.states(id))
	n := m.nodes[1]
	restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
	m.pass(10_000)
	require.Equal(t, []string{"once"}, n.fetch("q", 1))
}

// If WORKING has begun a lease, the lease is still there after a restart.
func TestWorkingIsLogged(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[1]
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 10))
	m.pass(5)
	records := logSnapshot(n)
	n.s.Attach(1, 1)
	n.apply(func(s *Shard) {
		_, err := s.WorkingOn(m.now, &id, 0, &n.fx)
		require.NoError(t, err)
		records = append(records, append([]byte(nil), n.fx.Journal.Buf...))
	})
	restartFromLog(n, Trust{Complete: true}, records...)
	h := n.s.index.Find(&id)
	require.True(t, n.s.slots.get(h).isBusy(m.now))
}

// A node restarts just before a lease ends, at a time when it would have to ask the other holders. The lease still
// lasts as long as the consumer was promised.
func TestLeaseOutlastsRestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	var ids []jobid.ID
	for range 50 {
		id, _ := n.add(m.spec("q", "b", 2, 2, 10))
		ids = append(ids, id)
	}
	m.pass(50)
	began := m.now
	require.Len(t, n.fetch("q", len(ids)), len(ids))
	records := logSnapshot(n)
	n.alive = false
	m.updateViews()
	m.pass(10_000 - rejoinTime + 20)
	n.alive = true
	restartFromLog(n, Trust{Complete: true}, records...)
	m.pass(began + 9_999 - m.now)
	for i := range ids {
		require.NotEqual(t, "queued", m.states(ids[i])[0])
	}
}

// A client gives a job back at another node than the one that delivered it. That one must record the end of its lease, or it
// keeps the job out of all queues after a restart.
func TestLeaseThatEndedElsewhereIsLogged(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n, other := m.nodes[0], m.nodes[1]
	id, _ := n.add(m.spec("q", "body", 2, 2, 300))
	m.pass(5)
	require.Len(t, n.fetch("q", 1), 1)
	m.pass(200)
	records := logSnapshot(n)
	restartFromLog(n, Trust{Complete: true, Peers: true}, records...)
	queued := &wire.Queued{Location: wire.Location{ID: id, Node: n.numberOf(other.num), Number: 20, Left: 300_000}, ByClient: true}
	var fx Effects
	n.s.onQueued(m.now, n.numberOf(other.num), queued, &fx)
	require.Len(t, fx.Journal.Ends, 1)
	restartFromLog(n, Trust{Complete: true, Peers: true}, append(records, fx.Journal.Buf)...)
	require.False(t, n.s.slots.copies(n.s.index.Find(&id)).leasedAt(nodeset.Self))
}
