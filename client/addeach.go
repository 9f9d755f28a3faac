package client

import "context"

// NewJob is a job for [Client.AddEach].
type NewJob struct {
	Queue   string
	Body    []byte
	Options []Option
}

// AddEach is like [Client.AddBatch] for jobs that have their own queues and options. It sends them in order, and returns an ID or an
// error for each. After a lost reply, it sends them again only if each of them may be repeated.
func (c *Client) AddEach(ctx context.Context, jobs []NewJob) (ids []string, errs []error) {
	if len(jobs) == 0 {
		return nil, nil
	}
	additions := make([]*addition, len(jobs))
	shared := &addition{repeat: true, followUp: true}
	for i, job := range jobs {
		additions[i] = c.newAddition(ctx, job.Queue, job.Options)
		shared.followUp = shared.followUp && additions[i].followUp
		shared.timeout = max(shared.timeout, additions[i].timeout)
	}
	ctx, cancel := shared.persist(ctx)
	defer cancel()
	b := batch{addition: shared, lane: laneKey{command: "ADDJOB", queue: jobs[0].Queue, copying: additions[0].copying}, jobs: make([]sentJob, len(jobs))}
	for i, a := range additions {
		a.persistent = shared.persistent
		b.jobs[i].refusal = a.conflict(1)
		shared.repeat = shared.repeat && (a.repeat || a.needsKey())
	}
	b.commandOf = func(i int) []any {
		return append(additions[i].command(jobs[i].Queue, jobs[i].Body), additions[i].keyOption(0)...)
	}
	lost := c.addAll(ctx, &b)
	ids = make([]string, len(jobs))
	errs = make([]error, len(jobs))
	for i, job := range b.jobs {
		ids[i] = job.id
		if job.refusal != nil {
			errs[i] = b.failure(b.jobs[i:i+1], nil)
		} else if job.id == "" {
			errs[i] = b.failure(b.jobs[i:i+1], lost)
		}
	}
	return ids, errs
}
