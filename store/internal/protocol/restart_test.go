package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// An AOF may have an acknowledged job without holders. No other node must be told then, so the job is gone after the
// restart. Messages and commands about it do no harm.
func TestAckedWithoutHolders(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	sp := m.Spec("q", "b", 2, 2, 300)
	job := &model.Job{ID: sp.ID, Queue: "q", State: model.Acked, Repl: 2, Retry: 300, Created: storetest.T0.Nanos(), Expires: storetest.T0 + 1e6}
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.PutOf(job))
	n.Ack(sp.ID)
	n.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, 1, wire.Wrap(&wire.OrphanAck{ID: sp.ID}), &n.Fx) })
	n.Apply(func(s *protocol.Shard) {
		_ = s.Receive(m.Now, 1, wire.Wrap(&wire.GotAck{Known: true, ID: sp.ID}), &n.Fx)
	})
	m.Pass(10_000)
	require.Zero(t, m.JobCount())
}

// If a job has too few copies, its node makes them after a restart, also if no node could take one before.
func TestMissingCopiesAreMadeAfterRestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	m.Nodes[1].Alive = false
	m.Nodes[2].Alive = false
	m.UpdateViews()
	id, waits := n.Add(m.Spec("q", "b", 3, 1, 300))
	require.False(t, waits)
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
	require.Equal(t, "queued", m.States(id)[0], "it need not wait for other nodes")
	m.Nodes[1].Alive = true
	m.Nodes[2].Alive = true
	m.UpdateViews()
	m.Pass(6000)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(id))
}

// A node has an at-most-once job in its queue that another node handed over. After a clean restart the job is queued
// again.
func TestQueuedAtMostOnceJobSurvivesRestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	sp := m.Spec("q", "once", 1, 1, 0)
	sp.External = true
	id, _ := m.Nodes[0].Add(sp)
	m.Pass(5)
	require.Equal(t, []string{"", "queued"}, m.States(id))
	n := m.Nodes[1]
	storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
	m.Pass(10_000)
	require.Equal(t, []string{"once"}, n.Fetch("q", 1))
}

// If WORKING has begun a lease, the lease is still there after a restart.
func TestWorkingIsLogged(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[1]
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 10))
	m.Pass(5)
	records := storetest.LogSnapshot(n)
	n.S.Table.Attach(1, 1)
	n.Apply(func(s *protocol.Shard) {
		_, err := s.WorkingOn(m.Now, &id, 0, &n.Fx)
		require.NoError(t, err)
		records = append(records, append([]byte(nil), n.Fx.Journal.Buf...))
	})
	storetest.RestartFromLog(n, model.Trust{Complete: true}, records...)
	h := n.S.Table.Handle(&id)
	require.True(t, n.S.Table.Slot(h).IsBusy(m.Now))
}

// A node restarts just before a lease ends, at a time when it would have to ask the other holders. The lease still
// lasts as long as the consumer was promised.
func TestLeaseOutlastsRestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	var ids []jobid.ID
	for range 50 {
		id, _ := n.Add(m.Spec("q", "b", 2, 2, 10))
		ids = append(ids, id)
	}
	m.Pass(50)
	began := m.Now
	require.Len(t, n.Fetch("q", len(ids)), len(ids))
	records := storetest.LogSnapshot(n)
	n.Alive = false
	m.UpdateViews()
	m.Pass(10_000 - ownership.RejoinTime + 20)
	n.Alive = true
	storetest.RestartFromLog(n, model.Trust{Complete: true}, records...)
	m.Pass(began + 9_999 - m.Now)
	for i := range ids {
		require.NotEqual(t, "queued", m.States(ids[i])[0])
	}
}

// A client gives a job back at another node than the one that delivered it. That one must record the end of its lease, or it
// keeps the job out of all queues after a restart.
func TestLeaseThatEndedElsewhereIsLogged(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	other := m.Nodes[1]
	id, _ := n.Add(m.Spec("q", "body", 2, 2, 300))
	m.Pass(5)
	require.Len(t, n.Fetch("q", 1), 1)
	m.Pass(200)
	records := storetest.LogSnapshot(n)
	storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true}, records...)
	queued := &wire.Queued{ID: id, Node: n.NumberOf(other.Num), Number: 20, Left: 300_000, ByClient: true}
	var fx model.Effects
	protocol.OnQueued(n.S, m.Now, n.NumberOf(other.Num), queued, &fx)
	require.Len(t, fx.Journal.Ends, 1)
	storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true}, append(records, fx.Journal.Buf)...)
	require.False(t, n.S.Table.Copies(n.S.Table.Handle(&id)).LeasedAt(nodeset.Self))
}
