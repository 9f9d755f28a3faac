package beanstalkd

import (
	"context"
	"fmt"
	"time"
)

// source is a running server whose jobs import moves. If the process dies at any moment, each job that was not removed must be in the
// source as before: in the same state and place, and with the same due time.
type source interface {
	// serverID returns the name that the server gives itself.
	serverID() string
	// queues returns the queues that have jobs or are paused.
	queues() ([]sourceQueue, error)
	// next returns the first jobs of a queue in a state, in their order: at most target.BatchJobs, and none if there are no more.
	next(queue string, state jobState) ([]sourceJob, error)
	// remove deletes jobs that next has returned. It returns those that another client has taken meanwhile.
	remove(jobs []sourceJob) (taken []sourceJob, err error)
	// findReserved returns up to n jobs that workers have, without their bodies. It may miss some.
	findReserved(ctx context.Context, n int) ([]sourceJob, error)
	close()
}

// jobState is the state of a job in a source.
type jobState int

// Jobs are moved in this order. A buried job is usually the oldest, so it goes first again after a kick. Reserved jobs are not moved.
const (
	jobBuried jobState = iota
	jobReady
	jobDelayed
	jobReserved
	jobStates
)

// jobCounts has a number of jobs for each state.
type jobCounts [jobStates]int

func (c jobCounts) movable() int { return c[jobReady] + c[jobDelayed] + c[jobBuried] }

func (c jobCounts) String() string {
	text := fmt.Sprintf("%d ready, %d delayed, %d buried", c[jobReady], c[jobDelayed], c[jobBuried])
	if c[jobReserved] > 0 {
		text += fmt.Sprintf(", %d reserved", c[jobReserved])
	}
	return text
}

type sourceQueue struct {
	name  string
	jobs  jobCounts
	pause time.Duration // what is left of it
}

func countJobs(queues []sourceQueue) (sum jobCounts) {
	for _, q := range queues {
		for state, n := range q.jobs {
			sum[state] += n
		}
	}
	return sum
}

type sourceJob struct {
	id, queue, body string
	// key lets the broker recognize a job that an interrupted run has added. No other job of any source may ever have it, and it must
	// change when the job is buried or kicked.
	key          string
	state        jobState
	priority     uint64
	retry, delay uint64 // seconds
}

func (j sourceJob) String() string { return fmt.Sprintf("job %s of %.200q", j.id, j.queue) }
