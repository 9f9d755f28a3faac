package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// A long list expires by a Removal. queues/passed_expiry.go says which time the other holders have meanwhile.

// beginExpiry empties a long list whose time has come.
func (s *Shard) beginExpiry(now int64, q *queues.Queue, fx *model.Effects) {
	heard := s.gatheredHolders(now)
	s.DetachExpired(now, q, s.View().Known.In(heard), fx).Expired.Heard = heard
	s.sendExpiryAtOnce(now, q, fx)
}

// endExpiry ends the Removal of an expired list, unless further elements may arrive or TellExpired is at work.
func (s *Shard) endExpiry(now int64, r *queues.Removal, fx *model.Effects) {
	decides, untold := s.View().Role.Decides(), s.untoldOfExpiry(r.Queue()).And(s.gatheredHolders(now))
	if goesOn := s.View().Gathering || !untold.Empty(); decides && goesOn {
		return
	}
	s.EndRemoval(r)
	switch q := s.Named(r.Queue()); {
	case q == nil, !q.HasPassedExpiry(), slices.ContainsFunc(s.RemovalsOf(q.Name()), isExpiry):
	case decides, q.ExpiresAt() != 0:
		s.endPassedExpiry(now, q, fx)
	default:
		s.LeavePassedExpiry(q)
	}
}

func isExpiry(r *queues.Removal) bool { return r.Expired != nil }

// deleteIfExpired is called with an offered job. If this node only drops its copy, it must do so now, so that it fetches the job after a renewal.
func (s *Shard) deleteIfExpired(now int64, h uint32, fx *model.Effects) {
	if r := s.RemovalOf(h); r != nil && isExpiry(r) && !s.Others(h).In(r.Expired.Heard) {
		s.deleteDetached(now, r, h, fx)
	}
}

// reviewPassedExpiry gives a passed time up if it could delete a job that has entered the list since. A duplicate is better than a loss.
func (s *Shard) reviewPassedExpiry(now int64, q *queues.Queue, fx *model.Effects) {
	if q.IsPassedExpiryUnsafe() {
		s.endPassedExpiry(now, q, fx)
	}
}

// endPassedExpiry stores and announces the time of the list's present life.
func (s *Shard) endPassedExpiry(now int64, q *queues.Queue, fx *model.Effects) {
	s.StampExpiry(now, q, q.ExpiresAt(), fx)
	s.sendExpiryAtOnce(now, q, fx)
}

// sendExpiryAtOnce announces a time twice: ahead of later copies, and behind the earlier announcements that wait for the AOF.
func (s *Shard) sendExpiryAtOnce(now int64, q *queues.Queue, fx *model.Effects) {
	to := s.View().Connected
	s.send(to.Minus(s.untoldOfExpiry(q.Name())), listMessage(now, q, jobid.ID{}), fx)
	s.sendList(now, q, jobid.ID{}, to, fx)
}
