package sim

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// Total has the sums of many simulations.
type Total struct {
	Seeds      int
	Simulated  time.Duration // simulated time of all clusters
	Took       time.Duration
	Events     int
	Added      int
	Refused    int
	Unknown    int
	Delivered  int
	Duplicates int
	Acked      int
	Checks     Checks
	Failed     *Result // the failure with the lowest seed, or nil
}

// String returns the sums as one line.
func (t *Total) String() string {
	failed := "0 failures"
	if t.Failed != nil {
		failed = fmt.Sprintf("FAILED: seed %d: %v", t.Failed.Seed, t.Failed.Failure)
	}
	return fmt.Sprintf("%d seeds, %.1f cluster-hours in %v (%.0f : 1), %d added, %d refused, %d unknown, %d delivered, %d duplicates, %d acked: %s",
		t.Seeds, t.Simulated.Hours(), t.Took.Round(time.Second), t.Rate(), t.Added, t.Refused, t.Unknown, t.Delivered, t.Duplicates, t.Acked, failed)
}

// Rate returns how many times faster than real time the simulations ran.
func (t *Total) Rate() float64 { return t.Simulated.Seconds() / max(t.Took.Seconds(), 1e-3) }

// seedTimeout is the real time after which a simulation counts as an endless loop. One takes seconds.
const seedTimeout = 15 * time.Minute

// Many simulates the seeds from o.Seed on, and runs workers simulations at a time. It ends after a number of seeds,
// when ctx ends, or at the first failure. If seeds is 0, their number is unlimited. After each simulation it calls
// progress with the sums so far, never two calls at a time.
func Many(ctx context.Context, o Options, seeds, workers int, progress func(*Total)) *Total {
	return manyWhile(ctx, o, seeds, workers, func(r *Result, total *Total) bool {
		progress(total)
		return r.Failure == nil
	})
}

// manyWhile runs seeds in parallel. After each simulation, goOn decides whether more of them begin.
func manyWhile(ctx context.Context, o Options, seeds, workers int, goOn func(*Result, *Total) bool) *Total {
	var (
		mu    sync.Mutex
		total = Total{Checks: Checks{}}
		next  atomic.Int64
		wg    sync.WaitGroup
		began = time.Now()
	)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for range workers {
		wg.Go(func() {
			for ctx.Err() == nil {
				k := next.Add(1) - 1
				if seeds > 0 && k >= int64(seeds) {
					return
				}
				one := o
				one.Seed += uint64(k)
				watchdog := time.AfterFunc(max(seedTimeout, o.Time), func() {
					debug.SetTraceback("all")
					panic(fmt.Sprintf("sim: seed %d does not end", one.Seed))
				})
				r := runAndCompare(one)
				watchdog.Stop()
				mu.Lock()
				total.add(r)
				total.Took = time.Since(began)
				if !goOn(r, &total) {
					cancel()
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return &total
}

func (t *Total) add(r *Result) {
	t.Seeds++
	t.Simulated += r.Simulated
	t.Events += r.Events
	t.Added += r.Added
	t.Refused += r.Refused
	t.Unknown += r.Unknown
	t.Delivered += r.Delivered
	t.Duplicates += r.Duplicates
	t.Acked += r.Acked
	t.Checks.add(r.Checks)
	if r.Failure != nil && (t.Failed == nil || r.Seed < t.Failed.Seed) {
		t.Failed = r
	}
}
