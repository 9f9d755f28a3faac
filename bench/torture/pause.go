package torture

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// The pause of a fault is the longest time in which jobs waited for workers, and none of them was delivered. It is
// measured for two groups of jobs, and the longer one counts:
//
//   - The jobs of the load. They show a cluster that stops altogether.
//   - A backlog that each node has before the fault, with the default RETRY. Its workers come when the fault has begun,
//     and only to nodes that the fault does not hit. It shows jobs that stay hidden at a failed node while new ones flow.

// backlogJobs is the size of the backlog at each node.
const backlogJobs = 50

// pauseMeter measures the longest time between two deliveries. It is safe for concurrent use.
type pauseMeter struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

// restart forgets the pauses so far. The next one begins now.
func (m *pauseMeter) restart() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = time.Now()
	m.longest = 0
}

// idle says that no job waits now, so the time since the last delivery is no pause.
func (m *pauseMeter) idle() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = time.Now()
}

// endPause ends the current pause, and returns the longest one.
func (m *pauseMeter) endPause() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.longest = max(m.longest, now.Sub(m.last))
	m.last = now
	return m.longest
}

// backlog has the jobs that wait at the nodes before one fault.
type backlog struct {
	nodes *nodes
	queue string
	meter pauseMeter

	mu      sync.Mutex
	waiting map[string]bool // ids of the jobs that were not delivered
	unacked map[string]bool // ids of those that were not acknowledged
	pause   time.Duration   // the longest one up to the latest delivery
}

// addBacklog adds a backlog at each node. Each job has a copy at a node that the fault does not hit.
func addBacklog(ctx context.Context, ns *nodes, s *faultPlan, round int) (*backlog, error) {
	b := &backlog{nodes: ns, queue: fmt.Sprint("backlog-", round), waiting: map[string]bool{}, unacked: map[string]bool{}}
	copies := max(3, len(s.hit)+1)
	return b, ns.every(func(i int) error {
		return ns.until(ctx, func() error { return b.fill(ctx, i, copies) }) // the node may still recover from the last fault
	})
}

// fill adds jobs at node i, until it and the nodes before it have their share.
func (b *backlog) fill(ctx context.Context, i, copies int) error {
	c, err := b.nodes.dial(ctx, i, patient.timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	for len(b.waiting) < (i+1)*backlogJobs {
		id, err := c.DoText("ADDJOB", b.queue, "waits", strconv.FormatInt(patient.add.Milliseconds(), 10), "REPLICATE", strconv.Itoa(copies))
		if err != nil {
			return fmt.Errorf("the backlog of node %d: %w", i+1, err)
		}
		b.waiting[id] = true
		b.unacked[id] = true
	}
	return nil
}

// work starts a worker at each node that the fault does not hit. stop ends them and waits for them.
func (b *backlog) work(ctx context.Context, s *faultPlan) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	b.meter.restart()
	for i := range b.nodes.all {
		if slices.Contains(s.hit, i) {
			continue
		}
		wg.Go(func() {
			for ctx.Err() == nil && b.workAt(ctx, i) != nil {
				time.Sleep(reconnectPause)
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// workAt fetches and acknowledges jobs at node i, until ctx ends or there is an error.
func (b *backlog) workAt(ctx context.Context, i int) error {
	c, err := b.nodes.dial(ctx, i, patient.timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		c.Append("GETJOB", "TIMEOUT", strconv.FormatInt(getTimeout.Milliseconds(), 10), "FROM", b.queue)
		if err := c.Flush(); err != nil {
			return err
		}
		reply, err := c.Reply()
		if err != nil {
			return err
		}
		jobs, _ := reply.([]any)
		for _, v := range jobs {
			job, _ := v.([]any) // queue, id, body
			if len(job) != 3 {
				return fmt.Errorf("bench: GETJOB was answered with %.64q", fmt.Sprint(v))
			}
			id, _ := job[1].(string)
			b.delivered(id)
			if _, err := c.DoText("ACKJOB", id); err != nil {
				return err
			}
			b.acked(id)
		}
	}
	return nil
}

// delivered notes a delivery. A duplicate does not end a pause.
func (b *backlog) delivered(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting[id] {
		delete(b.waiting, id)
		b.pause = b.meter.endPause()
	}
}

func (b *backlog) acked(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.unacked, id)
}

// result returns the longest pause, and how many jobs have not come. If there are any, the pause still lasts. The
// workers must have ended.
func (b *backlog) result() (pause time.Duration, hidden int) {
	if len(b.waiting) > 0 {
		return b.meter.endPause(), len(b.waiting)
	}
	return b.pause, 0
}

// remove acknowledges the jobs that are left, so that the run can end with empty nodes. The workers must have ended.
func (b *backlog) remove(ctx context.Context, s *faultPlan) error {
	if len(b.unacked) == 0 {
		return nil
	}
	args := []string{"ACKJOB"}
	for id := range b.unacked {
		args = append(args, id)
	}
	at := 0
	for slices.Contains(s.hit, at) {
		at++
	}
	return b.nodes.until(ctx, func() error {
		_, err := b.nodes.ask(ctx, at, args...)
		return err
	})
}
