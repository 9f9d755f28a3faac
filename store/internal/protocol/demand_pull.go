package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// A consumer that does not wait can pull jobs: its node compares the next jobs of all nodes, and has the first ones handed over. Unlike
// NEEDJOBS, this leaves no request behind. The leader's queues take no part, because their consumers go to the leader.

// Offer is a queued job that can be pulled. Jobs are delivered by Priority, and then by Place.
type Offer struct {
	Priority uint32
	Place    unit.Nanos
}

// Offers returns the first jobs of a queue that can be pulled, up to n.
func (s *Shard) Offers(now unit.Millis, name []byte, n int) (offers []Offer) {
	q := s.Queues.Lookup(name)
	if !s.allowsPull(now, q) {
		return nil
	}
	for i := range min(n, q.Len()) {
		h := q.Queued(i)
		offers = append(offers, Offer{s.Table.Priority(h), s.Table.PlaceOf(h)})
	}
	return offers
}

func (s *Shard) allowsPull(now unit.Millis, q *queues.Queue) bool {
	return q != nil && q.IsLive() && !s.Queues.UsedAsList(q) && s.canServe(now, q)
}

// BeginPull prepares a queue for the jobs that this node is about to pull, and reports whether it takes any.
func (s *Shard) BeginPull(now unit.Millis, name []byte) bool {
	if !s.Queues.MayName(name) {
		return false
	}
	q, err := s.Queues.Intern(name)
	if err != nil {
		return false
	}
	s.Queues.MakeLive(q, now)
	if s.Table.View().IsLeaving() || s.refusesSupply(q) {
		return false
	}
	q.ExpectSupply(now)
	return true
}

// Give hands up to n of the first jobs of a queue over to a node that pulls them, and returns how many.
func (s *Shard) Give(now unit.Millis, name []byte, to nodeset.Node, n int, fx *model.Effects) (given int) {
	if !s.Table.View().Available().Has(to) {
		return 0
	}
	q := s.Queues.Lookup(name)
	for begun := len(fx.Outbox.Buf); given < n && s.allowsPull(now, q) && len(fx.Outbox.Buf)-begun < supplyBytes; given++ {
		s.handOverFirst(now, q, to, fx)
	}
	return given
}
