package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// A purge may run long after it began. Jobs that have got its state meanwhile stay, also if nothing says when they did.
func TestSlowPurgeSparesJobsThatGotItsState(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		classes Classes
		retry   uint32
		change  func(r *testShard, id jobid.ID)
	}{
		"leased":         {ClassActive.Of(), 60, func(r *testShard, _ jobid.ID) { r.fetch("q", 1) }},
		"delivered once": {ClassActive.Of(), 0, func(r *testShard, _ jobid.ID) { r.fetch("q", 1) }},
		"dead":           {ClassDead.Of(), 60, func(r *testShard, id jobid.ID) { r.s.Bury(r.now, &id, Blame{}, &r.fx) }},
		"backs off": {ClassDelayed.Of(), 60, func(r *testShard, id jobid.ID) {
			r.fetch("q", 1)
			r.s.nack(r.now, r.s.index.Find(&id), &Refusal{Delay: 100}, &r.fx)
		}},
	} {
		r := newTestShard(t)
		var ids [2]jobid.ID
		for i := range ids {
			spec := r.spec("q", "b")
			spec.ID, spec.Retry = r.id("q", c.retry == 0), c.retry
			ids[i] = r.add(spec)
		}
		c.change(r, ids[0])
		p := r.s.BeginPurge(r.now, []byte("q"), c.classes)
		r.now += 10
		c.change(r, ids[1])
		require.Equal(t, 1, r.finishPurge(p), name)
		require.True(t, r.s.lives(&ids[1]), name)
	}
}

// The AOF says since when a job is queued. So a node that was down can still tell.
func TestLatePurgeAfterARestart(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	var ids [3]jobid.ID
	for i, delay := range []uint32{0, 1, 4} {
		spec := l.spec("q", "b")
		spec.Delay = delay
		ids[i] = l.add(spec)
	}
	l.pass(2)
	l.saveRecords()
	given := l.now
	l.now += 5000
	r, _ := l.restart(Trust{Complete: true})
	r.pass(1)
	require.Equal(t, 3, r.s.Len([]byte("q")))
	r.s.PurgeLater(r.now, 1, &wire.Purge{Queue: []byte("q"), Classes: uint8(ClassQueued.Of()), Until: given}, 0)
	require.Equal(t, 2, r.s.ContinuePurges(r.now, 100, &r.fx))
	require.True(t, r.s.lives(&ids[2]))
}

// By this node's clock, the command is given in a second. But it cannot be later than its message.
func TestPurgeFromAClockThatIsAhead(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.add(r.spec("q", "before"))
	after := r.add(r.spec("q", "after"))
	r.fetch("q", 1)
	r.s.PurgeLater(r.now, 1, &wire.Purge{Queue: []byte("q"), Classes: uint8(ClassActive.Of()), Until: r.now + 1000, Fresh: true}, 0)
	r.now += 10
	r.fetch("q", 1)
	require.Equal(t, 1, r.s.ContinuePurges(r.now, 100, &r.fx))
	require.True(t, r.s.lives(&after))
}
