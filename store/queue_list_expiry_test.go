package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

var listName = []byte("q")

func TestListExpires(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.pushTo("q", Right, "a", "b", "c", "d", "e")
	r.s.SetExpiry(r.now, listName, r.now+2000, &r.fx)
	next, _ := r.s.Next()
	require.Equal(t, r.now+2000, next)
	r.pass(1.999)
	r.pushTo("q", Left, "f")
	require.Equal(t, 6, r.s.Len(listName))
	r.pass(0.001)
	require.Zero(t, r.s.Jobs())
	require.Zero(t, r.s.NextExpiry())
}

// The time belongs to one life of a list, in memory and in the AOF.
func TestExpiryEndsWithTheList(t *testing.T) {
	t.Parallel()
	for _, acknowledged := range []bool{true, false} {
		l := newLoggedShard(t, 1)
		l.pushTo("q", Right, "a")
		l.s.SetExpiry(l.now, listName, l.now+5000, &l.fx)
		l.saveRecords()
		l.rewrite()
		fresh, _ := l.restart(Trust{Complete: true})
		require.Equal(t, l.now+5000, fresh.s.ExpiresAt(listName))

		var id jobid.ID
		_, _ = l.s.Fetch(l.now, listName, Taking{Side: Left}, 1, &l.fx, func(j *Job) bool {
			id = j.ID
			return true
		})
		if acknowledged {
			l.s.Ack(l.now, &id, &l.fx)
		}
		l.pushTo("q", Right, "b")
		l.saveRecords()
		fresh, _ = l.restart(Trust{Complete: true})
		for _, r := range []*testShard{l.testShard, fresh} {
			r.pass(10)
			require.Equal(t, []string{"b"}, r.fromLeft("q"))
		}
	}
}

// A node that was away knows the time of an earlier life of the list, or one that has passed meanwhile.
func TestOldExpiryDeletesNoLaterElement(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.pushTo("q", Right, "early")
	var early jobid.ID
	r.s.List(listName, Left, 0, 1, func(j *Job) bool {
		early = j.ID
		return true
	})
	r.pass(10)
	r.pushTo("q", Right, "late")
	m := &wire.List{Queue: listName, Expires: t0 + 5000, Sent: uint32(r.now), Stamp: t0 + 1, Element: r.id("q", false)}
	r.s.onList(r.now, 1, m, &r.fx)
	require.Zero(t, r.s.ExpiresAt(listName), "the lists have no job in common")
	m.Element = early
	r.s.onList(r.now, 1, m, &r.fx)
	r.pass(0)
	require.Equal(t, []string{"late"}, r.fromLeft("q"))
	require.Zero(t, r.s.ExpiresAt(listName))
}

// The time of a list comes while the leader gathers, and has a copy of an element that it has not queued yet.
func TestExpiryWhileTheLeaderGathers(t *testing.T) {
	t.Parallel()
	for _, claims := range []bool{true, false} {
		m := newMesh(t, 2)
		m.lead(0)
		former, next := m.nodes[0], m.nodes[1]
		sp := m.spec("q", "element", 2, 2, 300)
		sp.TTL = Forever
		id, _ := former.add(sp)
		m.pass(10)
		former.apply(func(s *Shard) { s.SetExpiry(m.now, listName, m.now+100, &former.fx) })
		m.pass(10)
		m.lead(1)
		done, gathering := next.s.view, *next.s.view
		gathering.Gathering = true
		next.s.SetView(&gathering)
		m.pass(200)
		require.Zero(t, next.s.NextExpiry(), "the timers have nothing to do meanwhile")
		if claims {
			next.apply(func(s *Shard) { s.Claim(m.now, 0, 100, &next.fx) })
			require.Equal(t, 1, next.s.Len(listName))
			m.pass(10)
			require.False(t, next.s.lives(&id))
			continue
		}
		next.s.SetView(done)
		m.pass(10)
		require.Zero(t, next.s.lookup(listName).list.expiresAt(), "the time ends with the gathering")
	}
}

func TestExpiryFromAnotherClock(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.pushTo("q", Right, "a")
	for i, ahead := range []int64{3, 60_000, -60_000} {
		r.s.onList(r.now, 1, &wire.List{Queue: listName, Expires: t0 + ahead + 5000, Sent: uint32(t0 + ahead), Stamp: t0 + int64(i)}, &r.fx)
		require.InDelta(t, t0+5000, r.s.ExpiresAt(listName), 3)
	}
}

func TestVersionOfAList(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	missing := r.s.Version(listName)
	r.pushTo("other", Right, "a")
	r.fetch("q", 1)
	require.False(t, r.s.ChangedSince(listName, missing))
	r.pushTo("q", Right, "a")
	one := r.s.Version(listName)
	require.NotEqual(t, missing.Digest, one.Digest)
	r.pushTo("q", Right, "b")
	r.s.Remove(r.now, listName, Right, 0, 1, &r.fx)
	require.True(t, r.s.ChangedSince(listName, one))
	require.Equal(t, one.Digest, r.s.Version(listName).Digest)
	r.s.Remove(r.now, listName, Right, 0, 1, &r.fx)
	r.s.Sweep(r.now+1, 0, 10, &r.fx)
	require.False(t, r.s.HasQueue(listName))
	require.True(t, r.s.ChangedSince(listName, missing), "also when its queue is gone")
}
