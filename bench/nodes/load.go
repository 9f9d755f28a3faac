package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// load has the clients of a setup while they run.
type load struct {
	setup   setup
	cluster *cluster
	queues  []queue

	added, done     atomic.Int64
	adders, workers sync.WaitGroup
	fail            context.CancelCauseFunc
	connections     []connection
	calls           atomic.Int64
}

type queue struct {
	name   string
	places chan struct{} // has an element for each unfinished job
}

// measure runs a load on queues whose names begin with prefix, and waits until all its jobs are done.
func (s setup) measure(ctx context.Context, c *cluster, prefix string) (sample, error) {
	ctx, fail := context.WithCancelCause(ctx)
	l := &load{setup: s, cluster: c, fail: fail}
	defer l.end()
	adding, stopAdding := context.WithCancel(ctx)
	defer stopAdding()
	if err := l.start(ctx, adding.Done(), prefix); err != nil {
		return sample{}, err
	}
	pause(ctx, *warmUp)
	before, errBefore := l.read(ctx)
	pause(ctx, *duration)
	after, errAfter := l.read(ctx)
	stopAdding()
	l.adders.Wait()
	errDrain := retry(ctx, func() error {
		if left := l.added.Load() - l.done.Load(); left > 0 {
			return fmt.Errorf("%d jobs were not delivered", left)
		}
		return nil
	})
	if ctx.Err() != nil {
		return sample{}, context.Cause(ctx)
	}
	if err := errors.Join(errBefore, errAfter, errDrain); err != nil {
		return sample{}, err
	}
	return after.since(before), nil
}

func (l *load) start(ctx context.Context, stopAdding <-chan struct{}, prefix string) error {
	s := l.setup
	adders := services
	workers := services
	backlog := unfinished
	if s.slow {
		adders = 1
		workers = len(l.cluster.nodes)
		backlog = slowBacklog
	}
	for i := range s.queues {
		q := queue{fmt.Sprintf("%s-%d", prefix, i), make(chan struct{}, backlog)}
		if err := retry(ctx, func() error { return l.cluster.system.prepare(ctx, l.cluster, s, q.name) }); err != nil {
			return err
		}
		l.queues = append(l.queues, q)
	}
	for i := range workers {
		c, q, err := l.connect(ctx, i)
		if err != nil {
			return err
		}
		l.workers.Go(func() { l.work(ctx, c, q) })
	}
	for i := range adders {
		c, q, err := l.connect(ctx, i)
		if err != nil {
			return err
		}
		for range *callers {
			l.adders.Go(func() { l.produce(ctx, stopAdding, c, q) })
		}
	}
	return nil
}

// connect returns a new client for a service, and the service's queue.
func (l *load) connect(ctx context.Context, service int) (connection, queue, error) {
	q := l.queues[service%len(l.queues)]
	c, err := l.cluster.system.connect(ctx, l.setup, l.setup.place(l.cluster.addrs(), service, q.name))
	if err == nil {
		l.connections = append(l.connections, c)
	}
	return c, q, err
}

func (l *load) produce(ctx context.Context, stop <-chan struct{}, c connection, q queue) {
	for {
		select {
		case <-stop:
			return
		case q.places <- struct{}{}:
		}
		if err := c.add(ctx, q.name, l.calls.Add(1)); err != nil {
			l.fail(fmt.Errorf("adding a job: %w", err))
			return
		}
		l.added.Add(1)
	}
}

func (l *load) work(ctx context.Context, c connection, q queue) {
	n := *callers
	if l.setup.slow {
		n = 1
	}
	err := c.work(ctx, q.name, n, func() {
		if l.setup.slow {
			pause(ctx, slowJob)
		}
		l.done.Add(1)
		select {
		case <-q.places:
		default: // a job came twice
		}
	})
	if err != nil {
		l.fail(fmt.Errorf("a worker: %w", err))
	}
}

func (l *load) end() {
	l.fail(nil)
	l.adders.Wait()
	l.workers.Wait()
	for _, c := range l.connections {
		c.close()
	}
}

// read returns the counters of the clients and of all nodes. It asks the nodes at once, because a busy one answers late.
func (l *load) read(ctx context.Context) (counters, error) {
	nodes := l.cluster.nodes
	c := counters{at: time.Now(), jobs: float64(l.done.Load()), nodes: make([]nodeCounters, len(nodes))}
	errs := make([]error, len(nodes))
	var reading sync.WaitGroup
	for i, n := range nodes {
		reading.Go(func() {
			own := &c.nodes[i]
			if own.cpu, errs[i] = n.cpuSeconds(); errs[i] == nil {
				own.messages, own.bytes, errs[i] = l.cluster.system.sent(ctx, n)
			}
		})
	}
	reading.Wait()
	return c, errors.Join(errs...)
}
