package client

import (
	"context"
	"errors"
	"strconv"
	"time"
)

// Job is a job that a worker has got.
type Job struct {
	ID    string
	Queue string
	Body  []byte
	Tries int   // earlier deliveries that failed or whose lease ran out; it may be too low after a fault, but never too high
	Kicks int   // how often the job was put back after it had died
	Token int64 // grows with each delivery of the job, so a database can refuse what a late worker writes

	client *Client
	got    time.Time
	node   *node // that delivered it
	hold   *hold // nil: the job is not held
	lease  *lease
	limit  timeLimit

	execution *execution // nil: a test has made the job

	expiries int // leases that ran out
	crashes  int // connections that closed while they held the job

	result   []byte // nil: none
	revision revision
}

// Group returns the key of the job's group, "" if it has none. It asks the broker, so call it while the handler runs.
func (j *Job) Group(ctx context.Context) (string, error) {
	if j.client == nil { // a test has made the job
		return "", nil
	}
	shown, err := j.client.show(ctx, j)
	return shown.texts["group"], err
}

// release is called once, when the worker has done with the job.
func (j *Job) release() {
	if j.hold != nil {
		j.hold.release()
	}
}

// delivery returns how commands name this delivery of the job.
func (j *Job) delivery() string { return j.ID + ":" + strconv.FormatInt(j.Token, 10) }

// tag returns the end of the job's id: its TTL in minutes, made odd if the job has a RETRY, and even if not.
func (j *Job) tag() uint64 {
	n, _ := strconv.ParseUint(j.ID[max(0, len(j.ID)-4):], 16, 16)
	return n
}

// retries reports whether the job comes again if it is not acknowledged.
func (j *Job) retries() bool { return j.tag()%2 == 1 }

// ttl returns the TTL with which the job was added, to within two minutes. An id can say at most 45 days.
func (j *Job) ttl() time.Duration { return time.Duration(j.tag()&^1) * time.Minute }

// parseJob returns the job in a row of the reply to GETJOB with the options of getJobs, nil if there is none.
func parseJob(row any) *Job {
	f, _ := row.([]any)
	if len(f) < 13 {
		return nil
	}
	j := &Job{got: time.Now()}
	j.Queue, _ = f[0].(string)
	j.ID, _ = f[1].(string)
	body, _ := f[2].(string)
	j.Body = []byte(body)
	nacks, _ := f[4].(int64)
	tries, _ := f[10].(int64)
	kicks, _ := f[12].(int64)
	j.Tries = int(tries)
	j.Kicks = int(kicks)
	j.expiries = int(max(0, tries-nacks))
	if len(f) >= 15 { // only a held job has this field
		crashes, _ := f[14].(int64)
		j.crashes = int(crashes)
	}
	j.Token, _ = f[8].(int64)
	return j
}

// Handler does a job. The job is done if the error is nil. Otherwise it comes again, as its BACKOFF and MAXTRIES say.
// Without a BACKOFF it waits for 0, 1, 2, 4 ... and at most 300 seconds.
// [RetryAfter] sets another wait.
// With [Bury] it is dead at once, and with [Fail] it ends as a failure. With [Postpone] or [Yield] it comes later, which is no failure.
// ctx ends when the worker has lost the job, or must stop. A handler that stops early must return an error, such as ctx.Err():
// the job then goes back without using up a try. After a lost lease, nil ends the job only if the handler has not watched ctx.
// ctx also ends when the job is cancelled, and at the worker's TimeLimit.
type Handler func(ctx context.Context, j *Job) error

// ErrLeaseLost is the cause that ends the context of a handler when another worker may have the job, or the job was cancelled.
var ErrLeaseLost = errors.New("disqo: another worker may have the job")

// ErrStopped is the cause that ends the context of a handler when the worker stops and the time for that is over.
var ErrStopped = errors.New("disqo: the worker stops")

// Bury returns an error that makes the job dead: it is kept, but it does not come again by itself.
func Bury(err error) error {
	if err == nil {
		err = errors.New("buried")
	}
	return &buried{err}
}

type buried struct{ error }

func (b *buried) Unwrap() error { return b.error }

// Fail returns an error that ends the job as a failure. Unlike a buried job, it cannot be put back. It counts for BREAKER, and
// [Client.WaitResult] reports it as Dead.
func Fail(err error) error {
	if err == nil {
		err = errors.New("failed")
	}
	return &failedForGood{err}
}

type failedForGood struct{ error }

func (f *failedForGood) Unwrap() error { return f.error }

// RetryAfter returns an error that fails this try with err, and lets the job come again after this time instead of its back-off. On its
// last try, the job is dead. A time of 0, and a TTL that would end first, are treated as with [Postpone].
func RetryAfter(d time.Duration, err error) error {
	if err == nil {
		err = errors.New("retry requested")
	}
	return &retryAfter{err, min(d, longestRetry)}
}

// longestRetry is a delay that the broker still takes.
const longestRetry = 100 * 365 * 24 * time.Hour

type retryAfter struct {
	error
	wait time.Duration
}

func (r *retryAfter) Unwrap() error { return r.error }

// Postpone returns an error that lets the job come again after this time. It uses up none of MaxTries. Each handler can
// postpone by 0 once a second; further jobs wait for a second. If the job's TTL would end first, it is extended.
// A TTL of less than a day is taken as a deadline instead: then the job is dead.
func Postpone(d time.Duration) error { return postponed{wait: d} }

// PostponeGroup is like [Postpone], but no job of the same [Group] is delivered meanwhile, as after HTTP 429. The time is at least
// a second. The queue must have FAIR, ORDERED or a limit for groups; otherwise only the job waits, and the worker logs an error.
func PostponeGroup(d time.Duration) error {
	return postponed{wait: max(d, time.Second), option: restGroup}
}

// Yield is like [Postpone], but the job goes behind those that wait, and does not block its ORDERED group meanwhile. Use it to wait for
// another job.
func Yield(d time.Duration) error { return postponed{wait: d, option: yieldPlace} }

type postponed struct {
	wait   time.Duration
	option string // restGroup, yieldPlace or none
}

// verdict returns its NACK, with some more options.
func (p postponed) verdict(options ...any) verdict {
	if p.option != "" {
		options = append([]any{p.option}, options...)
	}
	return verdict{command: "NACK", options: options, outcome: deferred}
}

func (p postponed) Error() string { return "postponed for " + p.wait.String() }

// Postponed lets package disqotest tell this error from a failure.
func (p postponed) Postponed() {}
