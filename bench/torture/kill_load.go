package torture

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// Queues of Kill.
const (
	plainQueue     = "kill"  // jobs that are delivered at least once
	onceQueue      = "once"  // at-most-once jobs; they have their own queue, so that only few GETJOBs can take them
	longLivedQueue = "shelf" // long-lived at-least-once jobs, which are consumed only in some cycles
)

// killLoad has the clients of Kill. They keep their state when the broker is killed: consumers acknowledge the jobs
// that they hold after it is back.
type killLoad struct {
	check     *Checker
	producers []*killProducer
	consumers []*killConsumer
	last      atomic.Int64 // time of the latest delivery, in Unix nanoseconds
}

func newKillLoad(check *Checker, o KillOptions) *killLoad {
	l := &killLoad{check: check}
	rng := func(kind, i int) *rand.Rand { return rand.New(rand.NewPCG(o.Seed, uint64(kind)<<32|uint64(i)+1)) }
	for i := range o.Producers {
		l.producers = append(l.producers, &killProducer{check: check, backlog: o.Backlog, rng: rng(1, i)})
	}
	for i := range o.Consumers {
		l.consumers = append(l.consumers, &killConsumer{load: l, count: 16, rng: rng(2, i)})
	}
	l.consumers = append(l.consumers, &killConsumer{load: l, once: true, count: 8, rng: rng(3, 0)})
	return l
}

// lastDelivery returns the time of the latest delivery, but not earlier than since.
func (l *killLoad) lastDelivery(since time.Time) time.Time {
	if t := time.Unix(0, l.last.Load()); t.After(since) {
		return t
	}
	return since
}

// killWork says what clients do from one start of the broker to its end.
type killWork struct {
	add       bool // producers add jobs
	longLived bool // consumers also fetch the long-lived jobs
	keep      bool // some jobs are not acknowledged and come again
}

// killRun has the running clients from one start of the broker to its end.
type killRun struct {
	killWork
	ending chan struct{} // closed before the broker is killed; from then on, connection errors are expected
	failed chan struct{} // closed at the first unexpected error
	once   sync.Once
	err    error // the first unexpected error; read it only after wait
	stop   context.CancelFunc
	wg     sync.WaitGroup
}

// start connects all clients and starts them.
func (l *killLoad) start(ctx context.Context, addr string, work killWork) *killRun {
	ctx, cancel := context.WithCancel(ctx)
	r := &killRun{killWork: work, ending: make(chan struct{}), failed: make(chan struct{}), stop: cancel}
	client := func(work func(context.Context, *respconn.Conn, *killRun) error) {
		r.wg.Go(func() {
			c, err := respconn.Dial(ctx, addr, replyTimeout)
			if err == nil {
				err = work(ctx, c, r)
				_ = c.Close()
			}
			if err != nil && !r.over() {
				r.once.Do(func() { r.err = err; close(r.failed) })
			}
		})
	}
	if work.add {
		for _, p := range l.producers {
			client(p.run)
		}
	}
	for _, c := range l.consumers {
		client(c.run)
	}
	return r
}

// over reports whether connection errors are expected.
func (r *killRun) over() bool {
	select {
	case <-r.ending:
		return true
	default:
		return false
	}
}

// wait waits for all clients. Before that, the broker must have been killed or stop must have been called.
func (r *killRun) wait() error {
	r.wg.Wait()
	r.stop()
	return r.err
}
