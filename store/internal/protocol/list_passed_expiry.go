package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A long list expires by a Removal. queues/passed_expiry.go says which time the other holders have meanwhile.

// beginExpiry empties a long list whose time has come.
func (s *Shard) beginExpiry(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	heard := s.gatheredHolders(now)
	s.Queues.DetachExpired(now, q, s.Table.View().Known.In(heard), fx).Expired.Heard = heard
	s.sendExpiryAtOnce(now, q, fx)
}

// endExpiry ends the Removal of an expired list, unless further elements may arrive or TellExpired is at work.
func (s *Shard) endExpiry(now unit.Millis, r *queues.Removal, fx *model.Effects) {
	decides := s.Table.View().Role.Decides()
	uninformed := s.uninformedOfExpiry(r.Queue()).And(s.gatheredHolders(now))
	if goesOn := s.Table.View().Gathering || !uninformed.Empty(); decides && goesOn {
		return
	}
	s.Queues.EndRemoval(r)
	switch q := s.Queues.Named(r.Queue()); {
	case q == nil, !q.HasPassedExpiry(), slices.ContainsFunc(s.Queues.RemovalsOf(q.Name()), isExpiry):
	case decides, q.ExpiresAt() != 0:
		s.endPassedExpiry(now, q, fx)
	default:
		s.Queues.LeavePassedExpiry(q)
	}
}

func isExpiry(r *queues.Removal) bool { return r.Expired != nil }

// deleteIfExpired is called with an offered job. If this node only drops its copy, it must do so now, so that it fetches the job after a renewal.
func (s *Shard) deleteIfExpired(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	if r := s.Queues.RemovalOf(h); r != nil && isExpiry(r) && !s.Table.Others(h).In(r.Expired.Heard) {
		s.deleteDetached(now, r, h, fx)
	}
}

// reviewPassedExpiry gives a passed time up if it could delete a job that has entered the list since. A duplicate is better than a loss.
func (s *Shard) reviewPassedExpiry(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	if q.IsPassedExpiryUnsafe() {
		s.endPassedExpiry(now, q, fx)
	}
}

// endPassedExpiry stores and announces the time of the list's present life.
func (s *Shard) endPassedExpiry(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	s.Queues.StampExpiry(now, q, q.ExpiresAt(), fx)
	s.sendExpiryAtOnce(now, q, fx)
}

// sendExpiryAtOnce announces a time twice: ahead of later copies, and behind the earlier announcements that wait for the AOF.
func (s *Shard) sendExpiryAtOnce(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	to := s.Table.View().Connected
	s.send(to.Minus(s.uninformedOfExpiry(q.Name())), listMessage(now, q, jobid.ID{}), fx)
	s.sendList(now, q, jobid.ID{}, to, fx)
}
