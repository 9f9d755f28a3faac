package protocol_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// revisable returns three nodes that hold a job with the body "old", which the first one has queued.
func revisable(t *testing.T) (*storetest.Mesh, jobid.ID) {
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "old", 3, 3, 5))
	m.Pass(10)
	return m, id
}

// retryAt delivers a job, and gives it back.
func retryAt(n *storetest.Node, id jobid.ID, how protocol.Refusal) {
	require.Len(n.T, n.Fetch("q", 1), 1)
	n.Apply(func(s *protocol.Shard) { require.True(n.T, s.Nack(n.Mesh.Now, &id, &how, &n.Fx)) })
	n.Mesh.Pass(10)
}

func bodiesOf(m *storetest.Mesh, id jobid.ID) (bodies []string) {
	for _, n := range m.Nodes {
		j, ok := n.S.Queues.Get(&id)
		require.True(m.T, ok)
		bodies = append(bodies, string(j.Body))
	}
	return bodies
}

// missedBody is revisable after a NACK with the body "new", of which the last node has not heard.
func missedBody(t *testing.T) (*storetest.Mesh, jobid.ID) {
	m, id := revisable(t)
	m.Partition([]int{0, 1}, []int{2})
	retryAt(m.Nodes[0], id, protocol.Refusal{Body: []byte("new")})
	m.Heal()
	require.Equal(t, []string{"new", "new", "old"}, bodiesOf(m, id))
	return m, id
}

var allNew = []string{"new", "new", "new"}

func TestRevisionTakesOneMessageForEachHolder(t *testing.T) {
	t.Parallel()
	m, id := revisable(t)
	for _, n := range m.Nodes {
		storetest.RestartFromLog(n, model.Trust{Complete: true, QueueAll: n.Num == 0}, storetest.LogSnapshot(n)...) // with an AOF, so that its bytes are verified
	}
	for _, body := range []string{strings.Repeat("x", 100_000), "", "new"} {
		clear(m.Sent)
		retryAt(m.Nodes[0], id, protocol.Refusal{Body: []byte(body), TTL: 1_000_000})
		require.Equal(t, []string{body, body, body}, bodiesOf(m, id))
		require.Equal(t, 2, m.Sent[wire.KindRevision])
		for _, n := range m.Nodes {
			j, _ := n.S.Queues.Get(&id)
			require.InDelta(t, int64(m.Now+1_000_000_000), int64(j.Expires), 20)
			require.NoError(t, n.S.Verify(m.Now))
		}
	}
	m.Nodes[0].Ack(id)
	m.Pass(10)
	require.Zero(t, m.Nodes[1].S.Table.Usage().Jobs)
}

func TestOutdatedHolderGetsTheBody(t *testing.T) {
	t.Parallel()
	for name, happens := range map[string]func(*storetest.Mesh){
		"new link": func(m *storetest.Mesh) { m.Connect(2) },
		"handover": func(m *storetest.Mesh) { m.MoveJob("q", 0, 2) },
		"takeover": func(m *storetest.Mesh) { m.Kill(0) },
		"restarts": func(m *storetest.Mesh) { m.RestartAll(m.SaveLogs(), 0, 1, 2) },
		"busy link": func(m *storetest.Mesh) {
			m.Fail(1)
			links := m.Nodes[0].SlowLinks(0)
			links.RoomBytes = 0
			m.Connect(2)
			m.Pass(100)
			links.RoomBytes = model.MaxOutbox
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, id := missedBody(t)
			happens(m)
			for range 30 {
				m.Run(100)
				require.NotContains(t, m.Nodes[2].Fetch("q", 1), "old")
			}
			require.Equal(t, allNew, bodiesOf(m, id))
			require.Zero(t, m.Nodes[2].S.OutdatedHere())
		})
	}
}

func TestMoveDoesNotBringAnOldBodyBack(t *testing.T) {
	t.Parallel()
	m, _ := missedBody(t)
	require.True(t, m.Nodes[0].Move("q", "b"))
	m.Run(200)
	m.Kill(0, 1)
	m.Run(8000)
	require.Equal(t, []string{"new"}, m.Nodes[2].Fetch("b", 2))
}

// Both sides of a partition give the job back. The later body wins, however many NACKs the other side has had.
func TestLaterBodyWinsAfterAPartition(t *testing.T) {
	t.Parallel()
	m, id := revisable(t)
	m.Partition([]int{0, 1}, []int{2})
	m.Run(8000)
	retryAt(m.Nodes[0], id, protocol.Refusal{Body: []byte("first")})
	retryAt(m.Nodes[0], id, protocol.Refusal{Body: []byte("second")})
	retryAt(m.Nodes[2], id, protocol.Refusal{Body: []byte("new")})
	retryAt(m.Nodes[0], id, protocol.Refusal{TTL: 1_000_000})
	m.Heal()
	m.Connect(2)
	m.Run(200)
	require.Equal(t, allNew, bodiesOf(m, id))
}

// save runs WORKING BODY at a node, which takes the job over if it does not own it. sentAt is 0 for a client of that node.
func save(n *storetest.Node, id jobid.ID, token int64, body string, sentAt unit.Millis) {
	request := &wire.Request{Op: wire.OpWorking, Body: []byte(body), SentAt: sentAt, TakeOver: true}
	n.Apply(func(s *protocol.Shard) {
		r, _, err := s.Run(n.Mesh.Now, request, &wire.Target{ID: id, Token: token}, nil, &n.Fx)
		require.NoError(n.T, err)
		require.EqualValues(n.T, 5, r.Value)
	})
	n.Mesh.Pass(10)
}

// Two holders run the saves of one delivery without hearing of each other. The body that the consumer has sent last wins.
func TestLatestSaveWins(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(m *storetest.Mesh, id jobid.ID, token int64){
		"one was late on a link": func(m *storetest.Mesh, id jobid.ID, token int64) {
			sentAt := m.Now
			m.Pass(10)
			save(m.Nodes[1], id, token, "new", m.Now)
			save(m.Nodes[0], id, token, "late", sentAt)
		},
		"one has waited during a freeze": func(m *storetest.Mesh, id jobid.ID, token int64) {
			save(m.Nodes[1], id, token, "new", 0)
			m.Nodes[0].Apply(func(s *protocol.Shard) { s.Thaw(m.Now, 0) })
			save(m.Nodes[0], id, token, "late", 0)
		},
		"the owner is back in time for the next": func(m *storetest.Mesh, id jobid.ID, token int64) {
			save(m.Nodes[1], id, token, "second", m.Now)
			save(m.Nodes[0], id, token, "new", m.Now)
		},
		"the new owner has missed some": func(m *storetest.Mesh, id jobid.ID, token int64) {
			for range 5 {
				save(m.Nodes[0], id, token, "missed", 0)
			}
			save(m.Nodes[1], id, token, "new", 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, id := revisable(t)
			token := m.Nodes[0].Take("q")
			save(m.Nodes[0], id, token, "first", 0)
			require.Equal(t, []string{"first", "first", "first"}, bodiesOf(m, id))
			m.Partition([]int{0}, []int{1, 2})
			run(m, id, token)
			m.Heal()
			m.Connect(0)
			m.Run(200)
			require.Equal(t, allNew, bodiesOf(m, id))
		})
	}
}

// A holder without memory for a longer body leaves the job to one that has the body. An old body is still better than a lost job.
func TestFullHolderWaitsForTheBody(t *testing.T) {
	t.Parallel()
	for want, then := range map[string]func(*storetest.Mesh){
		"longer": func(m *storetest.Mesh) { m.Nodes[2].S.Table.SetPressure(model.MemoryShort) },
		"old":    func(m *storetest.Mesh) { m.Kill(1) },
	} {
		m, id := revisable(t)
		m.Nodes[2].S.Table.SetPressure(model.MemoryExceeded)
		retryAt(m.Nodes[0], id, protocol.Refusal{Body: []byte("longer")})
		m.Nodes[1].Apply(func(s *protocol.Shard) {
			require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseIn, false, &m.Nodes[1].Fx))
		})
		require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
		m.Pass(200)
		m.Kill(0)
		m.Run(20_000)
		require.Empty(t, m.Nodes[2].Fetch("q", 1))
		then(m)
		m.Run(20_000)
		require.Equal(t, []string{want}, m.Nodes[2].Fetch("q", 1))
	}
}

// Above maxmemory, retries get longer bodies from a bounded reserve, which their ends refill.
func TestBodiesGrowFromAReserve(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	first := r.Add(r.Spec("q", "old"))
	second := r.Add(r.Spec("q", "old"))
	require.Len(t, r.TakeUpTo(2), 2)
	r.S.Table.SetPressure(model.MemoryExceeded)
	longer := &protocol.Refusal{Body: make([]byte, table.PartReserve*2/3)}
	require.NoError(t, r.S.CheckRefusal(&first, longer))
	require.True(t, r.Nack(first, longer))
	require.ErrorIs(t, r.S.CheckRefusal(&second, longer), model.ErrBodyGrows)
	require.NoError(t, r.S.CheckRefusal(&second, &protocol.Refusal{Body: []byte("new")}))
	require.True(t, r.S.Ack(r.Now, &first, &r.Fx))
	require.NoError(t, r.S.CheckRefusal(&second, longer))
}
