package torture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/disqo/disqo/server/tests/process"
)

// Waits of a drain. A job that was not acknowledged comes again after one second. A delayed job comes two seconds after
// its ADDJOB.
const (
	quietFor    = 3 * time.Second // without a delivery, if no job is missing
	quietPoll   = 20 * time.Millisecond
	drainWithin = 10 * time.Minute
)

// drain starts the broker, fetches and acknowledges all jobs, and kills it. Then it starts the broker again to check
// that no job comes back.
func (k *killer) drain(ctx context.Context) error {
	for _, name := range []string{"drain", "look again"} {
		begun := time.Now()
		p, err := process.Start(ctx, k.prog)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		run := k.load.start(ctx, p.Addr, killWork{longLived: true})
		err = k.untilQuiet(ctx, p, run)
		run.stop()
		err = errors.Join(err, run.wait())
		p.Kill()
		k.check.Cut()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		took := time.Since(begun)
		k.run.Drain += took
		fmt.Fprintf(k.o.Progress, "%s  %d ms  missing %d\n", name, took.Milliseconds(), k.check.Missing())
	}
	return nil
}

// untilQuiet waits until no more jobs come.
func (k *killer) untilQuiet(ctx context.Context, p *process.Process, run *killRun) error {
	tick := time.NewTicker(quietPoll)
	defer tick.Stop()
	begun := time.Now()
	for {
		idle := time.Since(k.load.lastDelivery(begun))
		switch {
		case idle > k.o.DrainTimeout, idle > quietFor && k.check.Missing() == 0:
			return nil
		case time.Since(begun) > drainWithin:
			return fmt.Errorf("jobs still come after %s", drainWithin)
		}
		select {
		case <-p.Exited():
			return clientFailed(p)
		case <-run.failed:
			return clientFailed(p)
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}
