package main

import (
	"context"
	"errors"
	"fmt"
	"io"
)

const (
	// movePasses is how often import goes through the queues at most. Delays end meanwhile, and producers may never stop.
	movePasses = 5
	// reservedMost is the most reserved jobs that import names.
	reservedMost = 50
)

// mover is one run of import.
type mover struct {
	*moveOptions
	stdout, stderr io.Writer
	meter          *meter

	source source
	target *broker
	moved  jobCounts
	total  int // jobs that will have moved at the end of this pass
}

// run moves all jobs. began reports whether it may have changed anything.
func (m *mover) run(ctx context.Context) (began bool, err error) {
	if m.source, err = dialBeanstalkd(ctx, m.from); err != nil {
		return false, err
	}
	defer m.source.close()
	queues, err := m.source.queues()
	if err != nil {
		return false, err
	}
	fmt.Fprintf(m.stdout, "%s: %v\n", m.from.Redacted(), countJobs(queues))
	if m.dryRun {
		m.list(queues)
		return false, nil
	}
	if m.target, err = dialBroker(ctx, &m.Options); err != nil {
		return false, err
	}
	defer m.target.close()
	if m.target.hasNode(m.source.serverID()) {
		return false, errors.New("the source is the broker itself, or a node of its cluster")
	}
	m.target.warnWithoutAOF(m.stderr)
	if err := m.copyPauses(queues); err != nil {
		return true, err
	}
	queues, err = m.moveAll(ctx, queues)
	m.meter.end()
	fmt.Fprintf(m.stdout, "%d jobs moved to %s: %v\n", m.moved.movable(), m.Addr, m.moved)
	if err != nil {
		return true, err
	}
	return true, m.explainRest(ctx, queues)
}

// copyPauses comes before the first job, so no worker gets one from a paused queue.
func (m *mover) copyPauses(queues []sourceQueue) error {
	for _, q := range queues {
		if q.pause == 0 {
			continue
		}
		if err := m.target.pause(q.name); err != nil {
			return err
		}
		fmt.Fprintf(m.stdout, "%q is paused for %v more. In the broker it stays paused until you send: PAUSE %[1]s none bcast\n", q.name, q.pause)
	}
	return nil
}

// moveAll returns the queues as they are afterwards.
func (m *mover) moveAll(ctx context.Context, queues []sourceQueue) (_ []sourceQueue, err error) {
	for pass := 0; pass < movePasses && countJobs(queues).movable() > 0; pass++ {
		m.total = m.moved.movable() + countJobs(queues).movable()
		for _, q := range queues {
			for state := range jobReserved {
				if err := m.moveSome(ctx, q, state); err != nil {
					return nil, err
				}
			}
		}
		if queues, err = m.source.queues(); err != nil {
			return nil, err
		}
	}
	return queues, nil
}

// moveSome moves about as many jobs as a queue had in a state when it was counted.
//
// Invariant: a job is removed from the source only after the broker has confirmed it in its final state.
func (m *mover) moveSome(ctx context.Context, q sourceQueue, state jobState) error {
	for left := q.jobs[state]; left > 0; {
		if ctx.Err() != nil {
			return errInterrupted
		}
		jobs, err := m.source.next(q.name, state)
		if err != nil || len(jobs) == 0 {
			return err
		}
		stored, refused := m.target.store(jobs)
		taken, err := m.source.remove(stored)
		for _, j := range taken {
			m.meter.end()
			fmt.Fprintf(m.stderr, "disqo: import: warning: %v may run twice: a client of the source took it while it was moved\n", j)
		}
		m.moved[state] += len(stored)
		if err := errors.Join(refused, err); err != nil {
			return err
		}
		left -= len(jobs)
		m.meter.show(int64(m.moved.movable()), int64(m.total), fmt.Sprintf("of the jobs moved, %d", m.moved.movable()))
	}
	return nil
}

// explainRest lists the jobs that are left in the source, and returns an error if there are any.
func (m *mover) explainRest(ctx context.Context, queues []sourceQueue) error {
	left := countJobs(queues)
	if left == (jobCounts{}) {
		return nil
	}
	fmt.Fprintln(m.stdout, "left in the source:")
	m.list(queues)
	if left[jobReserved] == 0 {
		return errors.New("new jobs keep arriving in the source: stop its producers")
	}
	jobs, err := m.source.findReserved(ctx, min(left[jobReserved], reservedMost))
	for _, j := range jobs {
		fmt.Fprintf(m.stdout, "%v is reserved\n", j)
	}
	return errors.Join(fmt.Errorf("workers have reserved %d jobs: let them finish, or stop them", left[jobReserved]), err)
}

func (m *mover) list(queues []sourceQueue) {
	for _, q := range queues[:min(len(queues), queuesMost)] {
		fmt.Fprintf(m.stdout, "  %q: %v", q.name, q.jobs)
		if q.pause > 0 {
			fmt.Fprint(m.stdout, ", paused")
		}
		fmt.Fprintln(m.stdout)
	}
	if more := len(queues) - queuesMost; more > 0 {
		fmt.Fprintf(m.stdout, "  and %d more queues\n", more)
	}
}
