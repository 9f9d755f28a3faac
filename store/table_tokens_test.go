package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// take delivers the next job of a queue with a token.
func (n *meshNode) take(queue string) (token int64) {
	n.apply(func(s *Shard) {
		_, err := s.Fetch(n.mesh.now, []byte(queue), Taking{Token: true}, 1, &n.fx, func(j *Job) bool {
			token = j.Token
			return true
		})
		require.NoError(n.t, err)
	})
	return token
}

func (n *meshNode) ackDelivery(id jobid.ID, token int64) (done bool) {
	n.apply(func(s *Shard) { done, _ = s.AckDelivery(n.mesh.now, &id, token, &n.fx) })
	return done
}

// A job is delivered by one node and then by another. The token grows, also if the clock of the second node is behind. No
// node accepts the first token any more, whether it holds the job or not. All accept the second one.
func TestTokens(t *testing.T) {
	t.Parallel()
	for at := range 4 {
		m := newMesh(t, 4)
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 5))
		m.pass(5)
		first := m.nodes[0].take("q")
		require.Equal(t, m.now, first)
		m.pass(5)
		m.fail(0) // its consumer is frozen meanwhile
		m.run(8000)
		second, deliverer := int64(0), 0
		for i, n := range m.nodes[1:] {
			if n.alive && n.s.Len([]byte("q")) > 0 {
				now := m.now
				m.now = first // its clock is behind
				second, deliverer = n.take("q"), i+1
				m.now = now
			}
		}
		require.Equal(t, first+1, second)
		m.connect(0)
		m.pass(50)
		require.False(t, m.nodes[at].ackDelivery(id, first))
		m.pass(50)
		require.Contains(t, m.states(id)[deliverer], "active", "%v", m.states(id))
		m.nodes[at].ackDelivery(id, second)
		m.pass(100)
		require.Zero(t, m.jobCount(), "%v", m.states(id))
	}
}

// A node restarts while another one delivers its job again. It hears of that before the job's RETRY is over, also if the
// second consumer has given the job back by then.
func TestTokenAfterRestart(t *testing.T) {
	t.Parallel()
	for _, givenBack := range []bool{false, true} {
		m := newMesh(t, 2)
		id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 5))
		m.pass(5)
		first := m.nodes[0].take("q")
		records := logSnapshot(m.nodes[0])
		m.fail(0)
		m.run(8000)
		second := m.nodes[1].take("q")
		require.Greater(t, second, first)
		if givenBack {
			require.True(t, m.nodes[1].nack(id, nil))
		}
		m.pass(5)
		restartFromLog(m.nodes[0], Trust{Complete: true}, records...)
		m.connect(0)
		m.pass(50)
		require.False(t, m.nodes[0].ackDelivery(id, first))
		require.True(t, m.nodes[0].ackDelivery(id, second))
	}
}

// A node without the job gets an ACKJOB with an old token, and stops before it can ask the holder. The node that keeps the
// acknowledgement for it must know the token.
func TestOldTokenAtANodeThatStops(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 60))
	first := m.nodes[0].take("q")
	require.True(t, m.nodes[0].nack(id, nil))
	require.Greater(t, m.nodes[0].take("q"), first)
	m.fail(0)
	m.nodes[1].ackDelivery(id, first)
	m.pass(10)
	m.nodes[1].retire(true)
	m.pass(10)
	m.fail(1)
	require.Len(t, m.nodes[2].s.orphanAcks, 1)
	m.connect(0)
	m.pass(5000)
	require.Equal(t, 1, m.countInState(id, "active"), "%v", m.states(id))
}

// Only jobs that were delivered with a token have one. Each later delivery makes it outdated, also one without a token.
func TestTokenOfPlainDelivery(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.add(r.spec("q", "x"))
	require.Len(t, r.fetch("q", 1), 1)
	require.Empty(t, r.s.tokens)
	require.True(t, r.nack(id, nil))
	token := int64(0)
	_, err := r.s.Fetch(r.now, []byte("q"), Taking{Token: true}, 1, &r.fx, func(j *Job) bool { token = j.Token; return true })
	require.NoError(t, err)
	require.False(t, r.s.Outdated(&id, token))
	require.True(t, r.nack(id, nil))
	require.False(t, r.s.Outdated(&id, token), "nobody else has it")
	require.Len(t, r.fetch("q", 1), 1)
	require.True(t, r.s.Outdated(&id, token))
	r.check()
	acked, err := r.s.AckDelivery(r.now, &id, token, &r.fx)
	require.NoError(t, err)
	require.False(t, acked)
	require.True(t, r.s.Ack(r.now, &id, &r.fx))
	require.Empty(t, r.s.tokens)
	r.check()
}

// Two nodes deliver a job, and one has missed the other's larger token. It gets that in answer to its announcement.
func TestOldTokenIsAnswered(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "x", 2, 2, 20))
	m.pass(10)
	a.apply(func(s *Shard) { s.setToken(&id, m.now+5000, wire.Tie{}, &a.fx) })
	a.apply(func(s *Shard) { s.Dequeue(m.now, &id, &a.fx) })
	b.apply(func(s *Shard) { s.Enqueue(m.now, &id, &b.fx) })
	token := b.take("q")
	m.pass(10)
	require.True(t, b.s.Outdated(&id, token))
}

// A node gives a job to a new holder, while a third node delivers it. The giver passes the token on.
func TestTokenReachesNewHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "x", 2, 2, 20))
	m.pass(10)
	holder, stranger := m.holderAndStranger(id)
	m.extraDelay = map[[2]int]int64{{holder.num, 0}: 100}
	holder.apply(func(s *Shard) { s.Enqueue(m.now, &id, &holder.fx) })
	holder.take("q")
	require.Empty(t, stranger.fetch("q", 1))
	m.pass(200)
	require.NotZero(t, stranger.s.tokens[id].value)
	require.Equal(t, holder.s.tokens[id].value, stranger.s.tokens[id].value)
}

// So tokens also grow across a partition, if the clock of one side is ahead.
func TestTokensFollowTheClustersTime(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 1)
	m.nodes[0].s.SetClusterAhead(-120_000)
	m.nodes[0].add(m.spec("q", "b", 1, 1, 5))
	require.Equal(t, m.now-120_000, m.nodes[0].take("q"))
}
