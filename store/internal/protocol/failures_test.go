package protocol_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// addWithMaxTries adds a job that dies after so many failed deliveries; 0: never. The back-off is in seconds.
func addWithMaxTries(r *storetest.Shard, body string, maxTries uint16, backoffFirst, backoffMax uint32) jobid.ID {
	spec := r.Spec("q", body)
	spec.Retry = 10
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: maxTries, BackoffFirst: backoffFirst, BackoffMax: backoffMax}
	return r.Add(spec)
}

// A job that is given back for free comes again, at once or later, and has as many tries left as before.
func TestFreeNack(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	limited := addWithMaxTries(r, "x", 1, 5, 5)
	plain := r.Add(r.Spec("q", "y"))
	for range 3 {
		require.Len(t, r.Fetch("q", 2), 2)
		for _, id := range []jobid.ID{limited, plain} {
			require.True(t, r.Nack(id, &protocol.Refusal{Delay: -1, Free: true}))
			require.Equal(t, model.Queued, r.Get(id).State)
		}
		require.Len(t, r.Fetch("q", 2), 2)
		for _, id := range []jobid.ID{limited, plain} {
			require.True(t, r.Nack(id, &protocol.Refusal{Delay: 20, Free: true, Reason: []byte("busy")}))
			require.Equal(t, model.Active, r.Get(id).State)
			require.False(t, r.Nack(id, &protocol.Refusal{Delay: -1, Free: true}), "it waits")
		}
		r.Pass(20)
	}
	for _, id := range []jobid.ID{limited, plain} {
		j := r.Get(id)
		require.Equal(t, model.Queued, j.State)
		require.Zero(t, int(j.Nacks)+int(j.Redeliveries)+int(j.Attributes.Tries))
		require.Equal(t, "busy", string(j.Attributes.Reason))
	}
}

// A delivery has failed if its consumer says NACK or its lease ends. It does not count if it never reached the
// consumer, or if a client queues the job with ENQUEUE.
func TestMaxTries(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := addWithMaxTries(r, "x", 3, 0, 0)
	r.Fetch("q", 1)
	require.True(t, r.Nack(id, &protocol.Refusal{Delay: -1, Reason: []byte("no route")}))
	require.EqualValues(t, 1, r.Get(id).Attributes.Tries)
	r.Fetch("q", 1)
	j := r.Get(id)
	require.True(t, r.S.Return(r.Now, &id, j.NextQueue, j.DeliverySeq, &r.Fx))
	r.Fetch("q", 1)
	require.True(t, r.S.Enqueue(r.Now, &id, &r.Fx))
	require.EqualValues(t, 1, r.Get(id).Attributes.Tries)
	r.Fetch("q", 1)
	r.Pass(10)
	require.Equal(t, model.Queued, r.Get(id).State)
	require.EqualValues(t, 2, r.Get(id).Attributes.Tries)
	require.False(t, r.Nack(id, nil), "it is queued")
	r.Fetch("q", 1)
	r.Pass(10)
	j = r.Get(id)
	require.Equal(t, model.Dead, j.State)
	require.EqualValues(t, 3, j.Attributes.Tries)
	require.EqualValues(t, 1, j.Attributes.Generation)
	require.Equal(t, "not acknowledged within 10 s", string(j.Attributes.Reason))
	require.EqualValues(t, 1, j.Nacks)
	r.Pass(1000)
	require.Empty(t, r.Fetch("q", 1))
	for name, refused := range map[string]bool{
		"NACK": r.Nack(id, nil), "ENQUEUE": r.S.Enqueue(r.Now, &id, &r.Fx), "BURY": r.S.Bury(r.Now, &id, protocol.Blame{}, &r.Fx), "DEQUEUE": r.S.Queues.Dequeue(r.Now, &id, &r.Fx),
	} {
		require.False(t, refused, name)
	}
	require.ErrorIs(t, storetest.ErrorOf(r.S.WorkingOn(r.Now, &id, 0, &r.Fx)), model.ErrNoJob)
	r.S.Sweep(r.Now+1<<40, 1000, 100, &r.Fx)
	st, ok := r.S.Queues.Stat(r.Now, []byte("q"), model.LiveQueues)
	require.True(t, ok, "a queue with dead jobs stays")
	require.Equal(t, 1, st.Counts.Jobs[model.ClassDead])
	require.EqualValues(t, 1, st.Counts.Events[model.EventDied])
	require.EqualValues(t, 2, st.Counts.Events[model.EventRetried], "the last one counts, although the job died")

	require.Equal(t, 1, kickQueue(r, "q", 10))
	r.Check()
	j = r.Get(id)
	require.Equal(t, model.Queued, j.State)
	require.Zero(t, int(j.Attributes.Tries)+int(j.Nacks)+int(j.Redeliveries))
	require.Equal(t, "not acknowledged within 10 s", string(j.Attributes.Reason))
	require.Zero(t, kickQueue(r, "q", 10))
	require.False(t, r.S.KickJob(r.Now, &id, &r.Fx))
	require.Equal(t, []string{"x"}, r.Fetch("q", 1))
	require.True(t, r.S.Ack(r.Now, &id, &r.Fx))
	require.Zero(t, r.S.Jobs())
}

// A dead job stays until its TTL ends, or until a command removes it. Then the shard uses no memory for it.
func TestDeadJobLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(r *storetest.Shard, id jobid.ID){
		"TTL":    func(r *storetest.Shard, _ jobid.ID) { r.Pass(86400) },
		"ACKJOB": func(r *storetest.Shard, id jobid.ID) { require.True(t, r.S.Ack(r.Now, &id, &r.Fx)) },
		"DELJOB": func(r *storetest.Shard, id jobid.ID) { require.True(t, r.S.Delete(r.Now, &id, &r.Fx)) },
		"purge":  func(r *storetest.Shard, _ jobid.ID) { require.Equal(t, 1, r.Purge("q", model.ClassDead.Of())) },
		"flush":  func(r *storetest.Shard, _ jobid.ID) { r.S.Flush(r.Now, 0, 1<<16-1, &r.Fx) },
	} {
		t.Run(name, func(t *testing.T) {
			r := storetest.NewShard(t)
			id := r.Add(r.Spec("q", "x"))
			require.True(t, r.S.Bury(r.Now, &id, protocol.Blame{Reason: []byte(strings.Repeat("r", wire.MaxReason))}, &r.Fx))
			r.Check()
			require.Equal(t, wire.MaxReason, len(r.Get(id).Attributes.Reason))
			end(r, id)
			r.Check()
			r.S.Sweep(r.Now+1<<40, 1000, 100, &r.Fx)
			require.Zero(t, r.S.Jobs())
			require.Zero(t, r.S.Table.Used())
		})
	}
}

// After failed delivery number k, a job waits BackoffFirst * 2^(k-1) seconds, but no longer than BackoffMax. The time
// varies by a tenth. If NACK has a delay, that counts instead.
func TestBackOff(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := addWithMaxTries(r, "x", 0, 2, 30)
	for k, want := range []int64{2, 4, 8, 16, 30, 30, 30} {
		require.Equal(t, []string{"x"}, r.Fetch("q", 1))
		if k%2 == 0 {
			require.True(t, r.Nack(id, nil))
		} else {
			r.Pass(10)
		}
		j := r.Get(id)
		require.Equal(t, model.Active, j.State)
		require.True(t, j.Attributes.BackingOff)
		require.InDelta(t, want*1000, int64(j.NextQueue-r.Now), float64(want*100))
		require.False(t, r.Nack(id, nil), "it backs off already")
		st, _ := r.S.Queues.Stat(r.Now, []byte("q"), model.LiveQueues)
		require.Equal(t, 1, st.Counts.Jobs[model.ClassDelayed])
		r.Pass(float64(want) * 1.1)
		require.Equal(t, model.Queued, r.Get(id).State)
	}
	require.EqualValues(t, 4, r.Get(id).Nacks)
	require.EqualValues(t, 3, r.Get(id).Redeliveries)
	r.Fetch("q", 1)
	require.True(t, r.Nack(id, &protocol.Refusal{Delay: 100}))
	require.Equal(t, r.Now+100_000, r.Get(id).NextQueue)
	require.True(t, r.Nack(id, &protocol.Refusal{Delay: 1}), "another delay")
	require.Equal(t, r.Now+1000, r.Get(id).NextQueue)
	require.True(t, r.Nack(id, &protocol.Refusal{}), "no delay")
	require.Equal(t, model.Queued, r.Get(id).State)
	require.EqualValues(t, 8, r.Get(id).Attributes.Tries, "one delivery fails only once")
	r.Fetch("q", 1)
	require.True(t, r.Nack(id, nil))
	require.True(t, r.S.Enqueue(r.Now, &id, &r.Fx), "ENQUEUE ends the back-off")
	require.Equal(t, model.Queued, r.Get(id).State)
}

// An at-most-once job can be buried until it is delivered. After the delivery, neither KICK nor NACK brings it back.
func TestBuryAtMostOnce(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := r.Spec("q", "x")
	spec.Retry = 0
	id := r.Add(spec)
	require.True(t, r.S.Bury(r.Now, &id, protocol.Blame{}, &r.Fx))
	r.Check()
	require.Empty(t, r.Fetch("q", 1))
	require.True(t, r.S.KickJob(r.Now, &id, &r.Fx))
	require.Equal(t, []string{"x"}, r.Fetch("q", 1))
	require.False(t, r.S.Bury(r.Now, &id, protocol.Blame{}, &r.Fx))
	require.False(t, r.Nack(id, &protocol.Refusal{Delay: 5}))
	require.False(t, r.S.KickJob(r.Now, &id, &r.Fx))
}

// If an AOF is incomplete, a job that it calls dead may have been put back and delivered since. So an at-most-once job
// is not delivered again.
func TestDeadAtMostOnceJobInIncompleteLog(t *testing.T) {
	t.Parallel()
	for _, complete := range []bool{true, false} {
		l := storetest.NewLoggedShard(t, 1)
		spec := l.Spec("q", "x")
		spec.Retry = 0
		id := l.Add(spec)
		require.True(t, l.S.Bury(l.Now, &id, protocol.Blame{}, &l.Fx))
		l.SaveRecords()
		fresh, sum := l.Restart(model.Trust{Complete: complete})
		if complete {
			require.Equal(t, model.Dead, fresh.Get(id).State)
			require.Equal(t, 1, kickQueue(fresh, "q", 5))
			require.Equal(t, []string{"x"}, fresh.Fetch("q", 1))
			continue
		}
		require.Equal(t, 1, sum.Doubtful)
		require.Zero(t, kickQueue(fresh, "q", 5))
		require.Empty(t, fresh.Fetch("q", 1))
	}
}

func TestKickTakesOldestFirst(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	var ids []jobid.ID
	for i := range 20 {
		ids = append(ids, r.Add(r.SpecWithPriority("q", fmt.Sprint(i), uint32(wire.DefaultPriority-i%3))))
	}
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(20) {
		require.True(t, r.S.Bury(r.Now, &ids[i], protocol.Blame{}, &r.Fx))
	}
	r.Check()
	require.Equal(t, 4, kickQueue(r, "q", 4))
	require.Equal(t, []string{"2", "1", "0", "3"}, r.Fetch("q", 10))
	require.Equal(t, 16, kickQueue(r, "q", 100))
	require.Zero(t, kickQueue(r, "nosuch", 100))
}

func kickQueue(r *storetest.Shard, queue string, n int) int {
	done, _ := r.S.Kick(r.Now, []byte(queue), model.Place{}, n, &r.Fx)
	r.Check()
	return done
}
