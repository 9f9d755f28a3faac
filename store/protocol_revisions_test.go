package store

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// revisable returns three nodes that hold a job with the body "old", which the first one has queued.
func revisable(t *testing.T) (*mesh, jobid.ID) {
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "old", 3, 3, 5))
	m.pass(10)
	return m, id
}

// retry delivers a job, and gives it back.
func (n *meshNode) retry(id jobid.ID, how Refusal) {
	require.Len(n.t, n.fetch("q", 1), 1)
	n.apply(func(s *Shard) { require.True(n.t, s.Nack(n.mesh.now, &id, &how, &n.fx)) })
	n.mesh.pass(10)
}

func (m *mesh) bodiesOf(id jobid.ID) (bodies []string) {
	for _, n := range m.nodes {
		j, ok := n.s.Get(&id)
		require.True(m.t, ok)
		bodies = append(bodies, string(j.Body))
	}
	return bodies
}

// missedBody is revisable after a NACK with the body "new", of which the last node has not heard.
func missedBody(t *testing.T) (*mesh, jobid.ID) {
	m, id := revisable(t)
	m.partition([]int{0, 1}, []int{2})
	m.nodes[0].retry(id, Refusal{Body: []byte("new")})
	m.heal()
	require.Equal(t, []string{"new", "new", "old"}, m.bodiesOf(id))
	return m, id
}

var allNew = []string{"new", "new", "new"}

func TestRevisionTakesOneMessageForEachHolder(t *testing.T) {
	t.Parallel()
	m, id := revisable(t)
	for _, n := range m.nodes {
		restartFromLog(n, Trust{Complete: true, QueueAll: n.num == 0}, logSnapshot(n)...) // with an AOF, so that its bytes are verified
	}
	for _, body := range []string{strings.Repeat("x", 100_000), "", "new"} {
		clear(m.sent)
		m.nodes[0].retry(id, Refusal{Body: []byte(body), TTL: 1_000_000})
		require.Equal(t, []string{body, body, body}, m.bodiesOf(id))
		require.Equal(t, 2, m.sent[wire.KindRevision])
		for _, n := range m.nodes {
			j, _ := n.s.Get(&id)
			require.InDelta(t, m.now+1_000_000_000, j.Expires, 20)
			require.NoError(t, n.s.Verify(m.now))
		}
	}
	m.nodes[0].ack(id)
	m.pass(10)
	require.Nil(t, m.nodes[1].s.slots.revisions)
}

func TestStaleHolderGetsTheBody(t *testing.T) {
	t.Parallel()
	for name, happens := range map[string]func(*mesh){
		"new link": func(m *mesh) { m.connect(2) },
		"handover": func(m *mesh) { m.moveJob("q", 0, 2) },
		"takeover": func(m *mesh) { m.kill(0) },
		"restarts": func(m *mesh) { m.restartAll(m.saveLogs(), 0, 1, 2) },
		"busy link": func(m *mesh) {
			m.fail(1)
			links := m.nodes[0].slowLinks(0)
			links.room = 0
			m.connect(2)
			m.pass(100)
			links.room = maxOutbox
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, id := missedBody(t)
			happens(m)
			for range 30 {
				m.run(100)
				require.NotContains(t, m.nodes[2].fetch("q", 1), "old")
			}
			require.Equal(t, allNew, m.bodiesOf(id))
			require.Zero(t, m.nodes[2].s.stale)
		})
	}
}

func TestMoveDoesNotBringAnOldBodyBack(t *testing.T) {
	t.Parallel()
	m, _ := missedBody(t)
	require.True(t, m.nodes[0].move("q", "b"))
	m.pass(20)
	m.kill(0, 1)
	m.run(8000)
	require.Equal(t, []string{"new"}, m.nodes[2].fetch("b", 2))
}

// Both sides of a partition give the job back. The later body wins, however many NACKs the other side has had.
func TestLaterBodyWinsAfterAPartition(t *testing.T) {
	t.Parallel()
	m, id := revisable(t)
	m.partition([]int{0, 1}, []int{2})
	m.run(8000)
	m.nodes[0].retry(id, Refusal{Body: []byte("first")})
	m.nodes[0].retry(id, Refusal{Body: []byte("second")})
	m.nodes[2].retry(id, Refusal{Body: []byte("new")})
	m.nodes[0].retry(id, Refusal{TTL: 1_000_000})
	m.heal()
	m.connect(2)
	m.pass(20)
	require.Equal(t, allNew, m.bodiesOf(id))
}

// A holder without memory for a longer body leaves the job to one that has the body. An old body is still better than a lost job.
func TestFullHolderWaitsForTheBody(t *testing.T) {
	t.Parallel()
	for want, then := range map[string]func(*mesh){
		"longer": func(m *mesh) { m.nodes[2].s.SetPressure(MemoryShort) },
		"old":    func(m *mesh) { m.kill(1) },
	} {
		m, id := revisable(t)
		m.nodes[2].s.SetPressure(MemoryExceeded)
		m.nodes[0].retry(id, Refusal{Body: []byte("longer")})
		m.nodes[1].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn, false, &m.nodes[1].fx)) })
		require.Len(t, m.nodes[0].fetch("q", 1), 1)
		m.pass(200)
		m.kill(0)
		m.run(20_000)
		require.Empty(t, m.nodes[2].fetch("q", 1))
		then(m)
		m.run(20_000)
		require.Equal(t, []string{want}, m.nodes[2].fetch("q", 1))
	}
}
