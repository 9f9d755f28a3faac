package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"
)

const (
	// A job without a back-off of its own comes again at once after its first failure, waits for firstBackoff after the
	// second, and twice as long after each further one.
	firstBackoff   = time.Second
	longestBackoff = 300 * time.Second

	// These come first among the options of a report.
	restGroup  = "GROUP"
	yieldPlace = "YIELD"
	asFailure  = "FAILED"
)

// verdict is the command that tells the broker how a job has ended.
type verdict struct {
	command string
	options []any
	outcome runOutcome
	failure error // nil: the try has not failed
}

// judge returns the verdict for a job whose handler has returned err. The lease is still being renewed.
func (h *handler) judge(ctx context.Context, j *Job, err error) verdict {
	if err == nil {
		return h.succeed(j)
	}
	givenBack := verdict{command: "NACK", options: []any{"FREE"}, outcome: interrupted}
	if errors.Is(context.Cause(ctx), ErrStopped) {
		h.logFor(j).Warn("disqo: a job is given back, because the worker stops")
		return givenBack
	}
	retry, retries := errors.AsType[*retryAfter](err)
	if later, ok := errors.AsType[postponed](err); ok && !retries {
		if h.mayComeAtOnce(later.wait) {
			return later.verdict("FREE")
		}
		return h.postpone(ctx, j, later)
	}
	switch {
	case ctx.Err() != nil:
		h.logFor(j).Warn("disqo: a job is given back, because its lease was lost or it was cancelled", "error", err)
		return givenBack
	case !j.retries():
	case retries:
		return h.retry(ctx, j, err, retry.wait)
	case lacksRoom(err):
		h.logFor(j).Warn("disqo: a job is postponed, because its follow-up was refused", "error", err)
		return h.postpone(ctx, j, h.w.Client.untilRoom(ctx, j.Queue))
	case errors.As(err, new(*notReady)):
		return h.awaitDeploy(ctx, j, err)
	}
	return h.fail(ctx, j, err)
}

func (h *handler) succeed(j *Job) verdict {
	return verdict{command: "ACKJOB", options: h.resultOption(j), outcome: succeeded}
}

// mayComeAtOnce allows a wait of 0 once a second. More often, the job would spin.
func (h *handler) mayComeAtOnce(wait time.Duration) bool {
	if wait > 0 || time.Since(h.postponedAt) < time.Second {
		return false
	}
	h.postponedAt = time.Now()
	return true
}

// noteFailure logs a failure, and returns its verdict without a delay.
func (h *handler) noteFailure(j *Job, err error) verdict {
	h.logFor(j).Error("disqo: a job failed", "try", j.Tries+1, "error", err)
	v := verdict{command: "NACK", options: []any{"REASON", reasonOf(err)}, outcome: failed, failure: err}
	if errors.As(err, new(*buried)) {
		v.command = "BURY"
	} else if errors.As(err, new(*failedForGood)) {
		v.command = "ACKJOB"
		v.options[0] = asFailure
	}
	return v
}

// fail is the verdict for a job that failed.
func (h *handler) fail(ctx context.Context, j *Job, err error) verdict {
	v := h.noteFailure(j, err)
	if v.command != "NACK" {
		return v
	}
	if j.Tries == 0 {
		if _, known := j.knownLastTry(); !known && h.w.OnDead != nil {
			h.show(ctx, j) // after the report, another worker may finish the job before the broker is asked
		}
		return v
	}
	if shown, known := h.show(ctx, j); !known {
		pause(ctx, firstBackoff) // a DELAY could cut the job's own back-off short
	} else if shown.numbers["backoff-base"] == 0 {
		v.options = append(v.options, "DELAY", whole(min(firstBackoff<<min(j.Tries-1, 16), longestBackoff)))
	}
	return v
}

// retry is the verdict for a job whose handler has returned RetryAfter.
func (h *handler) retry(ctx context.Context, j *Job, err error, d time.Duration) verdict {
	if endsJob(err) {
		return h.noteFailure(j, err)
	}
	if h.mayComeAtOnce(d) {
		v := h.noteFailure(j, err)
		v.options = append(v.options, "DELAY", 0)
		return v
	}
	d = max(d, time.Second)
	shown, known := h.show(ctx, j)
	if last, _ := j.knownLastTry(); !last {
		if missesDeadline(j, shown, known, d) {
			return h.noteFailure(j, Bury(fmt.Errorf("retried beyond its TTL: %w", err)))
		}
		h.outlast(ctx, j, shown, known, d, 1)
	}
	v := h.noteFailure(j, err)
	v.options = append(v.options, "DELAY", whole(d))
	return v
}

// endsJob reports whether err has Bury or Fail in its chain.
func endsJob(err error) bool {
	return errors.As(err, new(*buried)) || errors.As(err, new(*failedForGood))
}

// postpone is the verdict for a job that shall come again later.
func (h *handler) postpone(ctx context.Context, j *Job, later postponed) verdict {
	d := max(later.wait, time.Second)
	shown, known := h.show(ctx, j)
	switch {
	case !j.retries():
		return h.fail(ctx, j, errors.New("a job with Retry 0 cannot be postponed"))
	case missesDeadline(j, shown, known, d):
		return h.fail(ctx, j, Bury(errors.New("postponed beyond its TTL")))
	}
	h.outlast(ctx, j, shown, known, d, 0)
	return later.verdict("DELAY", whole(d), "FREE")
}

// hasDeadline reports whether the producer has given the job a TTL that must not be extended.
func (j *Job) hasDeadline() bool { return j.ttl() < usualTTL }

func missesDeadline(j *Job, shown fields, known bool, d time.Duration) bool {
	return j.hasDeadline() && known && shown.numbers["ttl"] <= whole(d)
}

// outlast gives a job a longer TTL if it would expire during a delay. usedTries is 1 if this run counts as a try, and otherwise 0.
func (h *handler) outlast(ctx context.Context, j *Job, shown fields, known bool, d time.Duration, usedTries int64) {
	left := whole(j.ttl())
	if known {
		left = shown.numbers["ttl"] - shown.numbers["retry"]
		shown.numbers["tries"] += usedTries
	}
	if j.hasDeadline() || left > whole(d) || errors.Is(context.Cause(ctx), ErrLeaseLost) {
		return
	}
	ttl := min(whole(d)+h.w.Client.defaultsOf(ctx, j.Queue).ttl, math.MaxUint32)
	j.revision.ttl = max(j.revision.ttl, time.Duration(ttl)*time.Second)
	j.revision.instead = func(error) verdict { return h.replace(ctx, j, shown, d) }
}

// replace is the verdict for a delayed job whose TTL the broker cannot extend. The job's group does not rest: that
// takes a job that waits after a NACK.
func (h *handler) replace(ctx context.Context, j *Job, shown fields, d time.Duration) verdict {
	once := Unique(j.key("replacement"), stepKeyTime)
	id, err := h.w.Client.Add(context.WithoutCancel(ctx), j.Queue, j.nextBody(), append(sameOptions(shown), Delay(d), once)...)
	if err != nil {
		return h.fail(ctx, j, fmt.Errorf("postponed beyond its TTL, but no new job can replace it: %w", err))
	}
	h.logFor(j).Info("disqo: a job is postponed beyond its TTL, so a new one replaces it", "new", id)
	return verdict{command: "ACKJOB", outcome: deferred}
}

// sameOptions returns the options that make a job like the one with these fields of SHOW, with the tries that it has left.
func sameOptions(shown fields) (options []Option) {
	if group := shown.texts["group"]; group != "" {
		options = append(options, Group(group))
	}
	fields := shown.numbers
	for field, word := range map[string]string{"retry": "RETRY", "priority": "PRIORITY", "repl": "REPLICATE"} {
		if n, ok := fields[field]; ok {
			options = append(options, number(word, n))
		}
	}
	if keep := fields["keep"]; keep > 0 {
		options = append(options, number("KEEP", keep))
	}
	if most := fields["max-tries"]; most > 0 {
		options = append(options, MaxTries(int(max(1, most-fields["tries"]))))
	}
	if first := fields["backoff-base"]; first > 0 {
		options = append(options, Backoff(time.Duration(first)*time.Second, time.Duration(fields["backoff-max"])*time.Second))
	}
	return options
}

// show returns what the broker knows about a job. A user without the right to ask is warned once.
func (h *handler) show(ctx context.Context, j *Job) (shown fields, known bool) {
	shown, err := h.w.Client.show(ctx, j)
	if isRefusal(err) {
		h.warnShow.Do(func() {
			h.logFor(j).Warn("disqo: the user needs +show. Without it, a job that fails holds up its handler for a second, "+
				"a postponed one can expire, and OnDead misses the last try", "error", err)
		})
	}
	return shown, err == nil
}
