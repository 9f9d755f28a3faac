package session

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/session/route"
)

// Before the leader runs a request, it must have the jobs of the request's queues. So it asks its followers, in up to three rounds.

// runWhenGathered runs the first request at the leader once the followers have handed over its queues, or fails it if that takes
// too long. It returns false if the request must wait.
func (q *requests) runWhenGathered(r *request) bool {
	s := q.s
	q.noteUngathered(r)
	if r.route == route.PrefersLeader {
		q.run(r)
		return true
	}
	if r.query != nil || q.gather(r) {
		return q.runAfterQuery(r)
	}
	now := s.Node.Clock.Now()
	r.giveUpAt = cmp.Or(r.giveUpAt, now+q.leaderWait())
	if now < r.giveUpAt {
		q.until = r.giveUpAt
		return false
	}
	q.failFirst(string(errGathering))
	return true
}

// gatherStep is a question to the followers that a request may need. They are asked in this order.
type gatherStep uint8

const (
	nameFlushed  gatherStep = iota // which queues must a flush gather?
	gatherQueues                   // hand over the queues that the request changes
	nameOthers                     // which queues are left? It comes last, so that it names none that the request may empty
)

// gather goes on with collecting what a request needs from the followers, and reports whether that is done. Without a round, it
// begins anew.
func (q *requests) gather(r *request) bool {
	s := q.s
	if r.round == nil {
		r.step = nameFlushed
		r.keyListing = nil
	} else if !r.round.Done() {
		return false
	}
	for w := q.needsOf(r); r.round == nil || r.round.Done(); r.step++ {
		if r.round != nil && r.round.Failed() {
			r.round = nil
			s.wake()
			return false
		}
		switch r.step {
		case nameFlushed:
			if w.Flushes {
				r.round = s.Node.Leader.ListKeysForFlush(s.wake)
			}
		case gatherQueues:
			q.beginGathering(r, w)
		case nameOthers:
			if !w.ListKeys || w.Flushes { // a flush leaves nothing at other nodes
				return true
			}
			q.beginKeyListing(r)
		default:
			r.keyListing.names = r.round.Named()
			return true
		}
	}
	return false
}

// beginGathering asks for the queues of a request, unless the leader has them all.
func (q *requests) beginGathering(r *request, w route.Needs) {
	s := q.s
	if w.Flushes {
		names := slices.Concat(r.round.Named(), s.Node.Shards.LeftAtFollowers()) // followers do not say when those jobs end
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if _, own := s.Access.InDatabase(name); own || r.cmd.Name != "flushdb" {
				w.AddWholeKey(s.Node.Leader, []byte(name))
			}
		}
	}
	if len(w.Queues) > 0 {
		s.addUpcoming(&w)
		r.round = s.Node.Leader.Gather(w.Queues, s.wake)
	}
}
