package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/model"
)

// A consumer that does not wait can pull jobs: its node compares the next jobs of all nodes, and has the first ones handed over. Unlike
// NEEDJOBS, this leaves no request behind. The leader's queues take no part, because their consumers go to the leader.

// Offer is a queued job that can be pulled. Jobs are delivered by Priority, and then by Place.
type Offer struct {
	Priority uint32
	Place    int64
}

// Offers returns the first jobs of a queue that can be pulled, up to n.
func (s *Shard) Offers(now int64, name []byte, n int) (offers []Offer) {
	q := s.Lookup(name)
	if !s.allowsPull(now, q) {
		return nil
	}
	for i := range min(n, q.Len()) {
		h := q.Queued(i)
		offers = append(offers, Offer{s.Priority(h), s.PlaceOf(h)})
	}
	return offers
}

func (s *Shard) allowsPull(now int64, q *queues.Queue) bool {
	return q != nil && q.IsLive() && !s.UsedAsList(q) && s.canServe(now, q)
}

// BeginPull prepares a queue for the jobs that this node is about to pull, and reports whether it takes any.
func (s *Shard) BeginPull(now int64, name []byte) bool {
	if !s.MayName(name) {
		return false
	}
	q, err := s.Intern(name)
	if err != nil {
		return false
	}
	s.MakeLive(q, now)
	if s.View().Leaving || s.refusesImports(q) {
		return false
	}
	q.ExpectImports(now)
	return true
}

// Give hands up to n of the first jobs of a queue over to a node that pulls them, and returns how many.
func (s *Shard) Give(now int64, name []byte, to uint16, n int, fx *model.Effects) (given int) {
	if !s.View().Available().Has(to) {
		return 0
	}
	q := s.Lookup(name)
	for begun := len(fx.Outbox.Buf); given < n && s.allowsPull(now, q) && len(fx.Outbox.Buf)-begun < importBytes; given++ {
		s.handOverFirst(now, q, to, fx)
	}
	return given
}
