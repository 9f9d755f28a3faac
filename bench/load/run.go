package load

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

// Run runs one phase:
//
//	produce  adds jobs
//	consume  fetches and acknowledges as many jobs
//	both     does both at the same time
//	deliver  adds jobs at a steady rate while consumers wait for them
//
// Run returns an error if a job comes twice or does not come in time. It rounds Jobs up to a multiple of Depth.
func Run(ctx context.Context, o Options, phase string) (Result, error) {
	if err := o.fill(phase); err != nil {
		return Result{}, err
	}
	if o.Protocol == "nats" {
		if err := prepareNATS(ctx, &o); err != nil {
			return Result{}, err
		}
	}
	p, err := newPoller(o.Timeout)
	if err != nil {
		return Result{}, err
	}
	defer p.close()
	r, err := measure(ctx, o, phase, p)
	if err != nil {
		return Result{}, fmt.Errorf("%s: %w", phase, err)
	}
	return r, nil
}

func measure(ctx context.Context, o Options, phase string, p poller) (Result, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	e := &engine{
		o: o, phase: phase, poller: p, seen: make([]uint64, (o.First+o.Jobs+63)/64),
		adds: newHistogram(), fetches: newHistogram(), acks: newHistogram(), delivered: newHistogram(),
	}
	if e.paced() {
		e.sentAt = make([]int64, o.Jobs)
	}
	if err := e.connect(ctx); err != nil {
		return Result{}, err
	}
	cpu := ownCPU()
	if err := e.run(ctx); err != nil {
		return Result{}, err
	}
	return Result{
		Phase: phase, Jobs: o.Jobs, Took: time.Since(e.began), CPU: ownCPU() - cpu,
		Add: e.adds.latency(), Fetch: e.fetches.latency(), Ack: e.acks.latency(), Deliver: e.delivered.latency(),
	}, nil
}
