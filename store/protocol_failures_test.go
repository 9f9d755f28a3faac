package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// addWithMaxTries adds a job that dies after so many failed deliveries; 0: never. The back-off is in seconds.
func (r *testShard) addWithMaxTries(body string, maxTries uint16, backoffFirst, backoffMax uint32) jobid.ID {
	spec := r.spec("q", body)
	spec.Retry = 10
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: maxTries, BackoffFirst: backoffFirst, BackoffMax: backoffMax}
	return r.add(spec)
}

func (r *testShard) nack(id jobid.ID, how *Refusal) bool {
	ok := r.s.Nack(r.now, &id, how, &r.fx)
	r.check()
	return ok
}

// A job that is given back for free comes again, at once or later, and has as many tries left as before.
func TestFreeNack(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	limited := r.addWithMaxTries("x", 1, 5, 5)
	plain := r.add(r.spec("q", "y"))
	for range 3 {
		require.Len(t, r.fetch("q", 2), 2)
		for _, id := range []jobid.ID{limited, plain} {
			require.True(t, r.nack(id, &Refusal{Delay: -1, Free: true}))
			require.Equal(t, Queued, r.get(id).State)
		}
		require.Len(t, r.fetch("q", 2), 2)
		for _, id := range []jobid.ID{limited, plain} {
			require.True(t, r.nack(id, &Refusal{Delay: 20, Free: true, Blame: Blame{Reason: []byte("busy")}}))
			require.Equal(t, Active, r.get(id).State)
			require.False(t, r.nack(id, &Refusal{Delay: -1, Free: true}), "it waits")
		}
		r.pass(20)
	}
	for _, id := range []jobid.ID{limited, plain} {
		j := r.get(id)
		require.Equal(t, Queued, j.State)
		require.Zero(t, int(j.Nacks)+int(j.Redeliveries)+int(j.Attributes.Tries))
		require.Equal(t, "busy", string(j.Attributes.Reason))
	}
}

// A delivery has failed if its consumer says NACK or its lease ends. It does not count if it never reached the
// consumer, or if a client queues the job with ENQUEUE.
func TestMaxTries(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.addWithMaxTries("x", 3, 0, 0)
	r.fetch("q", 1)
	require.True(t, r.nack(id, &Refusal{Delay: -1, Blame: Blame{Reason: []byte("no route")}}))
	require.EqualValues(t, 1, r.get(id).Attributes.Tries)
	r.fetch("q", 1)
	j := r.get(id)
	require.True(t, r.s.Return(r.now, &id, j.NextQueue, j.DeliverySeq, &r.fx))
	r.fetch("q", 1)
	require.True(t, r.s.Enqueue(r.now, &id, &r.fx))
	require.EqualValues(t, 1, r.get(id).Attributes.Tries)
	r.fetch("q", 1)
	r.pass(10)
	require.Equal(t, Queued, r.get(id).State)
	require.EqualValues(t, 2, r.get(id).Attributes.Tries)
	require.False(t, r.nack(id, nil), "it is queued")
	r.fetch("q", 1)
	r.pass(10)
	j = r.get(id)
	require.Equal(t, Dead, j.State)
	require.EqualValues(t, 3, j.Attributes.Tries)
	require.EqualValues(t, 1, j.Attributes.Generation)
	require.Equal(t, "not acknowledged within 10 s", string(j.Attributes.Reason))
	require.EqualValues(t, 1, j.Nacks)
	r.pass(1000)
	require.Empty(t, r.fetch("q", 1))
	for name, refused := range map[string]bool{
		"NACK": r.nack(id, nil), "ENQUEUE": r.s.Enqueue(r.now, &id, &r.fx), "BURY": r.s.Bury(r.now, &id, Blame{}, &r.fx), "DEQUEUE": r.s.Dequeue(r.now, &id, &r.fx),
	} {
		require.False(t, refused, name)
	}
	require.ErrorIs(t, errorOf(r.s.WorkingOn(r.now, &id, 0, &r.fx)), ErrNoJob)
	r.s.Sweep(r.now+1<<40, 1000, 100, &r.fx)
	st, ok := r.s.Stat(r.now, []byte("q"), false)
	require.True(t, ok, "a queue with dead jobs stays")
	require.Equal(t, 1, st.Counts.Jobs[ClassDead])
	require.EqualValues(t, 1, st.Counts.Events[EventDied])
	require.EqualValues(t, 2, st.Counts.Events[EventRetried], "the last one counts, although the job died")

	require.Equal(t, 1, r.kick("q", 10))
	r.check()
	j = r.get(id)
	require.Equal(t, Queued, j.State)
	require.Zero(t, int(j.Attributes.Tries)+int(j.Nacks)+int(j.Redeliveries))
	require.Equal(t, "not acknowledged within 10 s", string(j.Attributes.Reason))
	require.Zero(t, r.kick("q", 10))
	require.False(t, r.s.KickJob(r.now, &id, &r.fx))
	require.Equal(t, []string{"x"}, r.fetch("q", 1))
	require.True(t, r.s.Ack(r.now, &id, &r.fx))
	require.Zero(t, r.s.Jobs())
}

// A dead job stays until its TTL ends, or until a command removes it. Then the shard uses no memory for it.
func TestDeadJobLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(r *testShard, id jobid.ID){
		"TTL":    func(r *testShard, _ jobid.ID) { r.pass(86400) },
		"ACKJOB": func(r *testShard, id jobid.ID) { require.True(t, r.s.Ack(r.now, &id, &r.fx)) },
		"DELJOB": func(r *testShard, id jobid.ID) { require.True(t, r.s.Delete(r.now, &id, &r.fx)) },
		"purge":  func(r *testShard, _ jobid.ID) { require.Equal(t, 1, r.purge("q", ClassDead.Of())) },
		"flush":  func(r *testShard, _ jobid.ID) { r.s.Flush(r.now, 0, 1<<16-1, &r.fx) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestShard(t)
			id := r.add(r.spec("q", "x"))
			require.True(t, r.s.Bury(r.now, &id, Blame{Reason: []byte(strings.Repeat("r", wire.MaxReason))}, &r.fx))
			r.check()
			require.Equal(t, wire.MaxReason, len(r.get(id).Attributes.Reason))
			end(r, id)
			r.check()
			r.s.Sweep(r.now+1<<40, 1000, 100, &r.fx)
			require.Zero(t, r.s.Jobs())
			require.Zero(t, r.s.Used())
		})
	}
}

// After failed delivery number k, a job waits BackoffFirst * 2^(k-1) seconds, but no longer than BackoffMax. The time
// varies by a tenth. If NACK has a delay, that counts instead.
func TestBackOff(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.addWithMaxTries("x", 0, 2, 30)
	for k, want := range []int64{2, 4, 8, 16, 30, 30, 30} {
		require.Equal(t, []string{"x"}, r.fetch("q", 1))
		if k%2 == 0 {
			require.True(t, r.nack(id, nil))
		} else {
			r.pass(10)
		}
		j := r.get(id)
		require.Equal(t, Active, j.State)
		require.True(t, j.Attributes.BackingOff)
		require.InDelta(t, want*1000, j.NextQueue-r.now, float64(want*100))
		require.False(t, r.nack(id, nil), "it backs off already")
		st, _ := r.s.Stat(r.now, []byte("q"), false)
		require.Equal(t, 1, st.Counts.Jobs[ClassDelayed])
		r.pass(float64(want) * 1.1)
		require.Equal(t, Queued, r.get(id).State)
	}
	require.EqualValues(t, 4, r.get(id).Nacks)
	require.EqualValues(t, 3, r.get(id).Redeliveries)
	r.fetch("q", 1)
	require.True(t, r.nack(id, &Refusal{Delay: 100}))
	require.Equal(t, r.now+100_000, r.get(id).NextQueue)
	require.True(t, r.nack(id, &Refusal{Delay: 1}), "another delay")
	require.Equal(t, r.now+1000, r.get(id).NextQueue)
	require.True(t, r.nack(id, &Refusal{}), "no delay")
	require.Equal(t, Queued, r.get(id).State)
	require.EqualValues(t, 8, r.get(id).Attributes.Tries, "one delivery fails only once")
	r.fetch("q", 1)
	require.True(t, r.nack(id, nil))
	require.True(t, r.s.Enqueue(r.now, &id, &r.fx), "ENQUEUE ends the back-off")
	require.Equal(t, Queued, r.get(id).State)
}

// An at-most-once job can be buried until it is delivered. After the delivery, neither KICK nor NACK brings it back.
func TestBuryAtMostOnce(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	spec := r.spec("q", "x")
	spec.Retry = 0
	id := r.add(spec)
	require.True(t, r.s.Bury(r.now, &id, Blame{}, &r.fx))
	r.check()
	require.Empty(t, r.fetch("q", 1))
	require.True(t, r.s.KickJob(r.now, &id, &r.fx))
	require.Equal(t, []string{"x"}, r.fetch("q", 1))
	require.False(t, r.s.Bury(r.now, &id, Blame{}, &r.fx))
	require.False(t, r.nack(id, &Refusal{Delay: 5}))
	require.False(t, r.s.KickJob(r.now, &id, &r.fx))
}

// If an AOF is incomplete, a job that it calls dead may have been put back and delivered since. So an at-most-once job
// is not delivered again.
func TestDeadAtMostOnceJobInIncompleteLog(t *testing.T) {
	t.Parallel()
	for _, complete := range []bool{true, false} {
		l := newLoggedShard(t, 1)
		spec := l.spec("q", "x")
		spec.Retry = 0
		id := l.add(spec)
		require.True(t, l.s.Bury(l.now, &id, Blame{}, &l.fx))
		l.saveRecords()
		fresh, sum := l.restart(Trust{Complete: complete})
		if complete {
			require.Equal(t, Dead, fresh.get(id).State)
			require.Equal(t, 1, fresh.kick("q", 5))
			require.Equal(t, []string{"x"}, fresh.fetch("q", 1))
			continue
		}
		require.Equal(t, 1, sum.Doubtful)
		require.Zero(t, fresh.kick("q", 5))
		require.Empty(t, fresh.fetch("q", 1))
	}
}

func TestKickTakesOldestFirst(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	var ids []jobid.ID
	for i := range 20 {
		ids = append(ids, r.add(r.specWithPriority("q", fmt.Sprint(i), uint32(wire.DefaultPriority-i%3))))
	}
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(20) {
		require.True(t, r.s.Bury(r.now, &ids[i], Blame{}, &r.fx))
	}
	r.check()
	require.Equal(t, 4, r.kick("q", 4))
	require.Equal(t, []string{"2", "1", "0", "3"}, r.fetch("q", 10))
	require.Equal(t, 16, r.kick("q", 100))
	require.Zero(t, r.kick("nosuch", 100))
}

func (r *testShard) kick(queue string, n int) int {
	done, _ := r.s.Kick(r.now, []byte(queue), 0, n, &r.fx)
	r.check()
	return done
}
