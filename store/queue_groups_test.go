package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

var (
	fair    = Rules{Groups: GroupRules{Fair: true}}
	ordered = Rules{Groups: GroupRules{Fair: true, Ordered: true}}
)

func (r *testShard) groups() (list []GroupStat) {
	for from, more := "", true; more; {
		from, more = r.s.Groups(r.now, []byte("q"), from, 2, func(g GroupStat) { list = append(list, g) })
	}
	return list
}

func TestGroupsTakeTurns(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, fair)
	for i := range 100_000 {
		r.addTo("import", fmt.Sprint("i", i))
	}
	r.addTo("ann", "a0")
	urgent := r.groupSpec("ann", "a1")
	urgent.Attributes.Priority = 1
	r.add(urgent)
	r.addTo("", "x")
	require.Equal(t, []string{"i0", "a1", "x", "i1", "a0", "i2", "i3"}, r.fetch("q", 7))
	require.Equal(t, []GroupStat{{"", 1, 0, 1, NoObstacle}, {"ann", 2, 0, 2, NoObstacle}, {"import", 100_000, 99_996, 4, NoObstacle}}, r.groups())
}

// The ring has only the groups that may deliver, so no delivery looks at a blocked one.
func TestBlockedGroupsLeaveTheRing(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, ordered)
	for i := range 20_000 {
		r.addTo(fmt.Sprint(i/2), "x")
	}
	ids, g := r.takeAll(), r.s.names["q"].limiter
	require.Len(t, ids, 10_000)
	require.Nil(t, g.turn)
	require.Equal(t, ByGroups, r.obstacle())
	r.s.Ack(r.now, &ids[7777], &r.fx)
	require.Equal(t, "7777", g.turn.key)
	require.Same(t, g.turn, g.turn.after)
	r.check()
}

func TestOrderedGroup(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, ordered)
	a, b := r.addTo("ann", "a"), r.addTo("ann", "b")
	r.addTo("ann", "c")
	require.Equal(t, []string{"a"}, r.fetch("q", 9))
	r.nack(a, &Refusal{Delay: 5})
	require.Empty(t, r.fetch("q", 9), "a job that backs off blocks its group")
	require.Equal(t, []GroupStat{{"ann", 3, 2, 0, ByOrder}}, r.groups())
	r.pass(5)
	require.Equal(t, []string{"a"}, r.fetch("q", 9))
	r.pass(10)
	require.Equal(t, []string{"a"}, r.fetch("q", 9), "so does one whose lease has ended")
	r.s.Bury(r.now, &a, Blame{}, &r.fx)
	require.Equal(t, []string{"b"}, r.fetch("q", 9), "a dead one does not")
	r.s.KickJob(r.now, &a, &r.fx)
	require.Empty(t, r.fetch("q", 9), "one at a time")
	r.s.Ack(r.now, &b, &r.fx)
	require.Equal(t, []string{"a"}, r.fetch("q", 9))
}

func TestOrderedRefusals(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, ordered)
	for says, spoil := range map[string]func(*Spec){
		"PRIORITY": func(s *Spec) { s.Attributes.Priority = 1 },
		"DELAY":    func(s *Spec) { s.Delay = 1 },
		"RETRY":    func(s *Spec) { s.Retry = 0 },
	} {
		spec := r.groupSpec("ann", "x")
		spoil(spec)
		require.ErrorContains(t, errorOf(r.s.Add(r.now, spec, &r.fx)), says)
	}
	require.ErrorContains(t, r.s.CheckPriority(new(r.addTo("ann", "x"))), "PRIORITY")

	r.pushTo("l", Left, "a", "b")
	_, _, err := r.s.Push(r.now, []Spec{*r.element("l", "x", Right)}, false, &r.fx)
	require.ErrorIs(t, err, errPushInOrder)
	_, _, err = r.s.Insert(r.now, r.element("l", "x", Right), Gap{0, Right}, &r.fx)
	require.ErrorIs(t, err, errPushInOrder)
	require.ErrorIs(t, errorOf(r.s.Fetch(r.now, []byte("l"), Taking{Side: Left}, 1, &r.fx, nil)), errPopInOrder)
	require.Equal(t, []string{"b", "a"}, r.fromLeft("l"))

	for range 2 {
		r.s.Remove(r.now, []byte("l"), Left, 0, 1, &r.fx)
	}
	r.pushTo("l", Right, "c", "d")
	require.Equal(t, []string{"c"}, r.fetch("l", 9), "an empty list takes either direction")
}

func TestGroupRests(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, fair)
	a := r.addTo("ann", "a")
	require.Len(t, r.takeAll(), 1)
	r.addTo("ann", "b")
	r.addTo("bob", "c")
	r.nack(a, &Refusal{Delay: 5, Free: true, Group: true})
	require.Equal(t, []string{"c"}, r.fetch("q", 9))
	require.Equal(t, ByRest, r.groups()[0].Obstacle)
	r.pass(5)
	require.Equal(t, []string{"a", "b"}, r.fetch("q", 9))
	r.setRules(&Rules{Active: 9})
	require.ErrorContains(t, r.s.CheckRefusal(&a, &Refusal{Delay: 5, Group: true}), "FAIR")
}

func TestGroupRate(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Groups: GroupRules{Fair: true, Rate: Rate{1, 2}}})
	for _, body := range []string{"a1", "a2", "b1"} {
		r.addTo(body[:1], body)
	}
	require.Equal(t, []string{"a1", "b1"}, r.fetch("q", 9))
	require.Equal(t, ByRate, r.groups()[0].Obstacle)
	w := r.waitAt("q")
	r.pass(2)
	require.Empty(t, w.body)
	r.pass(0.01)
	require.Equal(t, "a2", w.body)

	r.addTo("a", "a3")
	r.setRules(&Rules{Groups: GroupRules{Fair: true, Rate: Rate{1, 5}, Active: 9}})
	r.pass(4.9)
	require.Empty(t, r.fetch("q", 9), "another rate counts from the last delivery")
	r.setRules(&fair)
	require.Equal(t, []string{"a3"}, r.fetch("q", 9))
}

// A job with UNIQUE is added only after a round trip. Later jobs of its ORDERED group do not overtake it.
func TestClaimKeepsItsPlace(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	n.setRules(&ordered)
	m.pass(5000)
	first := m.spec("q", "first", 1, 1, 60)
	first.Unique = []byte("key")
	added := n.addUnique(first)
	n.add(m.spec("q", "second", 1, 1, 60))
	require.Empty(t, n.fetch("q", 9))
	m.pass(100)
	require.Equal(t, first.ID, added())
	require.Equal(t, []string{"first"}, n.fetch("q", 9))
	require.Empty(t, n.s.limiters.places)
}

// Random commands and changes of the rules keep all counts right, and leave nothing behind.
func TestRandomCommandsAtALimiter(t *testing.T) {
	t.Parallel()
	all := []*Rules{
		nil, &fair, &ordered, {Active: 2}, {GroupMaxJobs: 1000, Rate: Rate{5, 1}}, {Breaker: Rate{2, 1}},
		{Groups: GroupRules{Fair: true, Active: 1, Rate: Rate{2, 1}}}, {Groups: GroupRules{Fair: true, Active: 3, Rate: Rate{1, 2}}},
	}
	r, ids := newTestShard(t), []jobid.ID{{1}}
	for range 6000 {
		id := ids[len(ids)-1-r.rnd.IntN(min(len(ids), 15))]
		switch n := r.rnd.IntN(100); {
		case n < 20:
			ids = append(ids, r.addTo([]string{"", "a", "b", "c"}[n%4], "x"))
		case n < 35:
			r.fetch("q", 1+n%3)
		case n < 40:
			r.waitAt("q")
		case n < 65:
			r.s.Ack(r.now, &id, &r.fx)
		case n < 75:
			r.s.Nack(r.now, &id, &Refusal{Delay: int64(n % 3), Free: n%2 == 0, Group: n%3 == 1}, &r.fx)
		case n < 88:
			[]func(){
				func() { r.s.Bury(r.now, &id, Blame{}, &r.fx) }, func() { r.s.KickJob(r.now, &id, &r.fx) }, func() { r.s.Dequeue(r.now, &id, &r.fx) },
				func() { r.s.Promote(&id, uint32(n), &r.fx) }, func() { _, _ = r.s.WorkingOn(r.now, &id, 0, &r.fx) },
			}[n%5]()
		case n < 90:
			r.s.SetRulebook(r.now, sameRules{all[r.rnd.IntN(len(all))]}, everyQueue)
		default:
			r.pass(r.rnd.Float64())
		}
		r.check()
	}
	for i := range ids {
		r.s.Ack(r.now, &ids[i], &r.fx)
	}
	r.pass(10)
	require.Zero(t, r.s.Usage().Jobs)
	require.Len(t, r.s.limiters.freeGroups, max(0, len(r.s.limiters.groups)-1)) // a large table is freed
}
