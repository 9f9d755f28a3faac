package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// supply gives jobs to the handlers of a worker that have got none with their last report. One of them at a time fetches for all, and waits
// for a job. No job is fetched in advance, so a job that never started uses up no try.
type supply struct {
	client *Client

	mu       sync.Mutex
	changed  sync.Cond // each handler that leaves next wakes another one
	free     int       // handlers in next; they stay during a fetch
	fetching bool
	jobs     []*Job // one for each of some free handlers

	// Only the handler that fetches uses these.
	order order
	got   int           // jobs in the last fetch
	wait  time.Duration // after the next error
}

const (
	fetchMax    = 256 // jobs in one round trip
	fetchGrowth = 4   // limits the commands that find nothing, if each job needs its own
)

func newSupply(w *Worker) *supply {
	s := &supply{client: w.Client, order: order{queues: w.Queues, inTurns: w.RoundRobin, held: w.Held, waits: true}, wait: idlePause}
	s.changed.L = &s.mu
	return s
}

// next returns a job, or nil if ctx has ended or the worker cannot work. With a job, the caller counts as active in the client's isolation.
func (s *supply) next(ctx context.Context) (j *Job, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.changed.Signal()
	s.free++
	defer func() { s.free-- }()
	for len(s.jobs) == 0 {
		if s.fetching {
			s.changed.Wait()
			continue
		}
		if ctx.Err() != nil || err != nil {
			return nil, err
		}
		s.fetching = true
		free := s.free
		s.mu.Unlock()
		var jobs []*Job
		jobs, err = s.fetch(ctx, free)
		s.mu.Lock()
		s.fetching = false
		s.jobs = jobs
	}
	j = s.jobs[0]
	s.jobs[0] = nil
	s.jobs = s.jobs[1:]
	return j, nil
}

// fetch returns an error only if the broker refuses the worker. After other errors it pauses.
func (s *supply) fetch(ctx context.Context, free int) ([]*Job, error) {
	switch jobs, err := s.fetchOnce(ctx, free); {
	case err == nil || errors.Is(err, redis.Nil):
		s.wait = idlePause
		return jobs, nil
	case isRefusal(err):
		return nil, err
	}
	pause(ctx, s.wait/2+rand.N(s.wait/2))
	s.wait = min(2*s.wait, longestPause)
	return nil, nil
}

func (s *supply) fetchOnce(ctx context.Context, free int) ([]*Job, error) {
	c := s.client
	if !c.isolation.enter(ctx) {
		return nil, nil
	}
	defer c.isolation.leave()
	o := &s.order
	o.most = min(free, fetchMax)
	if o.needsCommands() {
		o.most = min(o.most, max(1, fetchGrowth*s.got))
	}
	jobs, err := c.fetch(ctx, *o)
	c.isolation.add(len(jobs))
	s.got = len(jobs)
	if len(jobs) > 0 {
		o.passTurn(jobs[len(jobs)-1].Queue)
	}
	return jobs, err
}
