package storetest

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Nack gives a job back, and reports whether that had an effect.
func (r *Shard) Nack(id jobid.ID, how *protocol.Refusal) bool {
	ok := r.S.Nack(r.Now, &id, how, &r.Fx)
	r.Check()
	return ok
}

// Element describes an element for one end of a list.
func (r *Shard) Element(list, body string, side model.Side) *model.Spec {
	spec := r.Spec(list, body)
	spec.TTL = model.Forever
	spec.Side = side
	return spec
}

// PushTo pushes elements one by one.
func (r *Shard) PushTo(list string, side model.Side, bodies ...string) {
	for _, body := range bodies {
		_, _, err := r.S.Push(r.Now, []model.Spec{*r.Element(list, body, side)}, false, &r.Fx)
		require.NoError(r.T, err)
	}
	r.Check()
}

// InsertAt is LINSERT. It returns how many elements had to be shifted.
func (r *Shard) InsertAt(list string, g model.Gap, body string) (shifted int) {
	_, crowded, err := r.S.Insert(r.Now, r.Element(list, body, model.Right), g, &r.Fx)
	require.NoError(r.T, err)
	if !crowded {
		return 0
	}
	before := r.FromLeft(list)
	shifts := r.S.Queues.Spread([]byte(list), g)
	m := &model.Move{To: []byte(list), NewID: func(uint32, bool) jobid.ID { return r.ID(list, false) }}
	for i := range shifts {
		require.NoError(r.T, r.S.ShiftJob(r.Now, m, &shifts[i], &r.Fx))
		if len(shifts) < 20 {
			require.Equal(r.T, before, r.FromLeft(list), "the order holds after each shift")
		}
	}
	_, crowded, err = r.S.Insert(r.Now, r.Element(list, body, model.Right), g, &r.Fx)
	require.NoError(r.T, err)
	require.False(r.T, crowded)
	return len(shifts)
}

// FromLeft returns the bodies of a list from left to right.
func (r *Shard) FromLeft(list string) (bodies []string) {
	r.S.Queues.List([]byte(list), model.Left, 0, 1<<30, func(j *model.Job) bool {
		bodies = append(bodies, string(j.Body))
		return true
	})
	return bodies
}

// Tracked turns a job into one of a tube.
func Tracked(spec *model.Spec, delay uint32) *model.Spec {
	spec.Tracked = true
	spec.Side = model.Tail
	spec.TTL = model.Forever
	spec.Delay = delay
	return spec
}

// Purge deletes the jobs of some classes from a queue.
func (r *Shard) Purge(queue string, which model.Classes) (deleted int) {
	return r.FinishPurge(r.S.BeginPurge(r.Now, []byte(queue), which))
}

// FinishPurge runs a purge to its end, in small steps.
func (r *Shard) FinishPurge(p *protocol.Purging) (deleted int) {
	for !r.S.PurgeStep(r.Now, p, 7, &r.Fx) {
	}
	r.Check()
	return p.Deleted
}

// TakeUpTo fetches at most n jobs of the queue "q", and returns their ids.
func (r *Shard) TakeUpTo(n int) (ids []jobid.ID) {
	_, _ = r.S.Fetch(r.Now, []byte("q"), model.FetchOptions{}, n, &r.Fx, func(j *model.Job) bool {
		ids = append(ids, j.ID)
		return true
	})
	return ids
}

// ListName is the name of the queue that most tests use.
var ListName = []byte("q")

// SpecWithPriority describes a job with a priority.
func (r *Shard) SpecWithPriority(queue, body string, priority uint32) *model.Spec {
	spec := r.Spec(queue, body)
	if priority != wire.DefaultPriority {
		spec.Attributes = &wire.Attributes{Priority: priority}
	}
	return spec
}

// ShardWithAllStates returns a shard with jobs in all states, and their ids.
func ShardWithAllStates(t testing.TB) (*Shard, []jobid.ID) {
	index := &nodeset.List{{0x10}, {0x35, 19: 1}, {0x5a, 19: 2}, {0x7f, 19: 3}}
	r := &Shard{T: t, S: NewBareShard(T0, model.Limits{Nodes: index, Seed: 5}), Now: T0, Rnd: rand.New(rand.NewPCG(1, 1))}
	r.S.SetView(&model.View{Known: nodeset.Of(1, 2, 3), Reachable: nodeset.Of(1, 2, 3), Ready: nodeset.Of(1, 2, 3)})
	r.S.Table.Attach(1, 1)
	var ids []jobid.ID
	add := func(retry uint32, repl, sync uint16, external bool, delay uint32) jobid.ID {
		spec := r.Spec("q", "body")
		spec.Retry = retry
		spec.Repl = repl
		spec.Sync = sync
		spec.External = external
		spec.Delay = delay
		spec.ID = r.ID("q", retry == 0)
		if repl > 1 || external {
			spec.Adder = Adder{spec.ID}
		}
		require.NoError(t, ErrorOf(r.S.Add(r.Now, spec, &r.Fx)))
		ids = append(ids, spec.ID)
		return spec.ID
	}
	say := func(from nodeset.Node, m wire.Message) { _ = r.S.Receive(r.Now, from, wire.Wrap(m), &r.Fx) }
	add(300, 1, 1, false, 0)
	add(300, 1, 1, false, 0)
	r.Fetch("q", 2) // leased, without other holders
	shared := add(300, 2, 2, false, 0)
	say(1, &wire.GotJob{ID: shared})
	say(2, &wire.GotJob{ID: shared})
	r.Fetch("q", 1) // leased
	add(0, 1, 1, false, 0)
	r.Fetch("q", 1)          // delivered, at most once
	add(300, 3, 3, false, 0) // its producer waits for copies
	add(0, 1, 1, true, 0)
	add(300, 2, 2, true, 9)
	add(0, 1, 1, false, 50)
	add(300, 3, 1, false, 50)
	acked := add(300, 2, 1, false, 0)
	r.S.Ack(r.Now, &acked, &r.Fx)
	add(0, 1, 1, false, 0)
	say(1, &wire.NeedJobs{Queue: []byte("q"), Count: 1}) // given away, at most once
	add(300, 1, 1, false, 0)
	say(2, &wire.NeedJobs{Queue: []byte("q"), Count: 1}) // given away
	for _, retry := range []uint32{0, 300} {
		job := wire.Job{Queue: "q", Body: []byte("x"), Repl: 2, Retry: retry, Created: 1, TTLLeft: 1e6}
		held := r.ID("q", retry == 0)
		given := r.ID("q", retry == 0)
		say(3, &wire.ReplJob{ID: held, Holders: nodeset.Of(0, 3), Job: job})
		say(3, &wire.YourJob{ID: given, Holders: nodeset.Of(0, 3), Job: job, Handover: 1})
		ids = append(ids, held, given)
	}
	orphan := r.ID("q", false)
	r.S.Ack(r.Now, &orphan, &r.Fx)
	ids = append(ids, orphan, r.ID("q", false), r.ID("q", true))
	for _, job := range [...]struct {
		retry      uint32
		repl, sync uint16
	}{{300, 1, 1}, {300, 3, 1}, {0, 1, 1}} {
		dead := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.S.Bury(r.Now, &dead, protocol.Blame{Reason: []byte("why")}, &r.Fx))
		revived := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.S.Bury(r.Now, &revived, protocol.Blame{}, &r.Fx))
		require.True(t, r.S.KickJob(r.Now, &revived, &r.Fx))
		held := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.S.Promote(&held, 5, &r.Fx))
		if job.retry > 0 {
			require.Equal(t, []string{"body"}, r.Fetch("q", 1))
			require.True(t, r.S.Nack(r.Now, &held, &protocol.Refusal{Delay: 900}, &r.Fx))
		}
	}
	add(300, 1, 1, false, 0)
	add(0, 1, 1, false, 0)
	add(300, 3, 1, false, 0)
	r.S.Table.SetKey(&shared, unique.Name{Queue: "q", Text: "key"}, T0, 0, &r.Fx)
	claim := r.Spec("q", "x")
	claim.Unique = []byte("other")
	require.NoError(t, ErrorOf(r.S.Add(r.Now, claim, &r.Fx)))
	ids = append(ids, claim.ID)
	r.Check()
	return r, ids
}

// BusyLinks are the Links of a node whose links are all alike.
type BusyLinks struct {
	RoomBytes int
	LagMs     unit.Millis
	Heard     bool                     // the peers send other messages all the time
	Line      map[jobid.ID]nodeset.Set // the links for which each job has lined up
}

func (l *BusyLinks) IsClear(nodeset.Node) bool { return l.RoomBytes > 0 }

func (l *BusyLinks) LineUp(node nodeset.Node, id jobid.ID) {
	if l.Line == nil {
		l.Line = map[jobid.ID]nodeset.Set{}
	}
	l.Line[id] = l.Line[id].With(node)
}

func (l *BusyLinks) Silence(nodeset.Node) unit.Millis {
	if l.Heard {
		return 0
	}
	return model.MaxTime
}

func (l *BusyLinks) Room(nodeset.Node) int { return l.RoomBytes }

func (l *BusyLinks) Lag(nodeset.Node) (unit.Millis, bool) { return l.LagMs, true }
