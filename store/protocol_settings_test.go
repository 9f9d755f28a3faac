package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/settings"
)

// pauseAt says PAUSE bcast at a node.
func (m *mesh) pauseAt(node int, queue string, p Pause) {
	n := m.nodes[node]
	n.apply(func(s *Shard) { require.NoError(m.t, s.SetPause(m.now, []byte(queue), p, true, &n.fx)) })
}

// pauses returns the pause of a queue at each node.
func (m *mesh) pauses(queue string) (list []Pause) {
	for _, n := range m.nodes {
		list = append(list, n.s.PauseState([]byte(queue)))
	}
	return list
}

// The latest PAUSE wins, whatever the order in which nodes hear of them. Of two at the same moment, all choose the same
// one.
func TestLatestPauseWins(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.extraDelay = map[[2]int]int64{{0, 2}: 200, {0, 1}: 50}
	m.pauseAt(0, "q", PauseIn|PauseOut)
	m.pass(10)
	m.pauseAt(1, "q", 0)
	m.pass(300)
	require.Equal(t, []Pause{0, 0, 0}, m.pauses("q"))

	m.pauseAt(0, "q", PauseIn)
	m.pauseAt(1, "q", PauseOut)
	m.pass(300)
	require.Equal(t, []Pause{PauseOut, PauseOut, PauseOut}, m.pauses("q"))
}

// A command that follows another one wins also if the clock of its node is behind.
func TestPauseAtANodeWhoseClockIsBehind(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.pauseAt(0, "q", PauseIn)
	m.pass(10)
	n := m.nodes[1]
	n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now-5000, []byte("q"), 0, true, &n.fx)) })
	m.pass(10)
	require.Equal(t, []Pause{0, 0, 0}, m.pauses("q"))
}

// purgeAll is QPURGE bcast at a node.
func (m *mesh) purgeAll(node int, queue string) {
	n := m.nodes[node]
	n.apply(func(s *Shard) {
		n.purge(queue, Purgeable)
		s.PurgeElsewhere([]byte(queue), Purgeable, m.now, &n.fx)
		s.NotePurge([]byte(queue), Purgeable, m.now, &n.fx)
	})
}

// A node that joins or returns hears what is valid for all nodes: that a queue is paused, that the pause of another one
// is over, and that a third one was purged. Jobs that came after the purge stay, however often the node hears of it.
func TestNodeLearnsSettings(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.fail(3)
	m.pauseAt(0, "ended", PauseIn)
	returning := m.nodes[2]
	old, _ := returning.add(m.spec("purged", "old", 1, 1, 300))
	dead, _ := returning.add(m.spec("purged", "dead", 1, 1, 300))
	require.True(t, returning.bury(dead))
	m.pass(10)
	m.fail(2)
	m.pauseAt(1, "ended", 0)
	m.pauseAt(1, "paused", PauseOut)
	m.purgeAll(0, "purged")
	m.pass(3_600_000)
	m.fail(0) // it said that, and cannot repeat it

	m.connect(2, 3)
	m.pass(10)
	for _, n := range m.nodes[1:] {
		require.Zero(t, n.s.PauseState([]byte("ended")))
		require.Equal(t, PauseOut, n.s.PauseState([]byte("paused")))
		require.Zero(t, Purgeable&Classes(n.s.settings.QueueOf("purged").PurgedBefore(t0+10)))
	}
	require.Equal(t, []string{"down", "", "", ""}, m.states(old))
	require.Equal(t, []string{"down", "", "", ""}, m.states(dead))

	n, late := m.nodes[3], m.spec("purged", "late", 1, 1, 300)
	n.apply(func(s *Shard) { // its clock is behind, so the job looks older than the purge
		_, err := s.Add(t0+1, late, &n.fx)
		require.NoError(t, err)
	})
	m.connect(2, 3)
	m.pass(10)
	require.Equal(t, "queued", m.states(late.ID)[3])
}

// A purge of one class says nothing about the others.
func TestPurgesOfClasses(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	news := func(until int64) Classes { return Purgeable & Classes(r.s.settings.QueueOf("q").PurgedBefore(until)) }
	r.s.NotePurge([]byte("q"), ClassDead.Of(), t0+100, &r.fx)
	r.s.NotePurge([]byte("q"), ClassDead.Of()|ClassQueued.Of(), t0+50, &r.fx)
	require.Equal(t, Purgeable&^(ClassDead.Of()|ClassQueued.Of()), news(t0+50))
	require.Equal(t, Purgeable&^ClassDead.Of(), news(t0+100))
	require.Equal(t, Purgeable, news(t0+101))
}

// Settings survive a restart, also when the AOF was written anew.
func TestSettingsSurviveARestart(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	require.NoError(t, l.s.SetPause(l.now, []byte("paused"), PauseIn, true, &l.fx))
	require.NoError(t, l.s.SetPause(l.now, []byte("free"), PauseIn, true, &l.fx))
	l.saveRecords()
	l.rotate()
	l.now += 10
	require.NoError(t, l.s.SetPause(l.now, []byte("free"), 0, true, &l.fx))
	l.s.NotePurge([]byte("purged"), ClassDead.Of(), l.now, &l.fx)
	l.saveRecords()
	same := func() {
		t.Helper()
		fresh, _ := l.restart(Trust{Complete: true})
		require.Equal(t, 3, fresh.s.settings.Len(settings.KindQueue))
		for row := range l.s.settings.All {
			require.Equal(t, row, fresh.s.settings.Find(row.Key()))
		}
		l.requireSame(fresh)
	}
	same()
	l.rewrite()
	same()
	l.s.Flush(l.now, 0, 65535, &l.fx) // the jobs are gone, not what is valid for all nodes
	l.saveRecords()
	same()
}

// A node has just started without jobs, and its clock is ahead. It does not take a new purge for one from before its start.
func TestPurgeSoonAfterAStart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[1].add(m.spec("q", "old", 1, 1, 300))
	m.pass(60_000)
	m.nodes[1].emptyAt = m.now + 1000
	m.purgeAll(0, "q")
	m.pass(10)
	require.Equal(t, []string{"", ""}, m.states(id))
}

// A node restarts after its clock was set. An earlier purge does not run again, here or at another node.
func TestPurgeAfterTheClockWasSet(t *testing.T) {
	t.Parallel()
	for _, shift := range []int64{-5000, 5000} {
		m := newMesh(t, 2)
		m.purgeAll(0, "q")
		m.run(1000)
		ids := []jobid.ID{}
		for _, n := range m.nodes {
			id, _ := n.add(m.spec("q", "later", 1, 1, 300))
			ids = append(ids, id)
		}
		m.nodes[0].s.shift = 60_000 // its clock was set before, too
		restartFromLog(m.nodes[0], Trust{Complete: true, Shift: 60_000 + shift}, logSnapshot(m.nodes[0])...)
		m.connect(0)
		m.run(10_000)
		m.requireCopies(ids, 1)
	}
}

// Version 0.2 has recorded the time of a purge only by the AOF's clock.
func TestPurgeInALogOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	n := newMesh(t, 1).nodes[0]
	rec := record.AppendEntry(nil, settings.Purge("q", uint8(Purgeable), t0), 0)
	restartFromLog(n, Trust{Complete: true, Shift: 5000}, rec)
	require.EqualValues(t, t0+5000, n.s.settings.QueueOf("q").LatestPurge())
}

// A node that has left its cluster forgets what was valid there, also after a restart. So it does not tell its next
// cluster.
func TestSettingsEndWithTheCluster(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	require.NoError(t, l.s.SetPause(l.now, []byte("paused"), PauseIn, true, &l.fx))
	l.s.NotePurge([]byte("purged"), Purgeable, l.now, &l.fx)
	l.s.SetView(&View{})
	l.s.Flush(l.now, 0, 65535, &l.fx)
	l.saveRecords()
	fresh, _ := l.restart(Trust{Complete: true})
	for _, r := range []*testShard{l.testShard, fresh} {
		r.s.SetView(peers)
		r.fx.Outbox.Reset()
		r.s.Relink(r.now, nodeset.Of(1))
		require.False(t, r.s.CatchUp(r.now, &r.fx))
		require.Empty(t, r.fx.Outbox.Mail)
		require.Zero(t, r.s.PauseState([]byte("paused")))
		r.s.Sweep(r.now, 300_000, 10, &r.fx)
		require.Zero(t, r.s.settings.Len(settings.KindQueue))
	}
	require.Empty(t, l.liveBytes())
}

// A node that was away for a week does not hear of a purge or the end of a pause. After that, nodes forget them. A
// pause is never forgotten.
func TestOldSettingsAreForgotten(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	require.NoError(t, l.s.SetPause(l.now, []byte("paused"), PauseIn, true, &l.fx))
	require.NoError(t, l.s.SetPause(l.now, []byte("free"), 0, true, &l.fx))
	l.s.NotePurge([]byte("purged"), Purgeable, l.now, &l.fx)
	l.saveRecords()
	l.now += keptForAbsent
	l.s.Sweep(l.now, 300_000, 10, &l.fx)
	require.Equal(t, 3, l.s.settings.Len(settings.KindQueue))
	l.now += expiryPause
	l.s.Sweep(l.now, 300_000, 10, &l.fx)
	require.Equal(t, 1, l.s.settings.Len(settings.KindQueue))
	require.NotNil(t, l.s.settings.Find(settings.KindQueue, "paused"))
	l.rewrite()
	require.Len(t, l.segments[0], 2, "the pause of this node, and that of all")
}

// A later version may write notes that this one does not know.
func TestUnknownNoteIsIgnored(t *testing.T) {
	t.Parallel()
	s := NewShard(t0, Limits{Nodes: &nodeset.List{{1}}})
	note := unknownNote()
	low, high, err := record.Hash(note)
	require.NoError(t, err)
	require.Equal(t, []uint16{700, 700}, []uint16{low, high})
	require.NoError(t, s.Replay(note, 1))
	r, err := record.Parse(note)
	require.NoError(t, err)
	require.Equal(t, record.KindNote, r.Kind)
	require.Zero(t, s.Jobs())
}
