package task

import (
	"context"
	"time"

	"github.com/disqo/disqo/client/internal/stepstate"
)

// Sleep lets the task go on after this time, counted from the first delivery that gets here. Until then it returns [ErrSuspended], which the task
// should return. A sleep occupies no handler and uses no try, and the job does not expire meanwhile.
func Sleep(ctx context.Context, name string, d time.Duration) error {
	return SleepUntil(ctx, name, journalOf(ctx).now().Add(d))
}

// SleepUntil is like [Sleep], but ends at a time. Once the sleep has begun, a later delivery cannot change that time.
func SleepUntil(ctx context.Context, name string, t time.Time) error {
	j := journalOf(ctx)
	return j.alone(name, stepstate.Sleep, func(e stepstate.Entry) error {
		if e.Kind == stepstate.None {
			e = stepstate.Entry{Kind: stepstate.Sleep, Until: t.Truncate(time.Millisecond)}
			if err := j.note(name, e); err != nil {
				return err
			}
		}
		if rest := e.Until.Sub(j.now()); rest > 0 {
			return j.delivery.Sleep(rest, false)
		}
		return nil
	})
}
