package client

import (
	"context"
	"errors"
	"math"
	"time"
)

// Errors of Add. The broker did not add the job, unless the error is also [ErrUnanswered].
var (
	ErrPaused = errors.New("disqo: the queue is paused")
	ErrMaxLen = errors.New("disqo: the queue has as many jobs as MaxLen or its quota allows")
	ErrMemory = errors.New("disqo: the broker has no memory left")
	ErrCopies = errors.New("disqo: not enough nodes have a copy of the job")
)

var (
	errOneKey        = errors.New("disqo: Unique is for one job: use Add for each")
	errOneReplace    = errors.New("disqo: Replace is for one job: use Add for each")
	errReplaceUnique = errors.New("disqo: Unique keeps the job that has the key, and Replace displaces it: give only one of them")
	errReplaceStep   = errors.New("disqo: a Step is added only once, which Replace cannot promise: use FollowUp")
	errMaxDelay      = errors.New("disqo: MaxDelay needs Replace")
)

// Option is an option of Add. The options have the names of those of ADDJOB.
type Option func(*addition)

// copying has the options that decide for which nodes an ADDJOB waits, and how long.
type copying struct {
	timeout         time.Duration
	replicate, sync int
	async, unique   bool
	replace         bool
}

type addition struct {
	copying
	repeat      bool
	hasMaxDelay bool
	catchUp     string // the option of SCHEDULE; "": none
	words       []any

	followUp   bool
	persistent bool   // it is repeated until its context ends
	step       string // begins the keys of a step; "": it is none

	// These decide the TTL if none is given. Times are in seconds.
	hasTTL                       bool
	delay, maxTries              int64
	firstBackoff, longestBackoff int64
}

// Delay queues the job after this time.
func Delay(d time.Duration) Option { return func(a *addition) { a.delay = max(0, whole(d)) } }

// Retry is how long a worker may be silent before another one gets the job. 0: the job is delivered at most once.
func Retry(d time.Duration) Option { return number("RETRY", whole(d)) }

// TTL is how long the job exists, even if nobody has done it. The default is the TTL of the queue (QSET) or a day,
// plus the time that the job waits for its Delay and Backoff.
func TTL(d time.Duration) Option {
	return func(a *addition) {
		a.hasTTL = true
		a.words = append(a.words, "TTL", whole(d))
	}
}

// Priority is 0 for the most urgent jobs. The default is 1024.
func Priority(n uint32) Option { return number("PRIORITY", int64(n)) }

// MaxTries is after how many failures the job is dead. The default is never.
func MaxTries(n int) Option {
	return func(a *addition) {
		a.maxTries = int64(n)
		a.words = append(a.words, "MAXTRIES", n)
	}
}

// Backoff is how long the job waits after its first failure. The time doubles with each failure, up to longest.
func Backoff(first, longest time.Duration) Option {
	return func(a *addition) {
		a.firstBackoff = whole(first)
		a.longestBackoff = whole(longest)
		a.words = append(a.words, "BACKOFF", a.firstBackoff, a.longestBackoff)
	}
}

// Keep is how long the broker keeps the job after its end, with its outcome and result, for WaitResult.
func Keep(d time.Duration) Option { return number("KEEP", whole(d)) }

// MaxLen refuses the job with ErrMaxLen if the queue has so many jobs.
func MaxLen(n int) Option { return number("MAXLEN", int64(n)) }

// Unique adds the job only if the queue has none with this key. Otherwise Add returns the id of that one. The key stays
// taken for the time stays after the job was added, even if the job is done by then. If a reply is lost, Add tries
// again, which adds the job once if stays is long enough.
func Unique(key string, stays time.Duration) Option {
	return func(a *addition) {
		a.repeat = true
		a.unique = true
		a.words = append(a.words, "UNIQUE", key)
		if stays > 0 {
			a.words = append(a.words, "FOR", whole(stays))
		}
	}
}

// Replace adds the job in place of the unfinished one that has this key, if the queue has one. Add always returns a new ID. If the old job
// runs, it may finish, but is not retried. With [Delay], a burst of calls leaves one job, which has the last body.
//
// If a reply is lost, Add tries again only with [Repeat], because a repetition can displace a later body. The user needs +deljob. The
// broker refuses the option with Async or Retry 0, and in an ORDERED queue or a Schedule.
func Replace(key string) Option {
	return func(a *addition) {
		a.replace = true
		a.words = append(a.words, "UNIQUE", key, "REPLACE")
	}
}

// MaxDelay limits how long [Replace] can postpone the work: the job is due at most this time after the first of the waiting jobs that
// have replaced each other was added.
func MaxDelay(d time.Duration) Option {
	return func(a *addition) {
		a.hasMaxDelay = true
		a.words = append(a.words, "MAXDELAY", whole(d))
	}
}

// Group puts the job into a group of its queue, for example that of one customer. QSET says whether groups take turns, keep
// their order, or have limits. A key has 1 to 512 bytes.
func Group(key string) Option { return func(a *addition) { a.words = append(a.words, "GROUP", key) } }

// Replicate is how many nodes hold the job.
func Replicate(n int) Option {
	return func(a *addition) {
		a.replicate = n
		a.words = append(a.words, "REPLICATE", n)
	}
}

// Sync is how many nodes must hold the job before Add returns.
func Sync(n int) Option {
	return func(a *addition) {
		a.sync = n
		a.words = append(a.words, "SYNC", n)
	}
}

// Async lets Add return before other nodes hold the job.
func Async() Option {
	return func(a *addition) {
		a.async = true
		a.words = append(a.words, "ASYNC")
	}
}

// Timeout is how long the broker tries to get the copies. The default is 5 seconds.
func Timeout(d time.Duration) Option { return func(a *addition) { a.timeout = d } }

// Repeat lets Add try another node if the first one does not answer. So the job may be added twice.
func Repeat() Option { return func(a *addition) { a.repeat = true } }

// NoRepeat undoes the repetition that an earlier [Unique] allows. Add then returns [ErrUnanswered] at once, to a caller that repeats it itself.
func NoRepeat() Option { return func(a *addition) { a.repeat = false } }

func number(name string, n int64) Option {
	return func(a *addition) { a.words = append(a.words, name, n) }
}

// whole returns a time in seconds, rounded up.
func whole(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }

const (
	defaultTimeout = 5 * time.Second
	usualTTL       = 24 * time.Hour // the broker's default
	batchMax       = 1000           // jobs in one round trip, which has one time limit
)

func (c *Client) newAddition(ctx context.Context, queue string, options []Option) *addition {
	a := &addition{timeout: defaultTimeout}
	for _, o := range options {
		o(a)
	}
	if a.catchUp != "" {
		a.words = append(a.words, a.catchUp)
	}
	if a.delay > 0 {
		a.words = append(a.words, "DELAY", a.delay)
	}
	if waits := a.delay + a.backoffs(); waits > 0 && !a.hasTTL {
		a.words = append(a.words, "TTL", min(waits+c.defaultsOf(ctx, queue).ttl, math.MaxUint32))
	}
	return a
}

// conflict returns an error if the options do not go together, or not with so many jobs.
func (a *addition) conflict(jobs int) error {
	switch {
	case a.unique && jobs > 1:
		return errOneKey
	case a.replace && jobs > 1:
		return errOneReplace
	case a.replace && a.unique:
		return errReplaceUnique
	case a.replace && a.step != "":
		return errReplaceStep
	case a.hasMaxDelay && !a.replace:
		return errMaxDelay
	}
	return nil
}

// backoffs returns how many seconds the job can wait between its tries. If they have no limit, it is the longest wait.
func (a *addition) backoffs() (sum int64) {
	if a.maxTries == 0 {
		sum = a.longestBackoff
	}
	for try, wait := int64(1), a.firstBackoff; wait > 0 && try < min(a.maxTries, math.MaxUint16); try++ {
		sum += wait
		wait = min(2*wait, a.longestBackoff)
	}
	return sum + sum/10 // the broker varies each wait by a tenth
}

func (a *addition) command(queue string, body []byte) []any {
	return append([]any{"ADDJOB", queue, body, a.timeout.Milliseconds()}, a.words...)
}

// Add adds a job and returns its id. If the reply is lost, the error is ErrUnanswered, and the job may have been added.
// Concurrent calls for one queue share round trips.
func (c *Client) Add(ctx context.Context, queue string, body []byte, options ...Option) (id string, err error) {
	ids, err := c.AddBatch(ctx, queue, [][]byte{body}, options...)
	if err != nil {
		return "", err
	}
	return ids[0], nil
}

// AddBatch adds several jobs, a thousand in each round trip. If some were not added, their ids are "", and the error says
// why the first of them was not. If it is ErrUnanswered, those may have been added.
func (c *Client) AddBatch(ctx context.Context, queue string, bodies [][]byte, options ...Option) (ids []string, err error) {
	a := c.newAddition(ctx, queue, options)
	ids = make([]string, len(bodies))
	if err := a.conflict(len(bodies)); err != nil {
		return ids, err
	}
	ctx, cancel := a.persist(ctx)
	defer cancel()
	a.repeat = a.repeat || a.needsKey()
	b := batch{addition: a, lane: laneKey{command: "ADDJOB", queue: queue, copying: a.copying}, jobs: make([]sentJob, len(bodies))}
	b.lane.unique = a.unique || a.needsKey()
	b.commandOf = func(i int) []any { return append(a.command(queue, bodies[i]), a.keyOption(i)...) }
	lost := c.addAll(ctx, &b)
	for i, job := range b.jobs {
		ids[i] = job.id
	}
	return ids, b.failure(b.jobs, lost)
}
