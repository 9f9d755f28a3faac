package tlsgate

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// cost is the processor time of a handshake. The tests sleep for it, in virtual time.
const cost = 2 * time.Millisecond

func newTurns(procs int) *turns { return &turns{procs: func() int { return procs }} }

func stays() bool { return false }

// compute takes a first turn for some time, and reports whether it got one.
func compute(ctx context.Context, ts *turns, d time.Duration, hasLeft func() bool) bool {
	if ts.takeFirst(ctx, hasLeft) != nil {
		return false
	}
	began := time.Now()
	time.Sleep(d)
	ts.end(began)
	return true
}

func TestBurstTakesHalfOfTheProcessors(t *testing.T) {
	for _, procs := range []int{1, 2, 3, 8} {
		synctest.Test(t, func(t *testing.T) {
			const clients = 1000
			ts := newTurns(procs)
			began := time.Now()
			var all sync.WaitGroup
			for range clients {
				all.Go(func() { assert.True(t, compute(t.Context(), ts, cost, stays)) })
			}
			synctest.Wait()
			ts.mu.Lock()
			assert.Equal(t, (procs+1)/2, ts.running)
			ts.mu.Unlock()
			all.Wait()
			require.InDelta(t, 2*clients*cost/time.Duration(procs), time.Since(began), float64(2*burstMax), "%d processors", procs)
		})
	}
}

func TestNobodyWaitsWithoutAStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTurns(1)
		for range 100 {
			began := time.Now()
			for range 4 {
				compute(t.Context(), ts, cost, stays)
			}
			require.Equal(t, 4*cost, time.Since(began))
			time.Sleep(4 * cost)
		}
	})
}

// Four times as many clients arrive as can be served, and each gives up after a second.
func TestClientsGetThroughALastingStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const storm = 10 * time.Second
		ts := newTurns(1)
		var all sync.WaitGroup
		var prompt atomic.Int64
		var patientWaited time.Duration
		for i := range int(storm / (cost / 2)) {
			came := time.Now()
			all.Go(func() {
				gaveUp := func() bool { return time.Since(came) >= time.Second }
				if compute(t.Context(), ts, cost, gaveUp) && time.Since(came) < 100*time.Millisecond {
					prompt.Add(1)
				}
			})
			if i == 3000 {
				all.Go(func() {
					compute(t.Context(), ts, cost, stays)
					patientWaited = time.Since(came)
				})
				synctest.Wait()
				all.Go(func() { compute(t.Context(), ts, cost, stays) }) // the patient client is not the newest
			}
			time.Sleep(cost / 2)
		}
		ts.mu.Lock()
		assert.LessOrEqual(t, len(ts.fresh), int((time.Second+leftCheckEvery)/(cost/2)), "those that have left do not pile up")
		ts.mu.Unlock()
		all.Wait()
		capacity := int64(storm / (2 * cost))
		require.Greater(t, prompt.Load(), capacity*2/3)
		require.Less(t, patientWaited, 2*time.Second)
	})
}

func TestBegunHandshakeComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTurns(1)
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() { compute(t.Context(), ts, cost, stays) })
		}
		synctest.Wait()
		asked := time.Now()
		require.NoError(t, ts.takeNext(t.Context()))
		assert.Equal(t, cost, time.Since(asked))
		ts.end(time.Now())
		all.Wait()
	})
}

func TestFreezeDuringATurnCausesNoLongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTurns(1)
		compute(t.Context(), ts, 5*time.Second, stays)
		thawed := time.Now()
		compute(t.Context(), ts, 0, stays)
		require.LessOrEqual(t, time.Since(thawed), chargeMax)
	})
}

func TestEndedWaitsLoseNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTurns(1)
		ctx, cancel := context.WithTimeout(t.Context(), 10*cost)
		defer cancel()
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() { compute(ctx, ts, cost, func() bool { return i%2 == 0 }) })
			all.Go(func() {
				if ts.takeNext(ctx) == nil {
					ts.end(time.Now())
				}
			})
		}
		all.Wait()
		require.Zero(t, ts.running+len(ts.fresh)+len(ts.begun))
	})
}
