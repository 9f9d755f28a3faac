package store

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
)

func TestJobsComeInOrderOfCreation(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	var want []string
	for i := range 500 {
		r.add(r.spec("q", fmt.Sprint(i)))
		want = append(want, fmt.Sprint(i))
	}
	require.Equal(t, want[:3], r.fetch("q", 3))
	require.Equal(t, want[3:], r.fetch("q", 1000))
	require.Empty(t, r.fetch("q", 1))
	require.Empty(t, r.fetch("other", 1))
}

// A lease begins with the delivery. So a consumer has the whole RETRY, however long the job was queued.
func TestLeaseBeginsWithDelivery(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	spec := r.spec("q", "x")
	spec.Retry = 3
	id := r.add(spec)
	r.pass(2.4)
	require.Equal(t, []string{"x"}, r.fetch("q", 1))
	r.pass(2.9)
	require.Equal(t, Active, r.get(id).State)
	r.pass(0.1)
	require.Equal(t, Queued, r.get(id).State)
	require.EqualValues(t, 1, r.get(id).Redeliveries)
	require.EqualValues(t, 0, r.get(id).Nacks)
}

func TestDelay(t *testing.T) {
	t.Parallel()
	for _, retry := range []uint32{0, 2, 300} {
		r := newTestShard(t)
		spec := r.spec("q", "later")
		spec.Delay, spec.Retry = 10, retry
		id := r.add(spec)
		require.Equal(t, Active, r.get(id).State)
		require.EqualValues(t, 10, r.get(id).Delay)
		require.Equal(t, "later", string(r.get(id).Body))
		_, live := r.s.Stat(r.now, []byte("q"), false)
		require.False(t, live, "a queue with only a delayed job is not live")
		r.pass(9.999)
		require.Empty(t, r.fetch("q", 1))
		r.pass(0.001)
		require.Equal(t, []string{"later"}, r.fetch("q", 1))
		require.EqualValues(t, 0, r.get(id).Redeliveries, "the first delivery is not an redeliveries one")
	}
}

// WORKING never brings a delivery forward. So it does not shorten a DELAY.
func TestWorkingKeepsDelay(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	spec := r.spec("q", "x")
	spec.Delay, spec.Retry = 100, 5
	id := r.add(spec)
	_, err := r.s.WorkingOn(r.now, &id, 0, &r.fx)
	require.NoError(t, err)
	r.pass(99)
	require.Equal(t, Active, r.get(id).State)
	r.pass(1)
	require.Equal(t, Queued, r.get(id).State)
}

func TestWorking(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	spec := r.spec("q", "x")
	spec.Retry, spec.TTL = 3, 20
	id := r.add(spec)
	for range 3 {
		retry, err := r.s.WorkingOn(r.now, &id, 0, &r.fx)
		require.NoError(t, err)
		require.EqualValues(t, 3, retry)
		require.Equal(t, Active, r.get(id).State)
		r.pass(2.9)
		require.Equal(t, Active, r.get(id).State)
	}
	r.pass(1.4)
	_, err := r.s.WorkingOn(r.now, &id, 0, &r.fx)
	require.ErrorIs(t, err, ErrTooLate)
	spec = r.spec("q", "later")
	spec.Retry, spec.TTL, spec.Delay = 3, 20, 15
	id = r.add(spec)
	r.pass(16)
	_, err = r.s.WorkingOn(r.now, &id, 0, &r.fx)
	require.NoError(t, err, "only the time after the delay counts")
	unknown := r.id("q", false)
	_, err = r.s.WorkingOn(r.now, &unknown, 0, &r.fx)
	require.ErrorIs(t, err, ErrNoJob)
}

// WORKING and DEQUEUE do not lose an at-most-once job that was never delivered. After its delivery, the job never comes
// back.
func TestAtMostOnce(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	spec := r.spec("q", "once")
	spec.Retry = 0
	id := r.add(spec)
	retry, err := r.s.WorkingOn(r.now, &id, 0, &r.fx)
	require.NoError(t, err)
	require.Zero(t, retry)
	require.Equal(t, Queued, r.get(id).State)
	require.True(t, r.s.Dequeue(r.now, &id, &r.fx))
	require.True(t, r.s.Enqueue(r.now, &id, &r.fx))
	require.Equal(t, []string{"once"}, r.fetch("q", 1))
	require.False(t, r.s.Enqueue(r.now, &id, &r.fx))
	require.False(t, r.s.Nack(r.now, &id, nil, &r.fx))
	r.pass(3600)
	require.Equal(t, Active, r.get(id).State)
	r.pass(83000)
	_, known := r.s.Get(&id)
	require.False(t, known)
}

func TestReturnDoesNotCountAsDelivery(t *testing.T) {
	t.Parallel()
	for _, retry := range []uint32{0, 60} {
		r := newTestShard(t)
		spec := r.spec("q", "x")
		spec.Retry = retry
		id := r.add(spec)
		r.fetch("q", 1)
		lease, turn := r.get(id).NextQueue, r.get(id).DeliverySeq
		require.False(t, r.s.Return(r.now, &id, lease+1, turn, &r.fx), "the lease of another delivery")
		require.False(t, r.s.Return(r.now, &id, lease, turn-1, &r.fx), "another delivery of the same millisecond")
		require.True(t, r.s.Return(r.now, &id, lease, turn, &r.fx))
		require.False(t, r.s.Return(r.now, &id, lease, turn, &r.fx), "twice")
		j := r.get(id)
		require.Equal(t, Queued, j.State)
		require.Zero(t, j.Nacks+j.Redeliveries)
		st, _ := r.s.Stat(r.now, []byte("q"), false)
		events := &st.Counts.Events
		require.EqualValues(t, 2, events[EventQueued])
		require.EqualValues(t, 1, events[EventLeft])
		require.EqualValues(t, 1, events[EventDelivered])
		require.EqualValues(t, 1, events[EventReturned])
		require.Equal(t, []string{"x"}, r.fetch("q", 1))
	}
}

func TestCounters(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.add(r.spec("m", "1"))
	require.True(t, r.s.Dequeue(r.now, &id, &r.fx))
	require.False(t, r.s.Dequeue(r.now, &id, &r.fx))
	require.True(t, r.s.Enqueue(r.now, &id, &r.fx))
	require.False(t, r.s.Enqueue(r.now, &id, &r.fx))
	r.fetch("m", 1)
	require.True(t, r.s.Nack(r.now, &id, nil, &r.fx))
	j := r.get(id)
	require.EqualValues(t, 1, j.Nacks)
	require.EqualValues(t, 1, j.Redeliveries)
	for range math.MaxUint16 + 10 {
		r.s.Dequeue(r.now, &id, &r.fx)
		r.s.Nack(r.now, &id, nil, &r.fx)
	}
	require.EqualValues(t, math.MaxUint16, r.get(id).Nacks, "counters saturate")
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.add(r.spec("q", "1"))
	spec := r.spec("q", "2")
	spec.MaxLen = 1
	require.ErrorIs(t, errorOf(r.s.Add(r.now, spec, &r.fx)), ErrMaxLen)
	spec.MaxLen = 2
	require.NoError(t, errorOf(r.s.Add(r.now, spec, &r.fx)))
	require.NoError(t, r.s.SetPause(r.now, []byte("q"), PauseIn, false, &r.fx))
	require.ErrorIs(t, errorOf(r.s.Add(r.now, r.spec("q", "3"), &r.fx)), ErrPaused)
	r.check()
}

func TestPause(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	require.NoError(t, r.s.SetPause(r.now, []byte("none"), 0, false, &r.fx))
	require.Zero(t, r.s.Queues())
	require.NoError(t, r.s.SetPause(r.now, []byte("q"), PauseOut, false, &r.fx))
	r.add(r.spec("q", "x"))
	require.Empty(t, r.fetch("q", 1))
	w := &testWaiter{}
	ticket, err := r.s.Block(r.now, []byte("q"), Taking{}, w, &r.fx)
	require.NoError(t, err)
	require.NotNil(t, ticket)
	r.pass(1000)
	require.Equal(t, 1, r.s.Queues(), "a paused queue with a waiter stays")
	require.NoError(t, r.s.SetPause(r.now, []byte("q"), 0, false, &r.fx))
	require.Equal(t, "x", w.body)
	require.Len(t, r.fx.Wakes, 1)
	// If a queue is paused in, its due jobs wait for another RETRY.
	require.NoError(t, r.s.SetPause(r.now, []byte("q"), PauseIn, false, &r.fx))
	r.pass(301)
	require.Equal(t, Active, r.get(w.id).State)
	require.NoError(t, r.s.SetPause(r.now, []byte("q"), 0, false, &r.fx))
	r.pass(300)
	require.Equal(t, Queued, r.get(w.id).State)
}

func TestWaitersAreServedInOrder(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	var ws []*testWaiter
	var ts []*Ticket
	for range 5 {
		w := &testWaiter{}
		tk, err := r.s.Block(r.now, []byte("q"), Taking{}, w, &r.fx)
		require.NoError(t, err)
		ws, ts = append(ws, w), append(ts, tk)
	}
	r.s.Unblock(ts[1], &r.fx)
	ws[2].Claim() // this waiter has left, but its ticket is still in the line
	for i, want := range []int{0, 3, 4} {
		r.add(r.spec("q", fmt.Sprint(i)))
		require.Equal(t, fmt.Sprint(i), ws[want].body)
	}
	require.Empty(t, ws[1].body)
	require.Empty(t, ws[2].body)
	r.s.Unblock(ts[0], &r.fx)
	r.add(r.spec("q", "left"))
	require.Equal(t, []string{"left"}, r.fetch("q", 9))
	w := &testWaiter{}
	r.add(r.spec("q", "there"))
	tk, err := r.s.Block(r.now, []byte("q"), Taking{}, w, &r.fx)
	require.NoError(t, err)
	require.Nil(t, tk)
	require.Equal(t, "there", w.body)
}

func TestFlushWakesWaiters(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.add(r.spec("q", "x"))
	w := &testWaiter{}
	_, err := r.s.Block(r.now, []byte("w"), Taking{}, w, &r.fx)
	require.NoError(t, err)
	r.s.Flush(r.now, 0, 65535, &r.fx)
	r.check()
	require.Zero(t, r.s.Jobs()+r.s.Queues())
	require.Zero(t, r.s.Used())
	require.Len(t, r.fx.Wakes, 1)
	require.True(t, w.claimed)
	require.Empty(t, w.body)
	_, ok := r.s.Next()
	require.False(t, ok)
}

func TestSweep(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	for i := range 50 {
		r.add(r.spec(fmt.Sprint("q", i), "x"))
	}
	held := r.add(r.spec("held", "x"))
	for i := range 50 {
		r.fetch(fmt.Sprint("q", i), 1)
	}
	r.fetch("held", 1)
	r.now += 301_000
	r.s.Sweep(r.now, 300_000, 1000, &r.fx)
	r.check()
	require.Zero(t, r.s.Queues())
	require.Equal(t, 51, r.s.Jobs(), "unacknowledged jobs stay")
	require.Equal(t, "held", r.get(held).Queue)
	r.pass(0)
	require.Equal(t, 51, r.s.Queues(), "they return to a queue of the same name")
}

func TestEvictTakesOnlyDeliveredAtMostOnceJobs(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	for i := range 20 {
		spec := r.spec("q", fmt.Sprint(i))
		if i%2 == 0 {
			spec.Retry = 0
		}
		r.add(spec)
	}
	r.fetch("q", 10)
	require.Equal(t, 5, r.s.Evict(r.now, 100, &r.fx))
	require.Equal(t, 15, r.s.Jobs())
	require.Zero(t, r.s.Evict(r.now, 100, &r.fx))
	r.check()
}

type quota int

func (q *quota) Take() bool { *q--; return *q >= 0 }

func (q *quota) Give() { *q++ }

func TestQueueQuota(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	left := quota(2)
	r.s = NewShard(r.now, Limits{Queues: &left})
	r.add(r.spec("a", ""))
	r.add(r.spec("b", ""))
	require.ErrorIs(t, errorOf(r.s.Add(r.now, r.spec("c", ""), &r.fx)), ErrTooManyQueues)
	_, err := r.s.Fetch(r.now, []byte("c"), Taking{}, 1, &r.fx, nil)
	require.ErrorIs(t, err, ErrTooManyQueues)
	left = 0
	r.s.Flush(r.now, 0, 65535, &r.fx)
	require.EqualValues(t, 2, left)
}

// The end of a pause is also sent to nodes whose link has stopped answering. They may have heard of the pause.
func TestPauseIsSentToSilentLinks(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.s.SetView(&View{Known: nodeset.Of(1, 2), Reachable: nodeset.Of(1), Linked: nodeset.Of(1)})
	for _, p := range []Pause{PauseOut, 0} {
		require.NoError(t, r.s.SetPause(r.now, []byte("q"), p, true, &r.fx))
		require.Len(t, r.fx.Outbox.Mail, 1)
		require.Equal(t, nodeset.Of(1, 2), r.fx.Outbox.Mail[0].To)
		r.fx.Outbox.Reset()
	}
}
