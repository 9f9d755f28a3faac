package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	reportWait  = 2 * time.Second // how long a handler waits for a report that must be repeated
	reportPause = time.Second     // the longest pause between repetitions; after an outage, other workers soon get the job
	backlogMax  = 1000            // reports that a worker repeats at once; more hold up their handlers
)

// report tells the broker how a job has ended.
type report struct {
	verdict
	job      *Job
	revision revision
	success  bool      // it goes without the token, so it counts however late it is
	first    *node     // to ask
	until    time.Time // the end of the lease, after which only a success or a new body is repeated

	fetches bool // the first attempt also asks for the next job of the handler
	next    *Job // the job that it has brought; nil: none

	accepted bool // a node has replied that the report has had its effect
}

// newReport stops the lease of a job, and returns a report that also saves its steps.
func (h *handler) newReport(j *Job, v verdict, changes revision) *report {
	steps := j.lease.checkpoint.Load()
	if steps != nil && v.command == "BURY" {
		steps.beforeBury()
	}
	r := &report{job: j, verdict: v, revision: changes}
	r.first, r.until = j.lease.stop()
	if steps != nil && v.command == "NACK" {
		steps.revise(r)
	}
	return r
}

// backlog has the reports that a worker repeats in the background.
type backlog struct {
	slots     chan struct{}
	succeeded sync.Map // IDs of finished jobs, which must not run again if they arrive before their report gets through
}

// report sends a report at least once. If no node takes it, it is repeated in the background, at most until StopTime is over.
func (h *handler) report(r *report) {
	err := h.send(context.Background(), r)
	if err == nil {
		r.job.release()
		h.afterReport(r)
		return
	}
	id := r.job.ID
	if r.success {
		h.backlog.succeeded.Store(id, nil)
	}
	h.backlog.slots <- struct{}{}
	pending, done := context.WithCancel(h.handling)
	h.spawn(func() {
		defer done()
		h.repeat(h.handling, r, err)
		r.job.release()
		h.afterReport(r)
		<-h.backlog.slots
		if r.success { // a delivery may still be on its way
			time.AfterFunc(h.w.Client.answerTime, func() { h.backlog.succeeded.Delete(id) })
		}
	})
	if r.next == nil { // otherwise that job would wait
		pause(pending, reportWait)
	}
}

// repeat sends a report that has failed with err until a node takes it.
func (h *handler) repeat(ctx context.Context, r *report, err error) {
	if !r.success && r.revision.body == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.until)
		defer cancel()
	}
	for wait := idlePause; err != nil && pause(ctx, wait); wait = min(2*wait, reportPause) {
		err = h.send(ctx, r)
	}
	if err != nil {
		h.logUnheard(r, err)
	}
}

// send tries to deliver a report. It returns an error only if a repetition may help.
func (h *handler) send(ctx context.Context, r *report) error {
	c := h.w.Client
	j := r.job
	name := j.ID
	if !r.success {
		name = j.delivery()
	}
	words := slices.Concat([]any{r.command, name}, r.options, r.revision.options(r.command))
	changed, err := c.tellBy(ctx, r.first, c.answerTime, func(ctx context.Context, n *node) *redis.Cmd {
		return h.sendTo(ctx, n, r, words)
	})
	switch {
	case err == nil:
		// The reply to NACK or BURY for a job with RETRY 0 is always 0, but no other worker can have that job.
		alwaysZero := !j.retries() && r.command != "ACKJOB"
		r.accepted = changed.value > 0 || alwaysZero
		if changed.value == 0 && j.retries() {
			h.logFor(j).Warn("disqo: another worker may have the job by now, or it was cancelled", "command", r.command)
		}
	case h.simplify(r, err):
		return h.send(ctx, r)
	case isRefusal(err):
		h.logUnheard(r, err)
	default:
		return err
	}
	return nil
}

// sendTo makes one round trip with a report. A job is fetched only at the node that the supply would ask, or else a busy worker would
// never return to that one.
func (h *handler) sendTo(ctx context.Context, n *node, r *report, words []any) *redis.Cmd {
	key := laneKey{command: r.command, queue: r.job.Queue}
	if r.fetches && h.w.Client.nodes.comesFirst(n) {
		key.worker = h.w
	}
	r.fetches = false
	if key.worker == nil && r.command != "ACKJOB" {
		return n.redis.do(ctx, words...)
	}
	reply, next := n.share(ctx, key, words)
	if next != nil {
		h.w.Client.isolation.add(1)
		h.accept(next)
		r.next = next
	}
	return reply
}

// simplify removes the part of a report that a node may have refused, and reports whether there was one.
func (h *handler) simplify(r *report, err error) bool {
	begins := func(option string) bool { return len(r.options) > 0 && r.options[0] == option }
	log := h.logFor(r.job).With("error", err)
	unrevised := len(r.revision.options(r.command)) > 0 && refusesRevision(err)
	switch {
	case begins("RESULT") && (isRefusal(err) || isFull(err)):
		h.dropResult(r.job, err)
		r.options = nil
	case unrevised && r.revision.instead != nil:
		r.verdict = r.revision.instead(err)
		r.revision = revision{}
	case unrevised:
		log.Error("disqo: a job is given back without its new body and TTL")
		r.revision = revision{}
	case begins(restGroup) && isRefusal(err):
		log.Error("disqo: a job is postponed without its group")
		r.options = r.options[1:]
	default:
		return false
	}
	return true
}

func (h *handler) logUnheard(r *report, err error) {
	h.logFor(r.job).Error("disqo: the broker did not hear how a job ended, so it comes again", "command", r.command, "error", err)
}
