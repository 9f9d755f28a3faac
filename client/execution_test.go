package client

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
)

// A job that arrives again stays away for as long as its earlier handler has been cancelled, within bounds.
func TestDelayOfRepeatedJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &handler{run: newRun(t.Context(), &Worker{Client: &Client{}})}
		arrive := func() *Job {
			j := &Job{ID: "0000"} // RETRY 0, so that it is not renewed
			h.accept(j)
			return j
		}
		delay := func() time.Duration {
			delay, _ := arrive().execution.claim()
			return delay
		}
		first := arrive()
		first.execution.claim()
		time.Sleep(time.Minute)
		require.Equal(t, time.Second, delay())
		first.lease.end(ErrLeaseLost)
		require.Equal(t, time.Second, delay())
		time.Sleep(3900 * time.Millisecond)
		require.Equal(t, 3*time.Second, delay())
		time.Sleep(time.Minute)
		require.Equal(t, 10*time.Second, delay())
		first.execution.end()
		require.Zero(t, delay())
	})
}

var globalWorker Worker

func TestActivityLivesWithItsWorker(t *testing.T) {
	require.Same(t, activityOf(&globalWorker), activityOf(&globalWorker))
	copied := new(globalWorker)
	require.NotSame(t, activityOf(&globalWorker), activityOf(copied))
	key := weak.Make(copied)
	require.Eventually(t, func() bool {
		runtime.GC()
		_, kept := activities.Load(key)
		return !kept
	}, time.Minute, time.Millisecond)
}
