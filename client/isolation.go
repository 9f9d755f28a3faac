package client

import (
	"context"
	"sync"
	"time"
)

// isolationMax limits both a suspect's wait for the other jobs and their wait for it, because one job may be waiting for another.
const isolationMax = 10 * time.Minute

// isolation lets a suspect, a job that may have killed a worker, run alone. If it does so again, no other job loses a try.
type isolation struct {
	mu      sync.Mutex
	active  int                // handlers that fetch, run or report a job, except those past their time limit
	waits   int                // calls of WaitResult, during which no job is isolated
	over    chan struct{}      // closed when the suspect has ended; nil: there is none
	drained context.CancelFunc // tells the suspect that its handler is the only active one
}

// enter waits until there is no suspect, and counts a handler as active until leave. It returns false if ctx ends first.
func (s *isolation) enter(ctx context.Context) bool {
	for ctx.Err() == nil {
		s.mu.Lock()
		over := s.over
		if over == nil {
			s.active++
			s.mu.Unlock()
			return true
		}
		s.mu.Unlock()
		select {
		case <-over:
		case <-ctx.Done():
		}
	}
	return false
}

// isOpen reports whether there is no suspect.
func (s *isolation) isOpen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.over == nil
}

// add counts more handlers as active, each until its leave. The caller is active itself.
func (s *isolation) add(handlers int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active += handlers
}

func (s *isolation) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active--
	if s.over != nil && s.active == 1 {
		s.drained()
	}
}

// admit decides whether an active handler may run its job: not while another one has a suspect. For a suspect, it waits until the
// other handlers have left or ctx ends. Call end after the job's report.
func (s *isolation) admit(ctx context.Context, suspect bool) (end func(), admitted bool) {
	s.mu.Lock()
	if free := s.over == nil; !free || !suspect || s.waits > 0 {
		s.mu.Unlock()
		return func() {}, free
	}
	draining, drained := context.WithTimeout(ctx, isolationMax)
	defer drained()
	over := make(chan struct{})
	s.over = over
	s.drained = drained
	alone := s.active == 1
	s.mu.Unlock()
	if !alone {
		<-draining.Done()
	}
	finish := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.over == over {
			s.reopen()
		}
	}
	limit := time.AfterFunc(isolationMax, finish)
	return func() {
		limit.Stop()
		finish()
	}, true
}

// reopen ends the present isolation. The caller holds mu.
func (s *isolation) reopen() {
	s.drained()
	close(s.over)
	s.over = nil
	s.drained = nil
}

// suspendIsolation lets all jobs run until resume is called: a handler may be waiting for a job of its own worker. If ctx is not
// that of a handler, the caller may still be one of this client's.
func (c *Client) suspendIsolation(ctx context.Context) (resume func()) {
	s := &c.isolation
	if w, ok := ctx.Value(workerKey{}).(runningWorker); ok {
		s = w.isolation
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits++
	if s.over != nil {
		s.reopen()
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waits--
	}
}

// isSuspect reports whether a job must run alone. One lost worker is common, as in a deployment, so it counts only if the next
// loss may be the job's last.
func (c *Client) isSuspect(ctx context.Context, j *Job) bool {
	switch {
	case j.crashes > 0, j.expiries > 1:
		return true
	case j.expiries == 0:
		return false
	}
	_, err := c.show(ctx, j)
	lastTry, _ := j.knownLastTry()
	return err != nil || lastTry
}
