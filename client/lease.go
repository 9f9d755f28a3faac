package client

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// A lease keeps a job from other workers while its handler runs. WORKING answers how long that is. So the first one
// comes soon, and the next ones after a third of the time.
type lease struct {
	c      *Client
	job    *Job
	ctx    context.Context // of the handler
	cancel context.CancelCauseFunc

	mu      sync.Mutex
	timer   *time.Timer
	known   bool // WORKING has answered how long the lease is
	until   time.Time
	stopped bool
	beating sync.WaitGroup
}

const (
	firstBeat  = 300 * time.Millisecond // RETRY is at least a second
	usualLease = 300 * time.Second      // what the broker gives if the producer says nothing
	beatParts  = 3
	beatAgain  = 200 * time.Millisecond // after an error
)

func keepLease(ctx context.Context, c *Client, j *Job) *lease {
	l := &lease{c: c, job: j, until: j.got.Add(usualLease)}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.after(firstBeat, l.beat)
	return l
}

// beat sends WORKING, and plans the next one.
func (l *lease) beat() {
	defer l.beating.Done()
	asked := time.Now()
	seconds, err := l.renew()
	l.mu.Lock()
	defer l.mu.Unlock()
	next := beatAgain
	switch {
	case l.stopped:
		return
	case err == nil && seconds > 0:
		retry := time.Duration(seconds) * time.Second
		l.known, l.until, next = true, asked.Add(retry), retry/beatParts
	case err == nil && !l.job.retries():
		return // the job is delivered at most once, so nobody else gets it
	case err == nil, l.known && time.Now().After(l.until):
		l.cancel(ErrLeaseLost)
		return
	case hasCode(err, "TOOLATE"):
		l.after(time.Until(l.until), func() {
			defer l.beating.Done()
			l.cancel(ErrLeaseLost)
		})
		return
	}
	l.after(next, l.beat)
}

// renew sends WORKING. It gives up when the lease is known to be over.
func (l *lease) renew() (seconds int64, err error) {
	ctx := l.ctx
	l.mu.Lock()
	if l.known {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, l.until)
		defer cancel()
	}
	l.mu.Unlock()
	return l.c.tell(ctx, l.job, "WORKING")
}

// after sets the timer. The caller holds l.mu.
func (l *lease) after(d time.Duration, do func()) {
	l.beating.Add(1)
	l.timer = time.AfterFunc(d, do)
}

// stop ends the messages, and waits for the last one: a WORKING after a NACK would take the job out of its queue. It
// returns when another worker may get the job.
func (l *lease) stop() (until time.Time) {
	l.mu.Lock()
	l.stopped = true
	if l.timer.Stop() {
		l.beating.Done()
	}
	until = l.until
	l.mu.Unlock()
	l.beating.Wait()
	return until
}

// retries reports whether the job comes again if it is not acknowledged. The last digit of its id says so.
func (j *Job) retries() bool {
	return j.ID != "" && strings.ContainsRune("13579bdf", rune(j.ID[len(j.ID)-1]))
}

func hasCode(err error, code string) bool {
	var reply redis.Error
	return errors.As(err, &reply) && strings.HasPrefix(reply.Error(), code+" ")
}

// isRefusal reports whether the broker has answered with an error that a repetition does not change.
func isRefusal(err error) bool {
	return err != nil && !errors.Is(err, redis.Nil) && classify(err) == answered
}
