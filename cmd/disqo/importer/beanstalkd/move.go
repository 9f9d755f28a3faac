package beanstalkd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
)

const (
	// movePasses is how often import goes through the queues at most. Delays end meanwhile, and producers may never stop.
	movePasses = 5
	// reservedMax is the most reserved jobs that import names.
	reservedMax = 50
)

// Mover is one run of import from beanstalkd.
type Mover struct {
	From           *url.URL
	To             client.Options
	DryRun         bool // only count what the source has
	Stdout, Stderr io.Writer

	report  *report.Report
	source  source
	target  *target.Broker
	writer  *target.Writer
	refused map[string]error // why the rest of a queue stays in the source
	moved   jobCounts
	total   int // jobs that will have moved at the end of this pass
}

// Run moves all jobs. began reports whether it may have changed anything.
func (m *Mover) Run(ctx context.Context) (began bool, err error) {
	m.report = report.New("import", m.DryRun, m.Stdout, m.Stderr)
	m.refused = map[string]error{}
	if m.source, err = dialBeanstalkd(ctx, m.From); err != nil {
		return false, err
	}
	defer m.source.close()
	queues, err := m.source.queues()
	if err != nil {
		return false, err
	}
	fmt.Fprintf(m.Stdout, "%s: %v\n", m.From.Redacted(), countJobs(queues))
	if m.DryRun {
		m.list(queues)
		return false, nil
	}
	if m.target, err = target.Dial(ctx, &m.To); err != nil {
		return false, err
	}
	defer m.target.Close()
	if m.target.HasNode(m.source.serverID()) {
		return false, errors.New("the source is the broker itself, or a node of its cluster")
	}
	m.writer = target.NewWriter(m.target)
	m.target.WarnWithoutAOF(m.Stderr)
	if err := m.copyPauses(queues); err != nil {
		return true, err
	}
	queues, err = m.moveAll(ctx, queues)
	m.report.Line("%d jobs moved to %s: %v", m.moved.movable(), m.To.Addr, m.moved)
	if err != nil {
		return true, err
	}
	return true, errors.Join(m.explainRefused(queues), m.explainRest(ctx, m.accepted(queues)))
}

// noteRefusal gives up a queue if err is a refusal of the broker. It returns any other error.
func (m *Mover) noteRefusal(queue string, err error) error {
	if !errors.As(err, new(target.ReplyError)) {
		return err
	}
	m.refused[queue] = err
	return nil
}

// accepted returns the queues that were not given up.
func (m *Mover) accepted(queues []sourceQueue) (rest []sourceQueue) {
	for _, q := range queues {
		if m.refused[q.name] == nil {
			rest = append(rest, q)
		}
	}
	return rest
}

// copyPauses comes before the first job, so no worker gets one from a paused queue.
func (m *Mover) copyPauses(queues []sourceQueue) error {
	for _, q := range queues {
		if q.pause == 0 {
			continue
		}
		if err := m.noteRefusal(q.name, pause(m.target, q.name)); err != nil {
			return err
		}
		if m.refused[q.name] == nil {
			m.report.Line("%q is paused for %v more. In the broker it stays paused until you send: PAUSE %[1]s none bcast", q.name, q.pause)
		}
	}
	return nil
}

// moveAll returns the queues as they are afterwards.
func (m *Mover) moveAll(ctx context.Context, queues []sourceQueue) (_ []sourceQueue, err error) {
	for pass := 0; pass < movePasses && countJobs(m.accepted(queues)).movable() > 0; pass++ {
		m.total = m.moved.movable() + countJobs(m.accepted(queues)).movable()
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
func (m *Mover) moveSome(ctx context.Context, q sourceQueue, state jobState) error {
	for left := q.jobs[state]; left > 0 && m.refused[q.name] == nil; {
		if ctx.Err() != nil {
			return report.ErrInterrupted
		}
		jobs, err := m.source.next(q.name, state)
		if err != nil || len(jobs) == 0 {
			return err
		}
		stored, refused := m.store(ctx, jobs)
		taken, err := m.source.remove(stored)
		for _, j := range taken {
			m.report.Warn("%v may run twice: a client of the source took it while it was moved", j)
		}
		m.moved[state] += len(stored)
		if err := errors.Join(m.noteRefusal(q.name, refused), err); err != nil {
			return err
		}
		left -= len(jobs)
		m.report.Progress(int64(m.moved.movable()), int64(m.total), fmt.Sprintf("of the jobs moved, %d", m.moved.movable()))
	}
	return nil
}

// explainRefused reports the queues that were given up, and returns an error if there are any.
func (m *Mover) explainRefused(queues []sourceQueue) (first error) {
	for _, q := range queues {
		err := m.refused[q.name]
		if reason, ok := errors.AsType[target.ReplyError](err); ok {
			first = cmp.Or(first, err)
			m.report.Fail("job", reason.Error(), fmt.Sprintf("in %q", q.name), int64(q.jobs.movable()+q.jobs[jobReserved]))
		}
	}
	return cmp.Or(first, m.report.Finish())
}

// explainRest lists the jobs that are left in the source, and returns an error if there are any.
func (m *Mover) explainRest(ctx context.Context, queues []sourceQueue) error {
	left := countJobs(queues)
	if left == (jobCounts{}) {
		return nil
	}
	fmt.Fprintln(m.Stdout, "left in the source:")
	m.list(queues)
	if left[jobReserved] == 0 {
		return errors.New("new jobs keep arriving in the source: stop its producers")
	}
	jobs, err := m.source.findReserved(ctx, min(left[jobReserved], reservedMax))
	for _, j := range jobs {
		if m.refused[j.queue] == nil { // otherwise this import may have reserved it
			m.report.Line("%v is reserved", j)
		}
	}
	return errors.Join(fmt.Errorf("workers have reserved %d jobs: let them finish, or stop them", left[jobReserved]), err)
}

func (m *Mover) list(queues []sourceQueue) {
	for _, q := range queues[:min(len(queues), report.QueuesMax)] {
		fmt.Fprintf(m.Stdout, "  %q: %v", q.name, q.jobs)
		if q.pause > 0 {
			fmt.Fprint(m.Stdout, ", paused")
		}
		fmt.Fprintln(m.Stdout)
	}
	if more := len(queues) - report.QueuesMax; more > 0 {
		fmt.Fprintf(m.Stdout, "  and %d more queues\n", more)
	}
}
