package protocol_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

func TestJobsComeInOrderOfCreation(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	var want []string
	for i := range 500 {
		r.Add(r.Spec("q", fmt.Sprint(i)))
		want = append(want, fmt.Sprint(i))
	}
	require.Equal(t, want[:3], r.Fetch("q", 3))
	require.Equal(t, want[3:], r.Fetch("q", 1000))
	require.Empty(t, r.Fetch("q", 1))
	require.Empty(t, r.Fetch("other", 1))
}

// A lease begins with the delivery. So a consumer has the whole RETRY, however long the job was queued.
func TestLeaseBeginsWithDelivery(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := r.Spec("q", "x")
	spec.Retry = 3
	id := r.Add(spec)
	r.Pass(2.4)
	require.Equal(t, []string{"x"}, r.Fetch("q", 1))
	r.Pass(2.9)
	require.Equal(t, model.Active, r.Get(id).State)
	r.Pass(0.1)
	require.Equal(t, model.Queued, r.Get(id).State)
	require.EqualValues(t, 1, r.Get(id).Redeliveries)
	require.EqualValues(t, 0, r.Get(id).Nacks)
}

func TestDelay(t *testing.T) {
	t.Parallel()
	for _, retry := range []uint32{0, 2, 300} {
		r := storetest.NewShard(t)
		spec := r.Spec("q", "later")
		spec.Delay = 10
		spec.Retry = retry
		id := r.Add(spec)
		require.Equal(t, model.Active, r.Get(id).State)
		require.EqualValues(t, 10, r.Get(id).Delay)
		require.Equal(t, "later", string(r.Get(id).Body))
		_, live := r.S.Queues.Stat(r.Now, []byte("q"), model.LiveQueues)
		require.False(t, live, "a queue with only a delayed job is not live")
		r.Pass(9.999)
		require.Empty(t, r.Fetch("q", 1))
		r.Pass(0.001)
		require.Equal(t, []string{"later"}, r.Fetch("q", 1))
		require.EqualValues(t, 0, r.Get(id).Redeliveries, "the first delivery is not an redeliveries one")
	}
}

// WORKING never brings a delivery forward. So it does not shorten a DELAY.
func TestWorkingKeepsDelay(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := r.Spec("q", "x")
	spec.Delay = 100
	spec.Retry = 5
	id := r.Add(spec)
	_, err := r.S.WorkingOn(r.Now, &id, 0, &r.Fx)
	require.NoError(t, err)
	r.Pass(99)
	require.Equal(t, model.Active, r.Get(id).State)
	r.Pass(1)
	require.Equal(t, model.Queued, r.Get(id).State)
}

func TestWorking(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := r.Spec("q", "x")
	spec.Retry = 3
	spec.TTL = 20
	id := r.Add(spec)
	for range 3 {
		retry, err := r.S.WorkingOn(r.Now, &id, 0, &r.Fx)
		require.NoError(t, err)
		require.EqualValues(t, 3, retry)
		require.Equal(t, model.Active, r.Get(id).State)
		r.Pass(2.9)
		require.Equal(t, model.Active, r.Get(id).State)
	}
	r.Pass(1.4)
	_, err := r.S.WorkingOn(r.Now, &id, 0, &r.Fx)
	require.ErrorIs(t, err, model.ErrTooLate)
	spec = r.Spec("q", "later")
	spec.Retry = 3
	spec.TTL = 20
	spec.Delay = 15
	id = r.Add(spec)
	r.Pass(16)
	_, err = r.S.WorkingOn(r.Now, &id, 0, &r.Fx)
	require.NoError(t, err, "only the time after the delay counts")
	unknown := r.ID("q", false)
	_, err = r.S.WorkingOn(r.Now, &unknown, 0, &r.Fx)
	require.ErrorIs(t, err, model.ErrNoJob)
}

// WORKING and DEQUEUE do not lose an at-most-once job that was never delivered. After its delivery, the job never comes
// back.
func TestAtMostOnce(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := r.Spec("q", "once")
	spec.Retry = 0
	id := r.Add(spec)
	retry, err := r.S.WorkingOn(r.Now, &id, 0, &r.Fx)
	require.NoError(t, err)
	require.Zero(t, retry)
	require.Equal(t, model.Queued, r.Get(id).State)
	require.True(t, r.S.Queues.Dequeue(r.Now, &id, &r.Fx))
	require.True(t, r.S.Enqueue(r.Now, &id, &r.Fx))
	require.Equal(t, []string{"once"}, r.Fetch("q", 1))
	require.False(t, r.S.Enqueue(r.Now, &id, &r.Fx))
	require.False(t, r.S.Nack(r.Now, &id, nil, &r.Fx))
	r.Pass(3600)
	require.Equal(t, model.Active, r.Get(id).State)
	r.Pass(83000)
	_, known := r.S.Queues.Get(&id)
	require.False(t, known)
}

func TestReturnDoesNotCountAsDelivery(t *testing.T) {
	t.Parallel()
	for _, retry := range []uint32{0, 60} {
		r := storetest.NewShard(t)
		spec := r.Spec("q", "x")
		spec.Retry = retry
		id := r.Add(spec)
		r.Fetch("q", 1)
		lease := r.Get(id).NextQueue
		turn := r.Get(id).DeliverySeq
		require.False(t, r.S.Return(r.Now, &id, lease+1, turn, &r.Fx), "the lease of another delivery")
		require.False(t, r.S.Return(r.Now, &id, lease, turn-1, &r.Fx), "another delivery of the same millisecond")
		require.True(t, r.S.Return(r.Now, &id, lease, turn, &r.Fx))
		require.False(t, r.S.Return(r.Now, &id, lease, turn, &r.Fx), "twice")
		j := r.Get(id)
		require.Equal(t, model.Queued, j.State)
		require.Zero(t, j.Nacks+j.Redeliveries)
		st, _ := r.S.Queues.Stat(r.Now, []byte("q"), model.LiveQueues)
		events := &st.Counts.Events
		require.EqualValues(t, 2, events[model.EventQueued])
		require.EqualValues(t, 1, events[model.EventLeft])
		require.EqualValues(t, 1, events[model.EventDelivered])
		require.EqualValues(t, 1, events[model.EventReturned])
		require.Equal(t, []string{"x"}, r.Fetch("q", 1))
	}
}

func TestCounters(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	id := r.Add(r.Spec("m", "1"))
	require.True(t, r.S.Queues.Dequeue(r.Now, &id, &r.Fx))
	require.False(t, r.S.Queues.Dequeue(r.Now, &id, &r.Fx))
	require.True(t, r.S.Enqueue(r.Now, &id, &r.Fx))
	require.False(t, r.S.Enqueue(r.Now, &id, &r.Fx))
	r.Fetch("m", 1)
	require.True(t, r.S.Nack(r.Now, &id, nil, &r.Fx))
	j := r.Get(id)
	require.EqualValues(t, 1, j.Nacks)
	require.EqualValues(t, 1, j.Redeliveries)
	for range math.MaxUint16 + 10 {
		r.S.Queues.Dequeue(r.Now, &id, &r.Fx)
		r.S.Nack(r.Now, &id, nil, &r.Fx)
	}
	require.EqualValues(t, math.MaxUint16, r.Get(id).Nacks, "counters saturate")
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	r.Add(r.Spec("q", "1"))
	spec := r.Spec("q", "2")
	spec.MaxLen = 1
	require.ErrorIs(t, storetest.ErrorOf(r.S.Add(r.Now, spec, &r.Fx)), model.ErrMaxLen)
	spec.MaxLen = 2
	require.NoError(t, storetest.ErrorOf(r.S.Add(r.Now, spec, &r.Fx)))
	require.NoError(t, r.S.SetPause(r.Now, []byte("q"), model.PauseIn, false, &r.Fx))
	require.ErrorIs(t, storetest.ErrorOf(r.S.Add(r.Now, r.Spec("q", "3"), &r.Fx)), model.ErrPaused)
	r.Check()
}

func TestPause(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	require.NoError(t, r.S.SetPause(r.Now, []byte("none"), 0, false, &r.Fx))
	require.Zero(t, r.S.Queues.NumLive())
	require.NoError(t, r.S.SetPause(r.Now, []byte("q"), model.PauseOut, false, &r.Fx))
	r.Add(r.Spec("q", "x"))
	require.Empty(t, r.Fetch("q", 1))
	w := &storetest.Waiter{}
	ticket, err := r.S.Block(r.Now, []byte("q"), model.FetchOptions{}, w, &r.Fx)
	require.NoError(t, err)
	require.NotNil(t, ticket)
	r.Pass(1000)
	require.Equal(t, 1, r.S.Queues.NumLive(), "a paused queue with a waiter stays")
	require.NoError(t, r.S.SetPause(r.Now, []byte("q"), 0, false, &r.Fx))
	require.Equal(t, "x", w.Body)
	require.Len(t, r.Fx.Wakes, 1)
	// If a queue is paused in, its due jobs wait for another RETRY.
	require.NoError(t, r.S.SetPause(r.Now, []byte("q"), model.PauseIn, false, &r.Fx))
	r.Pass(301)
	require.Equal(t, model.Active, r.Get(w.ID).State)
	require.NoError(t, r.S.SetPause(r.Now, []byte("q"), 0, false, &r.Fx))
	r.Pass(300)
	require.Equal(t, model.Queued, r.Get(w.ID).State)
}

func TestWaitersAreServedInOrder(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	var ws []*storetest.Waiter
	var ts []*queues.Ticket
	for range 5 {
		w := &storetest.Waiter{}
		tk, err := r.S.Block(r.Now, []byte("q"), model.FetchOptions{}, w, &r.Fx)
		require.NoError(t, err)
		ws = append(ws, w)
		ts = append(ts, tk)
	}
	r.S.Unblock(ts[1], &r.Fx)
	ws[2].Claim() // this waiter has left, but its ticket is still in the line
	for i, want := range []int{0, 3, 4} {
		r.Add(r.Spec("q", fmt.Sprint(i)))
		require.Equal(t, fmt.Sprint(i), ws[want].Body)
	}
	require.Empty(t, ws[1].Body)
	require.Empty(t, ws[2].Body)
	r.S.Unblock(ts[0], &r.Fx)
	r.Add(r.Spec("q", "left"))
	require.Equal(t, []string{"left"}, r.Fetch("q", 9))
	w := &storetest.Waiter{}
	r.Add(r.Spec("q", "there"))
	tk, err := r.S.Block(r.Now, []byte("q"), model.FetchOptions{}, w, &r.Fx)
	require.NoError(t, err)
	require.Nil(t, tk)
	require.Equal(t, "there", w.Body)
}

func TestFlushWakesWaiters(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	r.Add(r.Spec("q", "x"))
	w := &storetest.Waiter{}
	_, err := r.S.Block(r.Now, []byte("w"), model.FetchOptions{}, w, &r.Fx)
	require.NoError(t, err)
	r.S.Flush(r.Now, 0, 65535, &r.Fx)
	r.Check()
	require.Zero(t, r.S.Jobs()+r.S.Queues.NumLive())
	require.Zero(t, r.S.Table.Used())
	require.Len(t, r.Fx.Wakes, 1)
	require.True(t, w.Claimed)
	require.Empty(t, w.Body)
	_, ok := r.S.Next()
	require.False(t, ok)
}

func TestSweep(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	for i := range 50 {
		r.Add(r.Spec(fmt.Sprint("q", i), "x"))
	}
	held := r.Add(r.Spec("held", "x"))
	for i := range 50 {
		r.Fetch(fmt.Sprint("q", i), 1)
	}
	r.Fetch("held", 1)
	r.Now += 301_000
	r.S.Sweep(r.Now, 300_000, 1000, &r.Fx)
	r.Check()
	require.Zero(t, r.S.Queues.NumLive())
	require.Equal(t, 51, r.S.Jobs(), "unacknowledged jobs stay")
	require.Equal(t, "held", r.Get(held).Queue)
	r.Pass(0)
	require.Equal(t, 51, r.S.Queues.NumLive(), "they return to a queue of the same name")
}

func TestEvictTakesOnlyDeliveredAtMostOnceJobs(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	for i := range 20 {
		spec := r.Spec("q", fmt.Sprint(i))
		if i%2 == 0 {
			spec.Retry = 0
		}
		r.Add(spec)
	}
	r.Fetch("q", 10)
	require.Equal(t, 5, r.S.Evict(r.Now, 100, &r.Fx))
	require.Equal(t, 15, r.S.Jobs())
	require.Zero(t, r.S.Evict(r.Now, 100, &r.Fx))
	r.Check()
}

type quota int

func (q *quota) Take() bool { *q--; return *q >= 0 }

func (q *quota) Give() { *q++ }

func TestQueueQuota(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	left := quota(2)
	r.S = storetest.NewBareShard(r.Now, model.Limits{Queues: &left})
	r.Add(r.Spec("a", ""))
	r.Add(r.Spec("b", ""))
	require.ErrorIs(t, storetest.ErrorOf(r.S.Add(r.Now, r.Spec("c", ""), &r.Fx)), model.ErrTooManyQueues)
	_, err := r.S.Fetch(r.Now, []byte("c"), model.FetchOptions{}, 1, &r.Fx, nil)
	require.ErrorIs(t, err, model.ErrTooManyQueues)
	left = 0
	r.S.Flush(r.Now, 0, 65535, &r.Fx)
	require.EqualValues(t, 2, left)
}

// The end of a pause is also sent to nodes whose link has stopped answering. They may have heard of the pause.
func TestPauseIsSentToSilentLinks(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	r.S.SetView(&model.View{Known: nodeset.Of(1, 2), Reachable: nodeset.Of(1), Ready: nodeset.Of(1)})
	for _, p := range []model.Pause{model.PauseOut, 0} {
		require.NoError(t, r.S.SetPause(r.Now, []byte("q"), p, true, &r.Fx))
		require.Len(t, r.Fx.Outbox.Mail, 1)
		require.Equal(t, nodeset.Of(1, 2), r.Fx.Outbox.Mail[0].To)
		r.Fx.Outbox.Reset()
	}
}

func TestEvictSparesAJobWhoseHandoverMayBeRefused(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	giver := m.Nodes[0]
	id, _ := giver.Add(m.Spec("q", "once", 1, 1, 0))
	giver.Apply(func(s *protocol.Shard) {
		protocol.HandOverFirst(s, m.Now, s.Queues.Lookup([]byte("q")), giver.S.Table.View().Known.At(0), &giver.Fx)
		require.True(t, s.Table.HandedOver(s.Table.Handle(&id)))
		require.Zero(t, s.Evict(m.Now, 10, &giver.Fx))
	})
	m.Pass(100) // no consumer there needs it
	require.Equal(t, "queued", m.States(id)[0])
}
