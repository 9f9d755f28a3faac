package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

func (r *testShard) purge(queue string, which Classes) (deleted int) {
	return r.finishPurge(r.s.BeginPurge(r.now, []byte(queue), which))
}

func (r *testShard) finishPurge(p *Purging) (deleted int) {
	for !r.s.PurgeStep(r.now, p, 7, &r.fx) {
	}
	r.check()
	return p.Deleted
}

func TestPurge(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	fill := func() {
		for i := range 30 {
			spec := r.specWithPriority("q", fmt.Sprint(i), uint32(wire.DefaultPriority+i%5-2))
			spec.Delay = uint32(i % 2 * 100)
			id := r.add(spec)
			if i%6 == 0 {
				require.True(t, r.s.Bury(r.now, &id, Blame{}, &r.fx))
			}
		}
		r.fetch("q", 4)
	}
	other := r.add(r.spec("other", "x"))
	fill()
	require.Equal(t, 5, r.purge("q", ClassDead.Of()))
	require.Equal(t, 6, r.purge("q", ClassQueued.Of()))
	require.Equal(t, 15, r.purge("q", ClassDelayed.Of()))
	require.Equal(t, 4, r.purge("q", ClassActive.Of()))
	require.Equal(t, 1, r.s.Jobs())
	fill()
	require.Equal(t, 30, r.purge("q", Purgeable))
	require.Zero(t, r.purge("nosuch", Purgeable))
	require.Equal(t, Queued, r.get(other).State)
	fill()
	r.now += 10
	late := r.add(r.spec("q", "late"))
	require.Equal(t, 30, r.finishPurge(&Purging{Queue: "q", Classes: Purgeable, CreatedUntil: (r.now-10)*1e6 + 999_999}))
	require.Equal(t, Queued, r.get(late).State)
	st, _ := r.s.Stat(r.now, []byte("q"), false)
	require.EqualValues(t, 90, st.Counts.Events[EventPurged])
}

// A job that is pushed in front of older ones is newer than they are, although it comes first.
func TestPurgeSparesNewJobsInFront(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	push := func(body string, side Side) jobid.ID {
		spec := r.spec("q", body)
		spec.Side, spec.TTL = side, Forever
		return r.add(spec)
	}
	for i := range 3 {
		push(fmt.Sprint(i), Right)
	}
	purged := r.now
	r.now += 10
	urgent := push("urgent", Left)
	require.Less(t, r.get(urgent).Created, purged*1e6+999_999)
	require.Equal(t, 3, r.finishPurge(&Purging{Queue: "q", Classes: Purgeable, CreatedUntil: purged*1e6 + 999_999}))
	require.Equal(t, Queued, r.get(urgent).State)
}

// finishUnique adds a job whose key stays taken for an hour, and acknowledges it.
func (r *testShard) finishUnique(queue, key string) {
	sp := r.spec(queue, "b")
	sp.Unique, sp.For = []byte(key), 3600
	id := r.add(sp)
	require.True(r.t, r.s.Ack(r.now, &id, &r.fx))
}

// A purge frees the keys of finished jobs of its queue, a few at a time and also in the AOF. It spares those of later
// jobs, also after a restart.
func TestPurgeFreesKeptKeys(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	l.s.SetView(&View{})
	for i := range 20 {
		l.finishUnique("q", fmt.Sprint(i))
	}
	l.finishUnique("p", "before")
	l.finishUnique("qq", "after")
	purged := l.now
	l.now += 10
	l.finishUnique("q", "later")
	l.saveRecords()
	l.testShard, _ = l.restart(Trust{Complete: true})

	p := &Purging{Queue: "q", Classes: Purgeable, CreatedUntil: purged * 1e6}
	require.True(t, l.s.PurgeStep(l.now, p, 7, &l.fx))
	require.Zero(t, p.Freed, "only jobs are purged")
	p = &Purging{Queue: "q", Classes: Purgeable | PurgeKeys, CreatedUntil: purged * 1e6}
	for done := false; !done; {
		done = l.s.PurgeStep(l.now, p, 7, &l.fx)
		require.LessOrEqual(t, l.saveRecords(), 7)
	}
	fresh, _ := l.restart(Trust{Complete: true})
	l.requireSame(fresh)
	var left []string
	for _, name := range fresh.s.keys.All {
		left = append(left, name.Text)
	}
	require.ElementsMatch(t, []string{"before", "after", "later"}, left)
}

// A holder whose copy came after its own purge hears only SETACK. It must not keep the job as a finished one.
func TestPurgedJobIsKeptByNoHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	owner, sp := m.nodes[0], m.spec("q", "body", 2, 2, 60)
	sp.Attributes = &wire.Attributes{Keep: 100}
	id, _ := owner.add(sp)
	m.pass(10)
	owner.apply(func(s *Shard) {
		require.True(t, s.PurgeStep(m.now, s.BeginPurge(m.now, []byte("q"), Purgeable|PurgeKeys), 100, &owner.fx))
	})
	m.pass(10)
	require.Equal(t, []string{"", ""}, m.states(id))
	for _, n := range m.nodes {
		require.Nil(t, n.s.finished.Find(&id))
	}
}
