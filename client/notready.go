package client

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/disqo/disqo/client/internal/stepstate"
)

const (
	deployTime  = time.Hour        // after a job was due or its sleep has ended, in which NotReady uses up no try
	unknownWait = 10 * time.Second // if SHOW does not say when the job was due
)

// NotReady returns an error that says that this worker cannot run the job, but that a later version of it may. The job comes again with
// err as its reason, after a wait that grows from 1 to 300 seconds. That uses up a try only if the job has been due for more than an
// hour. The job does not expire meanwhile, unless its TTL is less than a day.
func NotReady(err error) error {
	if err == nil {
		err = errors.New("not ready")
	}
	return &notReady{err}
}

type notReady struct{ error }

func (n *notReady) Unwrap() error { return n.error }

// awaitDeploy is the verdict for a job whose handler has returned NotReady.
func (h *handler) awaitDeploy(ctx context.Context, j *Job, err error) verdict {
	if !j.hasDeadline() {
		j.revision.ttl = max(j.revision.ttl, usualTTL)
	}
	wait := unknownWait
	if shown, known := h.show(ctx, j); known {
		due := time.Unix(shown.numbers["delay"], shown.numbers["ctime"])
		if woke, _ := stepstate.Waits(j.Body); j.Task() != "" && woke.After(due) {
			due = woke
		}
		now := cmp.Or(shown.numbers["delivered-at"], time.Now().UnixMilli()) // by the broker's clock, if it has noted that
		wait = time.UnixMilli(now).Sub(due)
	}
	if wait > deployTime {
		return h.fail(ctx, j, err)
	}
	h.logFor(j).Warn("disqo: a job is given back, because this worker cannot run it", "error", err)
	delay := whole(min(max(wait, firstBackoff), longestBackoff))
	return verdict{command: "NACK", options: []any{"REASON", reasonOf(err), "FREE", "DELAY", delay}, outcome: deferred}
}
