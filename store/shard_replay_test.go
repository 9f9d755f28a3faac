package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// loggedShard is a testShard with an AOF, whose segments are in memory.
type loggedShard struct {
	*testShard
	oldest   uint32     // the number of the first segment
	segments [][][]byte // the records of each segment
}

func newLoggedShard(t testing.TB, seed uint64) *loggedShard {
	l := &loggedShard{testShard: newTestShard(t), oldest: 3}
	l.rnd = rand.New(rand.NewPCG(seed, 5))
	l.s.limits.Nodes = &nodeset.List{{1}, {2}, {3}}
	l.s.SetView(peers)
	l.rotate()
	return l
}

// peers is a view of two other nodes.
var peers = &View{Known: nodeset.Of(1, 2), Reachable: nodeset.Of(1, 2), Linked: nodeset.Of(1, 2)}

func (l *loggedShard) newest() uint32 { return l.oldest + uint32(len(l.segments)) - 1 }

func (l *loggedShard) rotate() {
	l.segments = append(l.segments, nil)
	l.s.Attach(1, l.newest())
}

// saveRecords moves the records of the last changes into the newest segment.
func (l *loggedShard) saveRecords() (records int) {
	start := 0
	last := len(l.segments) - 1
	for _, end := range l.fx.Journal.Ends {
		l.segments[last] = append(l.segments[last], append([]byte(nil), l.fx.Journal.Buf[start:end]...))
		start = end
	}
	records = len(l.fx.Journal.Ends)
	l.fx.Journal.Reset()
	return records
}

// liveBytes returns the number of live bytes in each segment.
func (l *loggedShard) liveBytes() map[uint32]int64 {
	m := map[uint32]int64{}
	l.s.Live(func(segment uint32, bytes int64) { m[segment] = bytes })
	return m
}

// liveBytesWithoutLists is liveBytes without the notes about lists: a restart may forget some, and remember old ones.
func (l *loggedShard) liveBytesWithoutLists() map[uint32]int64 {
	m := l.liveBytes()
	for _, q := range l.s.queues {
		if q != nil && l.s.inAOF(q.list.recordedIn) {
			if m[q.list.recordedIn] -= int64(record.ListFixed + len(q.name)); m[q.list.recordedIn] == 0 {
				delete(m, q.list.recordedIn)
			}
		}
	}
	return m
}

// reclaim removes the oldest segments as long as they have no live bytes.
func (l *loggedShard) reclaim() {
	for live := l.liveBytes(); len(l.segments) > 1 && live[l.oldest] == 0; l.oldest++ {
		l.segments = l.segments[1:]
	}
}

// rewrite writes all live records into a new segment, and removes the others.
func (l *loggedShard) rewrite() {
	l.rotate()
	maxBytes := 64
	for pos := int64(0); pos >= 0; {
		next, need := l.s.Rewrite(pos, 1+l.rnd.IntN(50), l.newest(), maxBytes, &l.fx)
		require.LessOrEqual(l.t, len(l.fx.Journal.Buf), maxBytes)
		l.saveRecords()
		if need > 0 {
			require.Greater(l.t, need, maxBytes)
			maxBytes = need
		}
		pos = next
	}
	l.reclaim()
	require.Len(l.t, l.segments, 1)
}

// thin thins the segments in a range of positions, and returns how many records they still have.
func (l *loggedShard) thin(from, to int) (records int) {
	var thinning record.Thinning
	for i := from; i <= to; i++ {
		l.segments[i] = slices.DeleteFunc(l.segments[i], func(rec []byte) bool { return !thinning.Keeps(rec, l.s.Knows) })
		records += len(l.segments[i])
	}
	return records
}

// restart returns a new shard that has read the segments.
func (l *loggedShard) restart(trust Trust) (*testShard, Settled) {
	fresh := &testShard{t: l.t, s: NewShard(l.now, Limits{Nodes: l.s.limits.Nodes}), now: l.now, rnd: l.rnd}
	fresh.s.SetView(peers)
	for i, segment := range l.segments {
		for _, rec := range segment {
			require.NoError(l.t, fresh.s.Replay(rec, l.oldest+uint32(i)))
		}
	}
	fresh.s.Attach(1, l.newest())
	var sum Settled
	for pos := int64(0); pos >= 0; {
		pos = fresh.s.Settle(l.now, pos, 7, trust, &fresh.fx, &sum)
	}
	fresh.check()
	return fresh, sum
}

// requireSame compares what users can see of two shards.
func (l *loggedShard) requireSame(fresh *testShard) {
	l.t.Helper()
	l.s.dropOldKeys(l.now)
	require.Equal(l.t, fresh.s.keys.Len(), l.s.keys.Len())
	for id, want := range l.s.keys.All {
		got := fresh.s.keys.Of(id)
		require.Equal(l.t, []any{want.Name, want.Added, want.Until, want.Over}, []any{got.Name, got.Added, got.Until, got.Over})
	}
	require.Equal(l.t, l.s.FinishedJobs(), fresh.s.FinishedJobs())
	for _, f := range l.s.finished.Places() {
		if f != nil {
			got, _ := fresh.s.Show(&f.ID)
			require.Equal(l.t, l.s.finishedView(f), got)
		}
	}
	require.Len(l.t, fresh.s.tokens, len(l.s.tokens))
	for id, want := range l.s.tokens {
		require.Equal(l.t, want.value, fresh.s.tokens[id].value)
	}
	require.Equal(l.t, l.s.slots.live, fresh.s.slots.live)
	require.Equal(l.t, l.liveBytesWithoutLists(), (&loggedShard{testShard: fresh}).liveBytesWithoutLists())
	for h := uint32(1); h < l.s.slots.limit(); h++ {
		if !l.s.slots.has(h) {
			continue
		}
		want := *l.s.jobView(h)
		got := fresh.get(want.ID)
		want.DeliverySeq, got.DeliverySeq, got.Key = 0, 0, ""
		if want.State == Queued || want.Holders.Len() > 1 && want.NextQueue < l.now+rejoinTime && want.Retry > 0 {
			want.NextQueue, got.NextQueue = 0, 0
		}
		require.Equal(l.t, want, got)
		a, b := l.s.slots.get(h), fresh.s.slots.get(fresh.s.index.Find(&want.ID))
		require.Equal(l.t, a.flags&flagDelivered, b.flags&flagDelivered)
		if want.Holders.Len() == 1 {
			require.Equal(l.t, a.state, b.state)
		}
	}
	for _, q := range l.s.queues {
		if q != nil {
			require.Equal(l.t, q.pause, fresh.s.PauseState([]byte(q.name)), q.name)
			require.Equal(l.t, l.s.Len([]byte(q.name)), fresh.s.Len([]byte(q.name)))
			if l.s.inAOF(q.list.recordedIn) {
				require.Equal(l.t, listOf(l.s, q.name), listOf(fresh.s, q.name))
			}
		}
	}
}

// How many kinds of steps there are. The first jobSteps change only jobs and queues, the others also change segments.
const jobSteps, allSteps = 19, 20

// step makes a random change. known has the ids of all jobs so far.
func (l *loggedShard) step(kinds int, known *[]jobid.ID) {
	l.fx.Outbox.Reset() // Tick does nothing while it is full
	name := []byte(fmt.Sprint("q", l.rnd.IntN(4)))
	var id jobid.ID
	if len(*known) > 0 {
		id = (*known)[l.rnd.IntN(len(*known))]
	}
	switch l.rnd.IntN(kinds) {
	case 0, 1, 2, 3:
		spec := l.spec(string(name), fmt.Sprintf("%0*d", l.rnd.IntN(90), 7))
		spec.Retry, spec.Repl = uint32(l.rnd.IntN(3)*20), uint16(1+l.rnd.IntN(2))
		spec.Delay, spec.TTL = uint32(l.rnd.IntN(2)*l.rnd.IntN(50)), uint32(100+l.rnd.IntN(1000))
		spec.ID = l.id(string(name), spec.Retry == 0)
		if l.rnd.IntN(3) == 0 {
			spec.Unique, spec.For = fmt.Append(nil, l.rnd.IntN(9)), uint32(l.rnd.IntN(2)*l.rnd.IntN(50))
			l.s.SetView(&View{Known: peers.Known}) // nobody can be asked about the key
			defer l.s.SetView(peers)
		}
		if l.rnd.IntN(2) == 0 {
			spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Keep: uint32(1 + l.rnd.IntN(500))}
		}
		if _, err := l.s.Add(l.now, spec, &l.fx); err == nil {
			*known = append(*known, spec.ID)
		}
	case 4, 5:
		lease, turn, last := int64(0), uint8(0), jobid.ID{}
		_, err := l.s.Fetch(l.now, name, Taking{Token: l.rnd.IntN(3) == 0}, 1+l.rnd.IntN(4), &l.fx, func(j *Job) bool {
			lease, turn, last = j.NextQueue, j.DeliverySeq, j.ID
			return true
		})
		require.NoError(l.t, err)
		if l.rnd.IntN(3) == 0 {
			l.s.Return(l.now, &last, lease, turn, &l.fx)
		}
	case 6:
		switch l.rnd.IntN(4) {
		case 0:
			l.s.Ack(l.now, &id, &l.fx)
		case 1:
			l.s.Bury(l.now, &id, Blame{Reason: fmt.Append(nil, l.rnd.IntN(99))}, &l.fx)
		case 2:
			_, _ = l.s.AckFailed(l.now, &id, 0, Blame{Reason: []byte("why")}, &l.fx)
		default:
			_, _ = l.s.AckWithResult(l.now, &id, 0, make([]byte, l.rnd.IntN(3)), &l.fx)
		}
	case 7:
		l.s.Nack(l.now, &id, &Refusal{Delay: -1, Yield: l.rnd.IntN(3) == 0}, &l.fx)
	case 8:
		l.s.Enqueue(l.now, &id, &l.fx)
	case 9:
		l.s.Dequeue(l.now, &id, &l.fx)
	case 10:
		_, _ = l.s.WorkingOn(l.now, &id, 0, &l.fx)
	case 11:
		require.NoError(l.t, l.s.SetPause(l.now, name, Pause(l.rnd.IntN(4)), false, &l.fx))
	case 12:
		l.now += l.rnd.Int64N(10_000)
		for l.s.Tick(l.now, 5, &l.fx) {
		}
	case 13:
		l.s.Evict(l.now, l.rnd.IntN(2), &l.fx)
		l.s.EvictFinished(maxTime, 1, l.rnd.IntN(4)/3, &l.fx)
	case 14:
		l.s.Delete(l.now, &id, &l.fx)
	case 15, 16:
		specs := make([]Spec, 1+l.rnd.IntN(3))
		for i := range specs {
			specs[i] = *l.spec(string(name), fmt.Sprint(l.rnd.IntN(5)))
			specs[i].Side = Side(1 + l.rnd.IntN(2))
			specs[i].Side, specs[i].Repl = specs[0].Side, uint16(1+l.rnd.IntN(2))
		}
		if _, _, err := l.s.Push(l.now, specs, l.rnd.IntN(4) == 0, &l.fx); err == nil {
			*known = append(*known, specs[0].ID)
		}
	case 17:
		l.move(name)
	case 18:
		side, at, pushed := Side(1+l.rnd.IntN(2)), l.rnd.IntN(3), false
		l.s.List(name, side, at, 1, func(j *Job) bool { pushed = len(j.Body) == 1; return true })
		if pushed {
			l.s.Remove(l.now, name, side, at, 1, &l.fx)
		}
	case 19:
		switch l.rnd.IntN(20) {
		case 0:
			l.s.Flush(l.now, 0, 65535, &l.fx)
			*known = nil
		case 1:
			l.rewrite()
		case 2, 3, 4:
			l.rotate()
			l.reclaim()
		case 5, 6:
			from := l.rnd.IntN(len(l.segments))
			l.thin(from, from+l.rnd.IntN(len(l.segments)-from))
		}
	}
	l.saveRecords()
}

// move moves a job from a list to another one.
func (l *loggedShard) move(from []byte) {
	m := &Move{From: from, Side: Side(1 + l.rnd.IntN(2)), To: fmt.Append(nil, "q", l.rnd.IntN(4)), ToSide: Side(1 + l.rnd.IntN(2))}
	m.NewID = func(_ uint32, once bool) jobid.ID { return l.id(string(m.To), once) }
	_, _ = MoveJob(l.now, l.s, l.s, m, func(*Job) {}, &l.fx)
}

// listOf returns the elements of a list from left to right, if it has several.
func listOf(s *Shard, name string) (bodies []string) {
	s.List([]byte(name), Left, 0, 1e6, func(j *Job) bool {
		bodies = append(bodies, string(j.Body))
		return true
	})
	if len(bodies) < 2 {
		return nil
	}
	return bodies
}

// Jobs and queues change at random, and so do the segments of the AOF. After each restart everything is as before.
func TestLogRestoresEverything(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			l := newLoggedShard(t, seed)
			var known []jobid.ID
			for step := range 3000 {
				l.step(allSteps, &known)
				if step%53 == 0 {
					l.testShard.check()
					for l.s.Tick(l.now, 100, &l.fx) {
					}
					l.saveRecords()
					fresh, sum := l.restart(Trust{Complete: true, QueueAll: true})
					require.Zero(t, sum.Doubtful)
					l.requireSame(fresh)
				}
			}
			l.s.Flush(l.now, 0, 65535, &l.fx)
			require.Equal(t, 1, l.saveRecords())
			require.Empty(t, l.liveBytes())
			fresh, _ := l.restart(Trust{})
			require.Zero(t, fresh.s.Jobs())
		})
	}
}

// Jobs that have come and gone leave no record. The end of a job from an earlier segment stays, with or without other holders.
func TestThinningKeepsEndsOfEarlierJobs(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	add := func(holders nodeset.Set) jobid.ID {
		spec := l.spec("q", "x")
		_, err := l.s.Add(l.now, spec, &l.fx)
		require.NoError(t, err)
		if !holders.Empty() {
			require.NoError(t, l.s.Receive(l.now, 1, wire.Wrap(&wire.Holders{ID: spec.ID, Holders: holders}), &l.fx))
		}
		return spec.ID
	}
	finish := func(ids ...jobid.ID) {
		for _, id := range ids {
			require.True(t, l.s.Ack(l.now, &id, &l.fx))
			require.NoError(t, l.s.Receive(l.now, 1, wire.Wrap(&wire.GotAck{ID: id, Known: true}), &l.fx))
		}
	}
	next := func() {
		l.saveRecords()
		l.rotate()
	}
	earlier := []jobid.ID{add(nodeset.Set{}), add(nodeset.Of(1))}
	add(nodeset.Set{})
	next()
	passing := []jobid.ID{add(nodeset.Set{}), add(nodeset.Of(1))}
	next()
	finish(append(earlier, passing...)...)
	next()
	require.Equal(t, 3, l.thin(1, 2), "two dels, and the put of the acknowledged job")
	fresh, _ := l.restart(Trust{Complete: true})
	require.Equal(t, 1, fresh.s.Jobs())
}

// A rewrite skips the jobs whose records are in later segments.
func TestRewriteSkipsNewerJobs(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	const slabs = 20
	for range slabs {
		for range slabSlots {
			_, err := l.s.Add(l.now, l.spec("q", "x"), &l.fx)
			require.NoError(t, err)
		}
		l.rotate()
	}
	l.saveRecords()
	for i := range uint32(3) {
		steps := 0
		for pos := int64(0); pos >= 0; steps++ {
			pos, _ = l.s.Rewrite(pos, slabSlots, l.oldest+i+1, 1<<30, &l.fx)
		}
		require.Equal(t, slabSlots, l.saveRecords())
		if i > 0 { // the first one looks at all slabs
			require.Less(t, steps, slabs/2)
		}
	}
}

// Rewrite writes a new AOF while jobs change. In the end the AOF has the jobs as they are then.
func TestRewriteWhileJobsChange(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		l := newLoggedShard(t, seed)
		l.s.Detach()
		var known []jobid.ID
		work := func(n int) {
			for range n {
				l.step(jobSteps, &known)
			}
		}
		work(300)
		require.Empty(t, l.segments[0], "the log is off")
		l.oldest, l.segments = 100, [][][]byte{nil}
		l.s.Attach(100, 100)
		below := uint32(100)
		for pos := int64(0); pos >= 0; {
			pos, _ = l.s.Rewrite(pos, 3, below, 1<<20, &l.fx)
			l.saveRecords()
			work(l.rnd.IntN(3))
		}
		for l.s.Tick(l.now, 100, &l.fx) {
		}
		l.saveRecords()
		fresh, _ := l.restart(Trust{Complete: true, QueueAll: true})
		l.requireSame(fresh)
	}
}

// If an AOF is incomplete, its at-most-once jobs may have been delivered. So they are not delivered again.
func TestDoubtfulJobs(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	once, delayed, again := l.spec("q", "once"), l.spec("q", "delayed"), l.spec("q", "again")
	once.Retry, delayed.Retry, delayed.Delay = 0, 0, 50
	for _, spec := range []*Spec{once, delayed, again} {
		l.add(spec)
		l.saveRecords()
	}
	fresh, sum := l.restart(Trust{})
	require.Equal(t, Settled{Jobs: 3, Queued: 1, Doubtful: 2}, sum)
	require.Len(t, fresh.fx.Journal.Ends, 2, "the next restart must know that they may have been delivered")
	require.Equal(t, []string{"again"}, fresh.fetch("q", 9))
	fresh.pass(60)
	require.Empty(t, fresh.fetch("q", 9))
	require.Equal(t, 2, fresh.s.Evict(fresh.now, 9, &fresh.fx))

	fresh, sum = l.restart(Trust{Complete: true})
	require.Equal(t, Settled{Jobs: 3, Queued: 2}, sum)
	require.Equal(t, []string{"once", "again"}, fresh.fetch("q", 9))
	fresh.pass(60)
	require.Equal(t, []string{"delayed"}, fresh.fetch("q", 9))
}

// If other nodes hold a job too, it is not queued at once after a restart. It waits for the end of its RETRY, which
// began when it was queued.
func TestReplicatedJobWaitsAfterRestart(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	spec := l.spec("q", "shared")
	spec.Repl, spec.Retry = 2, 30
	l.add(spec)
	l.saveRecords()
	l.now += 20_000
	fresh, _ := l.restart(Trust{Complete: true})
	require.Empty(t, fresh.fetch("q", 1))
	fresh.pass(9)
	require.Empty(t, fresh.fetch("q", 1))
	fresh.pass(0.6)
	fresh.s.Audit(fresh.now, 1, &fresh.fx)
	fresh.pass(0.3) // the other holder is asked, and does not answer
	fresh.pass(0.3)
	require.Equal(t, []string{"shared"}, fresh.fetch("q", 1))

	require.True(t, l.s.Ack(l.now, &spec.ID, &l.fx))
	require.False(t, l.s.Ack(l.now, &spec.ID, &l.fx))
	require.Equal(t, Acked, l.get(spec.ID).State)
	l.saveRecords()
	l.rewrite()
	fresh, _ = l.restart(Trust{})
	require.Equal(t, Acked, fresh.get(spec.ID).State)
	fresh.pass(100)
	require.Empty(t, fresh.fetch("q", 1))
	_, err := fresh.s.WorkingOn(fresh.now, &spec.ID, 0, &fresh.fx)
	require.ErrorIs(t, err, ErrNoJob)
	fresh.pass(86400)
	require.Zero(t, fresh.s.Jobs(), "its TTL is over")
}

func TestReplayRefuses(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	l.add(l.spec("q", "body"))
	l.fetch("q", 1)
	require.NoError(t, l.s.SetPause(l.now, []byte("q"), PauseIn, false, &l.fx))
	l.s.Flush(l.now, 3, 9, &l.fx)
	require.Equal(t, 4, l.saveRecords())
	for _, rec := range l.segments[0] {
		fresh := NewShard(t0, Limits{Nodes: &nodeset.List{{1}}})
		require.NoError(t, fresh.Replay(rec, 1))
		require.ErrorIs(t, fresh.Replay(append([]byte{99}, rec[1:]...), 1), wire.ErrCorrupt)
		require.ErrorIs(t, fresh.Replay(nil, 1), wire.ErrCorrupt)
		if r, _ := record.Parse(rec); r.Kind != record.KindQueue {
			require.ErrorIs(t, fresh.Replay(rec[:len(rec)-1], 1), wire.ErrCorrupt)
		}
	}
	bad := record.AppendQueue(nil, "q", 4)
	require.ErrorIs(t, NewShard(t0, Limits{Nodes: &nodeset.List{{1}}}).Replay(bad, 1), wire.ErrCorrupt)
	require.ErrorIs(t, NewShard(t0, Limits{Nodes: &nodeset.List{{1}}}).Replay(record.AppendFlush(nil, 9, 3), 1), wire.ErrCorrupt)
}

// FuzzReplay checks that no record makes a shard panic or breaks its invariants.
func FuzzReplay(f *testing.F) {
	l := newLoggedShard(f, 1)
	l.add(l.spec("q", "body"))
	l.fetch("q", 1)
	dead := l.add(l.specWithPriority("q", "body", 3))
	require.True(f, l.s.Bury(l.now, &dead, Blame{Reason: []byte("why")}, &l.fx))
	held := l.add(l.specWithPriority("q", "body", 4))
	l.fetch("q", 1)
	require.True(f, l.s.Nack(l.now, &held, &Refusal{Delay: 900}, &l.fx))
	require.NoError(f, l.s.SetPause(l.now, []byte("q"), PauseIn, true, &l.fx))
	l.s.NotePurge([]byte("q"), Purgeable, l.now, &l.fx)
	l.saveRecords()
	for _, rec := range l.segments[0] {
		f.Add(rec)
	}
	f.Fuzz(func(t *testing.T, rec []byte) {
		r := &testShard{t: t, s: NewShard(t0, Limits{Nodes: &nodeset.List{{1}}}), now: t0, rnd: rand.New(rand.NewPCG(1, 1)), fuzzedLog: true}
		for _, known := range l.segments[0] {
			require.NoError(t, r.s.Replay(known, 1))
		}
		if r.s.Replay(rec, 2) != nil {
			return
		}
		var sum Settled
		for pos := int64(0); pos >= 0; {
			pos = r.s.Settle(r.now, pos, 7, Trust{Complete: true}, &r.fx, &sum)
		}
		r.check()
		r.pass(1e7)
	})
}

// Other nodes may name any number of holders. The records of the job can still be read.
func TestRecordOfManyHoldersCanBeRead(t *testing.T) {
	t.Parallel()
	index := &nodeset.List{{1}}
	s := NewShard(t0, Limits{Nodes: index})
	s.Attach(1, 1)
	r := &testShard{t: t, s: s, now: t0, rnd: rand.New(rand.NewPCG(1, 1))}
	id := r.add(r.spec("q", "b"))
	for i := range 3 {
		var claimed nodeset.Set
		for k := range wire.MaxNodes / 2 {
			var node nodeset.ID
			binary.BigEndian.PutUint32(node[:], uint32(1<<24+i*wire.MaxNodes+k))
			*index = append(*index, node)
			claimed = claimed.With(uint16(len(*index) - 1))
		}
		require.NoError(t, s.Receive(t0, 1, wire.Wrap(&wire.Holders{ID: id, Holders: claimed}), &r.fx))
	}
	fresh := NewShard(t0, Limits{Nodes: index})
	from := 0
	for _, end := range r.fx.Journal.Ends {
		require.NoError(t, fresh.Replay(r.fx.Journal.Buf[from:end], 1))
		from = end
	}
}

// Rewrite keeps to its limit of bytes, however many nodes hold the jobs.
func TestRewriteKeepsToItsLimit(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 40)
	n := m.nodes[0]
	var all nodeset.Set
	for i := range uint16(40) {
		all = all.With(i)
	}
	for range 20 {
		id, _ := n.add(m.spec("q", "b", 1, 1, 300))
		n.apply(func(s *Shard) { _ = s.Receive(m.now, 1, wire.Wrap(&wire.Holders{ID: id, Holders: all}), &n.fx) })
	}
	n.s.Attach(1, 1)
	const limit = 4000
	var fx Effects
	for pos := int64(0); pos >= 0; {
		pos, _ = n.s.Rewrite(pos, 1000, 1, limit, &fx)
		require.LessOrEqual(t, len(fx.Journal.Buf), limit)
		fx.Journal.Reset()
	}
}
