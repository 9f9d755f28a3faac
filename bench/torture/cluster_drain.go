package torture

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/disqo/disqo/server/tests/process"
)

// drainPoll is the time between two looks at the queues.
const drainPoll = 200 * time.Millisecond

// drain fetches and acknowledges all jobs. Then it checks that the nodes have deleted them.
func (t *clusterTorture) drain(ctx context.Context) error {
	begun := time.Now()
	stop := t.load.run(ctx, false)
	err := t.waitDrained(ctx)
	stop()
	if err != nil {
		return fmt.Errorf("drain: %w", err)
	}
	t.run.Drain = time.Since(begun)
	if err := t.nodes.forget(ctx); err != nil {
		return err
	}
	return t.waitEmpty(ctx)
}

// waitDrained waits until no more jobs come. This is so if no job is missing, none came for quietFor, and all queues
// are empty. It gives up if no job came for DrainTimeout.
func (t *clusterTorture) waitDrained(ctx context.Context) error {
	begun := time.Now()
	for {
		if err := t.wait(ctx, "drain", drainPoll); err != nil {
			return err
		}
		idle := time.Since(t.load.deliver.lastDelivery(begun))
		switch {
		case idle > t.o.DrainTimeout:
			return nil
		case idle > quietFor && t.check.Missing() == 0:
			queued, err := t.queued(ctx)
			if err == nil && queued == 0 {
				return nil
			}
		case time.Since(begun) > drainWithin:
			return fmt.Errorf("jobs still come after %s", drainWithin)
		}
	}
}

// queued returns how many jobs are queued on all nodes together.
func (t *clusterTorture) queued(ctx context.Context) (sum int, err error) {
	for i := range t.nodes.all {
		text, err := t.nodes.queueLength(ctx, i)
		if err != nil {
			return 0, err
		}
		n, err := strconv.Atoi(text)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// waitEmpty waits up to restWithin until no node has a job. It records the jobs that are left.
func (t *clusterTorture) waitEmpty(ctx context.Context) error {
	begun, c := time.Now(), t.run.Cluster
	for {
		c.Left = c.Left[:0]
		dry, whole := true, true
		for i := range t.nodes.all {
			text, err := t.nodes.ask(ctx, i, "INFO")
			if err != nil {
				return fmt.Errorf("INFO of node %d: %w", i+1, errors.Join(err, t.nodes.ended()))
			}
			left, err := strconv.Atoi(process.Field(text, "registered_jobs"))
			if err != nil {
				return fmt.Errorf("registered_jobs of node %d: %w", i+1, err)
			}
			c.Left = append(c.Left, left)
			dry = dry && left == 0
			whole = t.nodes.check(ctx, i) == nil && whole
		}
		c.Rest, c.Whole = time.Since(begun), whole
		if dry && whole || c.Rest > restWithin {
			return nil
		}
		if err := t.wait(ctx, "rest", drainPoll); err != nil {
			return err
		}
	}
}
