package protocol_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// liveBytesWithoutLists is LiveBytes without the notes about lists: a restart may forget some, and remember old ones.
func liveBytesWithoutLists(l *storetest.LoggedShard) map[uint32]int64 {
	m := l.LiveBytes()
	for q := range l.S.Queues.AllQueues {
		if q != nil && l.S.Table.InAOF(q.ListSegment()) {
			m[q.ListSegment()] -= int64(record.ListFixed + len(q.Name()))
			if m[q.ListSegment()] == 0 {
				delete(m, q.ListSegment())
			}
		}
	}
	return m
}

// thin thins the segments in a range of positions, and returns how many records they still have.
func thin(l *storetest.LoggedShard, from, to int) (records int) {
	var thinning record.Thinning
	for i := from; i <= to; i++ {
		l.Segments[i] = slices.DeleteFunc(l.Segments[i], func(rec []byte) bool { return !thinning.Keeps(rec, l.S.Queues.Knows) })
		records += len(l.Segments[i])
	}
	return records
}

// requireSame compares what users can see of two shards.
func requireSame(l *storetest.LoggedShard, fresh *storetest.Shard) {
	l.T.Helper()
	l.S.Table.DropOldKeys(l.Now)
	require.Equal(l.T, fresh.S.Table.Keys().Len(), l.S.Table.Keys().Len())
	for want := range l.S.Table.Keys().All {
		got := fresh.S.Table.Keys().Of(want.ID)
		require.Equal(l.T, []any{want.Name(), int64(want.Added), int64(want.Until), want.Over}, []any{got.Name(), int64(got.Added), int64(got.Until), got.Over})
	}
	require.Equal(l.T, l.S.Table.FinishedJobs(), fresh.S.Table.FinishedJobs())
	for _, f := range l.S.Table.Finished().Places() {
		if f != nil {
			got, _ := fresh.S.Queues.Show(&f.ID)
			require.Equal(l.T, l.S.Table.FinishedView(f), got)
		}
	}
	require.Equal(l.T, l.S.Table.HasTokens(), fresh.S.Table.HasTokens())
	for h := range l.S.Table.Handles {
		id := *l.S.Table.Slot(h).ID()
		require.Equal(l.T, l.S.Table.TokenOf(id), fresh.S.Table.TokenOf(id))
	}
	require.Equal(l.T, l.S.Table.SlotsInUse(), fresh.S.Table.SlotsInUse())
	require.Equal(l.T, liveBytesWithoutLists(l), liveBytesWithoutLists((&storetest.LoggedShard{Shard: fresh})))
	for h := jobid.Handle(1); h < l.S.Table.HandleLimit(); h++ {
		if !l.S.Table.InUse(h) {
			continue
		}
		want := *l.S.Table.JobView(h)
		got := fresh.Get(want.ID)
		want.DeliverySeq = 0
		got.DeliverySeq = 0
		got.Key = ""
		if want.State == model.Queued || want.Holders.Len() > 1 && want.NextQueue < l.Now+ownership.RejoinTime && want.Retry > 0 {
			want.NextQueue = 0
			got.NextQueue = 0
		}
		require.Equal(l.T, want, got)
		a := l.S.Table.Slot(h)
		b := fresh.S.Table.Slot(fresh.S.Table.Handle(&want.ID))
		require.Equal(l.T, a.WasDelivered(), b.WasDelivered())
		if want.Holders.Len() == 1 {
			require.Equal(l.T, a.State(), b.State())
		}
	}
	for q := range l.S.Queues.AllQueues {
		if q != nil {
			require.Equal(l.T, q.Pause(), fresh.S.Queues.PauseState([]byte(q.Name())), q.Name())
			require.Equal(l.T, l.S.Queues.Len([]byte(q.Name())), fresh.S.Queues.Len([]byte(q.Name())))
			if l.S.Table.InAOF(q.ListSegment()) {
				require.Equal(l.T, listOf(l.S, q.Name()), listOf(fresh.S, q.Name()))
			}
		}
	}
}

// How many kinds of steps there are. The first jobSteps change only jobs and queues, the others also change segments.
const jobSteps, allSteps = 19, 20

// randomStep makes a random change. known has the ids of all jobs so far.
func randomStep(l *storetest.LoggedShard, kinds int, known *[]jobid.ID) {
	l.Fx.Outbox.Reset() // Tick does nothing while it is full
	name := []byte(fmt.Sprint("q", l.Rnd.IntN(4)))
	var id jobid.ID
	if len(*known) > 0 {
		id = (*known)[l.Rnd.IntN(len(*known))]
	}
	switch l.Rnd.IntN(kinds) {
	case 0, 1, 2, 3:
		spec := l.Spec(string(name), fmt.Sprintf("%0*d", l.Rnd.IntN(90), 7))
		spec.Retry = uint32(l.Rnd.IntN(3) * 20)
		spec.Repl = uint16(1 + l.Rnd.IntN(2))
		spec.Delay = uint32(l.Rnd.IntN(2) * l.Rnd.IntN(50))
		spec.TTL = uint32(100 + l.Rnd.IntN(1000))
		spec.ID = l.ID(string(name), spec.Retry == 0)
		if l.Rnd.IntN(3) == 0 {
			spec.Unique = fmt.Append(nil, l.Rnd.IntN(9))
			spec.For = uint32(l.Rnd.IntN(2) * l.Rnd.IntN(50))
			l.S.SetView(&model.View{Known: storetest.Peers.Known}) // nobody can be asked about the key
			defer l.S.SetView(storetest.Peers)
		}
		if l.Rnd.IntN(2) == 0 {
			spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Keep: uint32(1 + l.Rnd.IntN(500))}
		}
		if _, err := l.S.Add(l.Now, spec, &l.Fx); err == nil {
			*known = append(*known, spec.ID)
		}
	case 4, 5:
		lease := unit.Millis(0)
		turn := uint8(0)
		last := jobid.ID{}
		_, err := l.S.Fetch(l.Now, name, model.FetchOptions{Token: l.Rnd.IntN(3) == 0}, 1+l.Rnd.IntN(4), &l.Fx, func(j *model.Job) bool {
			lease = j.NextQueue
			turn = j.DeliverySeq
			last = j.ID
			return true
		})
		require.NoError(l.T, err)
		if l.Rnd.IntN(3) == 0 {
			l.S.Return(l.Now, &last, lease, turn, &l.Fx)
		}
	case 6:
		switch l.Rnd.IntN(4) {
		case 0:
			l.S.Ack(l.Now, &id, &l.Fx)
		case 1:
			l.S.Bury(l.Now, &id, protocol.Blame{Reason: fmt.Append(nil, l.Rnd.IntN(99))}, &l.Fx)
		case 2:
			_, _ = l.S.AckFailed(l.Now, &id, 0, protocol.Blame{Reason: []byte("why")}, &l.Fx)
		default:
			_, _ = l.S.AckWithResult(l.Now, &id, 0, make([]byte, l.Rnd.IntN(3)), &l.Fx)
		}
	case 7:
		l.S.Nack(l.Now, &id, &protocol.Refusal{Delay: -1, Yield: l.Rnd.IntN(3) == 0}, &l.Fx)
	case 8:
		l.S.Enqueue(l.Now, &id, &l.Fx)
	case 9:
		l.S.Queues.Dequeue(l.Now, &id, &l.Fx)
	case 10:
		_, _ = l.S.WorkingOn(l.Now, &id, 0, &l.Fx)
	case 11:
		require.NoError(l.T, l.S.SetPause(l.Now, name, model.Pause(l.Rnd.IntN(4)), false, &l.Fx))
	case 12:
		l.Now += unit.Millis(l.Rnd.Int64N(10_000))
		for l.S.Tick(l.Now, 5, &l.Fx) {
		}
	case 13:
		l.S.Evict(l.Now, l.Rnd.IntN(2), &l.Fx)
		l.S.Table.EvictFinished(model.MaxTime, 1, l.Rnd.IntN(4)/3, &l.Fx)
	case 14:
		l.S.Delete(l.Now, &id, &l.Fx)
	case 15, 16:
		specs := make([]model.Spec, 1+l.Rnd.IntN(3))
		for i := range specs {
			specs[i] = *l.Spec(string(name), fmt.Sprint(l.Rnd.IntN(5)))
			specs[i].Side = model.Side(1 + l.Rnd.IntN(2))
			specs[i].Side = specs[0].Side
			specs[i].Repl = uint16(1 + l.Rnd.IntN(2))
		}
		if _, _, err := l.S.Push(l.Now, specs, l.Rnd.IntN(4) == 0, &l.Fx); err == nil {
			*known = append(*known, specs[0].ID)
		}
	case 17:
		moveFirst(l, name)
	case 18:
		side := model.Side(1 + l.Rnd.IntN(2))
		at := l.Rnd.IntN(3)
		pushed := false
		l.S.Queues.List(name, side, at, 1, func(j *model.Job) bool { pushed = len(j.Body) == 1; return true })
		if pushed {
			l.S.Remove(l.Now, name, side, at, 1, &l.Fx)
		}
	case 19:
		switch l.Rnd.IntN(20) {
		case 0:
			l.S.Flush(l.Now, 0, 65535, &l.Fx)
			*known = nil
		case 1:
			l.Rewrite()
		case 2, 3, 4:
			l.Rotate()
			l.Reclaim()
		case 5, 6:
			from := l.Rnd.IntN(len(l.Segments))
			thin(l, from, from+l.Rnd.IntN(len(l.Segments)-from))
		}
	}
	l.SaveRecords()
}

// moveFirst moves a job from a list to another one.
func moveFirst(l *storetest.LoggedShard, from []byte) {
	m := &model.Move{From: from, Side: model.Side(1 + l.Rnd.IntN(2)), To: fmt.Append(nil, "q", l.Rnd.IntN(4)), ToSide: model.Side(1 + l.Rnd.IntN(2))}
	m.NewID = func(_ uint32, once bool) jobid.ID { return l.ID(string(m.To), once) }
	_, _ = l.S.MoveJob(l.Now, l.S, m, func(*model.Job) {}, &l.Fx)
}

// listOf returns the elements of a list from left to right, if it has several.
func listOf(s *protocol.Shard, name string) (bodies []string) {
	s.Queues.List([]byte(name), model.Left, 0, 1e6, func(j *model.Job) bool {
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
			l := storetest.NewLoggedShard(t, seed)
			var known []jobid.ID
			for step := range 3000 {
				randomStep(l, allSteps, &known)
				if step%53 == 0 {
					l.Shard.Check()
					for l.S.Tick(l.Now, 100, &l.Fx) {
					}
					l.SaveRecords()
					fresh, sum := l.Restart(model.Trust{Complete: true, QueueAll: true})
					require.Zero(t, sum.Doubtful)
					requireSame(l, fresh)
				}
			}
			l.S.Flush(l.Now, 0, 65535, &l.Fx)
			require.Equal(t, 1, l.SaveRecords())
			require.Empty(t, l.LiveBytes())
			fresh, _ := l.Restart(model.Trust{})
			require.Zero(t, fresh.S.Jobs())
		})
	}
}

// If an AOF is incomplete, its at-most-once jobs may have been delivered. So they are not delivered again.
func TestDoubtfulJobs(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	once := l.Spec("q", "once")
	delayed := l.Spec("q", "delayed")
	again := l.Spec("q", "again")
	once.Retry = 0
	delayed.Retry = 0
	delayed.Delay = 50
	for _, spec := range []*model.Spec{once, delayed, again} {
		l.Add(spec)
		l.SaveRecords()
	}
	fresh, sum := l.Restart(model.Trust{})
	require.Equal(t, model.Settled{Jobs: 3, Queued: 1, Doubtful: 2}, sum)
	require.Len(t, fresh.Fx.Journal.Ends, 2, "the next restart must know that they may have been delivered")
	require.Equal(t, []string{"again"}, fresh.Fetch("q", 9))
	fresh.Pass(60)
	require.Empty(t, fresh.Fetch("q", 9))
	require.Equal(t, 2, fresh.S.Evict(fresh.Now, 9, &fresh.Fx))

	fresh, sum = l.Restart(model.Trust{Complete: true})
	require.Equal(t, model.Settled{Jobs: 3, Queued: 2}, sum)
	require.Equal(t, []string{"once", "again"}, fresh.Fetch("q", 9))
	fresh.Pass(60)
	require.Equal(t, []string{"delayed"}, fresh.Fetch("q", 9))
}

// If other nodes hold a job too, it is not queued at once after a restart. It waits for the end of its RETRY, which
// began when it was queued.
func TestReplicatedJobWaitsAfterRestart(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	spec := l.Spec("q", "shared")
	spec.Repl = 2
	spec.Retry = 30
	l.Add(spec)
	l.SaveRecords()
	l.Now += 20_000
	fresh, _ := l.Restart(model.Trust{Complete: true})
	require.Empty(t, fresh.Fetch("q", 1))
	fresh.Pass(9)
	require.Empty(t, fresh.Fetch("q", 1))
	fresh.Pass(0.6)
	fresh.S.Audit(fresh.Now, 1, &fresh.Fx)
	fresh.Pass(0.3) // the other holder is asked, and does not answer
	fresh.Pass(0.3)
	require.Equal(t, []string{"shared"}, fresh.Fetch("q", 1))

	require.True(t, l.S.Ack(l.Now, &spec.ID, &l.Fx))
	require.False(t, l.S.Ack(l.Now, &spec.ID, &l.Fx))
	require.Equal(t, model.Acked, l.Get(spec.ID).State)
	l.SaveRecords()
	l.Rewrite()
	fresh, _ = l.Restart(model.Trust{})
	require.Equal(t, model.Acked, fresh.Get(spec.ID).State)
	fresh.Pass(100)
	require.Empty(t, fresh.Fetch("q", 1))
	_, err := fresh.S.WorkingOn(fresh.Now, &spec.ID, 0, &fresh.Fx)
	require.ErrorIs(t, err, model.ErrNoJob)
	fresh.Pass(86400)
	require.Zero(t, fresh.S.Jobs(), "its TTL is over")
}

func TestReplayRefuses(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	l.Add(l.Spec("q", "body"))
	l.Fetch("q", 1)
	require.NoError(t, l.S.SetPause(l.Now, []byte("q"), model.PauseIn, false, &l.Fx))
	l.S.Flush(l.Now, 3, 9, &l.Fx)
	require.Equal(t, 4, l.SaveRecords())
	for _, rec := range l.Segments[0] {
		fresh := storetest.NewBareShard(storetest.T0, model.Limits{Nodes: &nodeset.List{{1}}})
		require.NoError(t, fresh.Replay(rec, 1))
		require.ErrorIs(t, fresh.Replay(append([]byte{99}, rec[1:]...), 1), wire.ErrCorrupt)
		require.ErrorIs(t, fresh.Replay(nil, 1), wire.ErrCorrupt)
		if r, _ := record.Parse(rec); r.Kind != record.KindQueue {
			require.ErrorIs(t, fresh.Replay(rec[:len(rec)-1], 1), wire.ErrCorrupt)
		}
	}
	bad := record.AppendQueue(nil, "q", 4)
	require.ErrorIs(t, storetest.NewBareShard(storetest.T0, model.Limits{Nodes: &nodeset.List{{1}}}).Replay(bad, 1), wire.ErrCorrupt)
	require.ErrorIs(t, storetest.NewBareShard(storetest.T0, model.Limits{Nodes: &nodeset.List{{1}}}).Replay(record.AppendFlush(nil, 9, 3), 1), wire.ErrCorrupt)
}

// FuzzReplay checks that no record makes a shard panic or breaks its invariants.
func FuzzReplay(f *testing.F) {
	l := storetest.NewLoggedShard(f, 1)
	l.Add(l.Spec("q", "body"))
	l.Fetch("q", 1)
	dead := l.Add(l.SpecWithPriority("q", "body", 3))
	require.True(f, l.S.Bury(l.Now, &dead, protocol.Blame{Reason: []byte("why")}, &l.Fx))
	held := l.Add(l.SpecWithPriority("q", "body", 4))
	l.Fetch("q", 1)
	require.True(f, l.S.Nack(l.Now, &held, &protocol.Refusal{Delay: 900}, &l.Fx))
	require.NoError(f, l.S.SetPause(l.Now, []byte("q"), model.PauseIn, true, &l.Fx))
	l.S.NotePurge([]byte("q"), model.Purgeable, l.Now, &l.Fx)
	l.SaveRecords()
	for _, rec := range l.Segments[0] {
		f.Add(rec)
	}
	f.Fuzz(func(t *testing.T, rec []byte) {
		r := &storetest.Shard{T: t, S: storetest.NewBareShard(storetest.T0, model.Limits{Nodes: &nodeset.List{{1}}}), Now: storetest.T0, Rnd: rand.New(rand.NewPCG(1, 1)), FuzzedLog: true}
		for _, known := range l.Segments[0] {
			require.NoError(t, r.S.Replay(known, 1))
		}
		if r.S.Replay(rec, 2) != nil {
			return
		}
		var sum model.Settled
		for cursor := new(model.Cursor); !cursor.Done(); {
			r.S.Settle(r.Now, cursor.For(7), model.Trust{Complete: true}, &r.Fx, &sum)
		}
		r.Check()
		r.Pass(1e7)
	})
}

// Other nodes may name any number of holders. The records of the job can still be read.
func TestRecordOfManyHoldersCanBeRead(t *testing.T) {
	t.Parallel()
	index := &nodeset.List{{1}}
	s := storetest.NewBareShard(storetest.T0, model.Limits{Nodes: index})
	s.Table.Attach(1, 1)
	r := &storetest.Shard{T: t, S: s, Now: storetest.T0, Rnd: rand.New(rand.NewPCG(1, 1))}
	id := r.Add(r.Spec("q", "b"))
	for i := range 3 {
		var claimed nodeset.Set
		for k := range wire.MaxNodes / 2 {
			var node nodeset.ID
			binary.BigEndian.PutUint32(node[:], uint32(1<<24+i*wire.MaxNodes+k))
			*index = append(*index, node)
			claimed = claimed.With(nodeset.Node(len(*index) - 1))
		}
		require.NoError(t, s.Receive(storetest.T0, 1, wire.Wrap(&wire.Holders{ID: id, Holders: claimed}), &r.Fx))
	}
	fresh := storetest.NewBareShard(storetest.T0, model.Limits{Nodes: index})
	from := 0
	for _, end := range r.Fx.Journal.Ends {
		require.NoError(t, fresh.Replay(r.Fx.Journal.Buf[from:end], 1))
		from = end
	}
}
