package sim

import (
	"math"
	"slices"

	"github.com/disqo/disqo/server/node/consumers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file checks that each lease which ends with a connection has a consumer.

const (
	consumerCheck = "consumer" // a lease does not outlast its connection to a running node, even after a fault
	orphanTime    = 5 * second // until a job without a consumer is back, once the nodes reach each other
)

// watchTies looks for leases that outlast their connections. Earlier faults are no exemption.
func (s *sim) watchTies() {
	var before []wire.TiedLease
	var look func()
	look = func() {
		var orphans []wire.TiedLease
		for _, p := range s.procs {
			for _, l := range p.ownTiedLeases() {
				isOrphan := s.hasClosed(l.Consumer)
				if isOrphan {
					orphans = append(orphans, l)
				}
				stays := isOrphan && slices.Contains(before, l)
				if s.violates(consumerCheck, nil, stays, s.faultAmong(s.procs, anyFault|restarting, s.now-orphanTime).when(stays)) {
					s.fail(consumerCheck, s.clients.byID[l.ID], "node %d keeps the lease of %v, whose connection has closed", p.num, l.ID)
				}
			}
		}
		before = orphans
		s.in(orphanTime, look)
	}
	s.in(orphanTime, look)
}

// ownTiedLeases returns the leases with a tie that a process owns.
func (p *proc) ownTiedLeases() (leases []wire.TiedLease) {
	if !p.alive {
		return nil
	}
	p.node.Shards.OnEach(func(sh *store.Shard, _ unit.Millis, _ *model.Effects) {
		leases = append(leases, sh.Queues.TiedLeases(math.MaxInt)...)
	})
	return slices.DeleteFunc(leases, func(l wire.TiedLease) bool {
		owns := false
		p.node.Shards.Get(&l.ID, func(j *model.Job) { _, owns = p.node.Shards.LeaseOf(j) })
		return !owns
	})
}

// hasClosed reports whether a connection has ended at a process that still runs, and has not sent its client away.
func (s *sim) hasClosed(name wire.Consumer) bool {
	for _, p := range s.procs {
		if p.alive && name.IsAt(p.node.Self.StartID) {
			isOpen := slices.ContainsFunc(p.conns, func(c *conn) bool { return c.s.Consumer.Name() == name })
			return !isOpen && p.node.Consumers.EndOf(name) != consumers.SentAway
		}
	}
	return false
}
