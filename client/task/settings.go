package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
)

// QueueSettings are the settings of QSET, which docs/reference/queue-settings.md describes. A field with the zero value is not set. Times
// are rounded up to seconds.
type QueueSettings struct {
	// Defaults for new jobs, as the options with these names. A back-off needs both of its times.
	TTL, Retry, Keep             time.Duration
	MaxTries                     int
	BackoffFirst, BackoffLongest time.Duration

	MaxCrashes int    // a job is dead after it has crashed this many workers
	OnExpire   string // "dead" or "drop"

	// Quotas, beyond which new jobs are refused.
	MaxJobs, GroupMaxJobs int
	MaxBytes              int64

	// Limits on deliveries, for the queue and for each of its groups.
	Rate, GroupRate     Rate
	Burst               int // deliveries beyond Rate after a quiet time
	Active, GroupActive int // jobs that run at once

	// After BreakerFailures failures in a row, the queue delivers nothing for BreakerPause.
	BreakerFailures int
	BreakerPause    time.Duration

	Fair    bool // groups take turns
	Ordered bool // each group runs one job at a time, in order
}

// Rate allows so many deliveries in a time, which must be whole seconds.
type Rate struct {
	Jobs int
	Per  time.Duration
}

// words returns the arguments of QSET after the pattern. The broker checks their values.
func (s QueueSettings) words() (words []any, err error) {
	if min(s.TTL, s.Retry, s.Keep, s.BackoffFirst, s.BackoffLongest, s.BreakerPause, s.Rate.Per, s.GroupRate.Per) < 0 {
		return nil, errors.New("a time cannot be negative")
	}
	if s.Rate.Per%time.Second != 0 || s.GroupRate.Per%time.Second != 0 { // rounding would change the rate
		return nil, errors.New("the time of a Rate must be whole seconds")
	}
	one := func(name string, n int64) {
		if n != 0 {
			words = append(words, name, n)
		}
	}
	two := func(name string, n int64, d time.Duration) {
		if n != 0 || d != 0 {
			words = append(words, name, n, seconds(d))
		}
	}
	one("TTL", seconds(s.TTL))
	one("RETRY", seconds(s.Retry))
	one("KEEP", seconds(s.Keep))
	one("MAXTRIES", int64(s.MaxTries))
	two("BACKOFF", seconds(s.BackoffFirst), s.BackoffLongest)
	one("MAXCRASHES", int64(s.MaxCrashes))
	one("MAXJOBS", int64(s.MaxJobs))
	one("GROUPMAXJOBS", int64(s.GroupMaxJobs))
	one("MAXBYTES", s.MaxBytes)
	two("RATE", int64(s.Rate.Jobs), s.Rate.Per)
	two("GROUPRATE", int64(s.GroupRate.Jobs), s.GroupRate.Per)
	one("BURST", int64(s.Burst))
	one("ACTIVE", int64(s.Active))
	one("GROUPACTIVE", int64(s.GroupActive))
	two("BREAKER", int64(s.BreakerFailures), s.BreakerPause)
	if s.OnExpire != "" {
		words = append(words, "ONEXPIRE", s.OnExpire)
	}
	if s.Fair {
		words = append(words, "FAIR")
	}
	if s.Ordered {
		words = append(words, "ORDERED")
	}
	return words, nil
}

// queueDefaults are the settings of a queue that the package's own defaults must not override. 0 means that the queue has none.
type queueDefaults struct {
	maxTries int64
	keep     int64 // in seconds
}

func readDefaults(ctx context.Context, c *client.Client, queue string) (d queueDefaults, err error) {
	reply, err := c.Do(ctx, "QGET", queue)
	if err != nil && !errors.Is(err, redis.Nil) {
		return d, fmt.Errorf("cannot read the settings of queue %q: %w", queue, err)
	}
	d.maxTries, _ = field(reply, "maxtries").(int64)
	d.keep, _ = field(reply, "keep").(int64)
	return d, nil
}
