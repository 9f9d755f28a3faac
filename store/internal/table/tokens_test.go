package table_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job is delivered by one node and then by another. The token grows, also if the clock of the second node is behind. No
// node accepts the first token any more, whether it holds the job or not. All accept the second one.
func TestTokens(t *testing.T) {
	t.Parallel()
	for at := range 4 {
		m := storetest.NewMesh(t, 4)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 5))
		m.Pass(5)
		first := m.Nodes[0].Take("q")
		require.Equal(t, int64(m.Now), first)
		m.Pass(5)
		m.Fail(0) // its consumer is frozen meanwhile
		m.Run(8000)
		second := int64(0)
		deliverer := 0
		for i, n := range m.Nodes[1:] {
			if n.Alive && n.S.Queues.Len([]byte("q")) > 0 {
				now := m.Now
				m.Now = unit.Millis(first) // its clock is behind
				second = n.Take("q")
				deliverer = i + 1
				m.Now = now
			}
		}
		require.Equal(t, first+1, second)
		m.Connect(0)
		m.Pass(50)
		require.False(t, m.Nodes[at].AckDelivery(id, first))
		m.Pass(50)
		require.Contains(t, m.States(id)[deliverer], "active", "%v", m.States(id))
		m.Nodes[at].AckDelivery(id, second)
		m.Pass(100)
		require.Zero(t, m.JobCount(), "%v", m.States(id))
	}
}

// A node restarts while another one delivers its job again. It hears of that before the job's RETRY is over, also if the
// second consumer has given the job back by then.
func TestTokenAfterRestart(t *testing.T) {
	t.Parallel()
	for _, givenBack := range []bool{false, true} {
		m := storetest.NewMesh(t, 2)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 5))
		m.Pass(5)
		first := m.Nodes[0].Take("q")
		records := storetest.LogSnapshot(m.Nodes[0])
		m.Fail(0)
		m.Run(8000)
		second := m.Nodes[1].Take("q")
		require.Greater(t, second, first)
		if givenBack {
			require.True(t, m.Nodes[1].Nack(id, nil))
		}
		m.Pass(5)
		storetest.RestartFromLog(m.Nodes[0], model.Trust{Complete: true}, records...)
		m.Connect(0)
		m.Pass(50)
		require.False(t, m.Nodes[0].AckDelivery(id, first))
		require.True(t, m.Nodes[0].AckDelivery(id, second))
	}
}

// Only jobs that were delivered with a token have one. Each later delivery makes it outdated, also one without a token.
func TestTokenOfPlainDelivery(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := r.Add(r.Spec("q", "x"))
	require.Len(t, r.Fetch("q", 1), 1)
	require.False(t, r.S.Table.HasTokens())
	require.True(t, r.Nack(id, nil))
	token := int64(0)
	_, err := r.S.Fetch(r.Now, []byte("q"), model.FetchOptions{Token: true}, 1, &r.Fx, func(j *model.Job) bool { token = j.Token; return true })
	require.NoError(t, err)
	require.False(t, r.S.Table.Outdated(&id, token))
	require.True(t, r.Nack(id, nil))
	require.False(t, r.S.Table.Outdated(&id, token), "nobody else has it")
	require.Len(t, r.Fetch("q", 1), 1)
	require.True(t, r.S.Table.Outdated(&id, token))
	r.Check()
	acked, err := r.S.AckDelivery(r.Now, &id, token, &r.Fx)
	require.NoError(t, err)
	require.False(t, acked)
	require.True(t, r.S.Ack(r.Now, &id, &r.Fx))
	require.False(t, r.S.Table.HasTokens())
	r.Check()
}

// Two nodes deliver a job, and one has missed the other's larger token. It gets that in answer to its announcement.
func TestOldTokenIsAnswered(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "x", 2, 2, 20))
	m.Pass(10)
	a.Apply(func(s *protocol.Shard) { s.Table.SetToken(&id, int64(m.Now+5000), wire.Tie{}, &a.Fx) })
	a.Apply(func(s *protocol.Shard) { s.Queues.Dequeue(m.Now, &id, &a.Fx) })
	b.Apply(func(s *protocol.Shard) { s.Enqueue(m.Now, &id, &b.Fx) })
	token := b.Take("q")
	m.Pass(10)
	require.True(t, b.S.Table.Outdated(&id, token))
}

// A node gives a job to a new holder, while a third node delivers it. The giver passes the token on.
func TestTokenReachesNewHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "x", 2, 2, 20))
	m.Pass(10)
	holder, stranger := m.HolderAndStranger(id)
	m.ExtraDelay = map[[2]int]unit.Millis{{holder.Num, 0}: 100}
	holder.Apply(func(s *protocol.Shard) { s.Enqueue(m.Now, &id, &holder.Fx) })
	holder.Take("q")
	require.Empty(t, stranger.Fetch("q", 1))
	m.Pass(200)
	require.NotZero(t, stranger.S.Table.TokenOf(id))
	require.Equal(t, holder.S.Table.TokenOf(id), stranger.S.Table.TokenOf(id))
}

// So tokens also grow across a partition, if the clock of one side is ahead.
func TestTokensFollowTheClustersTime(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 1)
	m.Nodes[0].S.Table.SetClusterAhead(-120_000)
	m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 5))
	require.Equal(t, int64(m.Now-120_000), m.Nodes[0].Take("q"))
}
