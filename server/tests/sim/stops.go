package sim

import (
	"errors"
	"fmt"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

// These probes check what nodes leave to the others when they stop in good order.

const (
	probeJobs = 12
	probeFor  = 240 // seconds; longer than a restart of all nodes, and shorter than queueIdleTime
)

// probeScaleDown stops all nodes but one, at the same time or within moments. The one that stays must have all jobs.
func (s *sim) probeScaleDown(stays *proc) {
	s.waitForLinks()
	var ids []store.ID
	for i := range probeJobs {
		p, spec := s.procs[i%len(s.procs)], probeSpec("scale down")
		spec.Repl, spec.Delay, spec.TTL = 2, 60, 70
		p.on(p.boot, func() {
			id, _, err := p.node.Add(spec, true, &node.LogPos{})
			if err != nil {
				s.fail("scale down", nil, "node %d refuses a job: %v", p.num, err)
			}
			ids = append(ids, id)
		})
	}
	s.advance(s.now + settleTime)
	var stopped []*proc
	for _, p := range s.procs {
		if p != stays {
			p.faults.begin(nodeDown)
			s.faults.stop(p, 0, func() { stopped = append(stopped, p) })
			s.advance(s.now + s.rng.Int64N(2)*s.rng.Int64N(200))
		}
	}
	s.advance(s.now + stopTimeout + second)
	for _, id := range ids {
		if s.violates("scale down", nil, !stays.hasLive(id)) {
			s.fail("scale down", nil, "all nodes but %d have stopped, and have taken the job %v along", stays.num, id)
		}
	}
	for _, p := range stopped {
		p.start()
	}
	s.waitForLinks()
}

// probeKeptKeys restarts all nodes, one after the other. FOR must keep the keys of finished jobs all the same.
func (s *sim) probeKeptKeys(at *proc) {
	var first [probeJobs]store.ID
	for i := range first {
		first[i], _ = s.addWithKey(at, i)
		at.on(at.boot, func() { at.ack(first[i]) })
	}
	s.advance(s.now + second)
	for _, p := range s.procs {
		p.faults.begin(nodeDown)
		s.faults.stop(p, s.rng.Int64N(second), p.start)
		s.waitForLinks()
	}
	for i, id := range first {
		_, err := s.addWithKey(at, i)
		var taken *store.Taken
		if s.violates("key is kept", nil, !errors.As(err, &taken) || taken.ID != id) {
			s.fail("key is kept", nil, "after a rolling restart, a job with the key of %v gets: %v", id, err)
		}
	}
}

// probeAdder is a producer that notes its answer.
type probeAdder struct {
	answered bool
	err      error
}

// Added implements store.Adder.
func (a *probeAdder) Added(err error) { a.answered, a.err = true, err }

// addWithKey adds a job with a key that FOR keeps, and waits for the answer.
func (s *sim) addWithKey(p *proc, key int) (id store.ID, err error) {
	spec, producer, waits := probeSpec("key"), &probeAdder{}, false
	spec.Unique, spec.For, spec.Repl, spec.Adder = fmt.Append(nil, key), probeFor, uint16(1+key%2), producer
	p.on(p.boot, func() { id, waits, err = p.node.Add(spec, false, &node.LogPos{}) })
	if !waits {
		return id, err
	}
	for until := s.now + settleTime; !producer.answered; s.advance(s.now + 10) {
		if s.now > until {
			s.fail("key is kept", nil, "ADDJOB at node %d gets no answer", p.num)
		}
	}
	return id, producer.err
}

// waitForLinks waits until all nodes run and have links to each other, and then for the news about that.
func (s *sim) waitForLinks() {
	for until := s.now + stopTimeout + settleTime; !s.faults.allConnected(); {
		if s.advance(s.now + 10); s.now > until {
			s.fail("links", nil, "the nodes have no links to each other %d ms after they were stopped", stopTimeout+settleTime)
		}
	}
	s.advance(s.now + searchTime)
}
