package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job that moves during a QPURGE bcast is in no node's queue. So a handover says since when its job is queued, and the node where it
// ends judges the job.

// recentPurge is a QPURGE bcast that has just begun. The fields are those of Purging.
type recentPurge struct {
	queue        string // see demandKey
	classes      model.Classes
	createdUntil unit.Nanos
	statesAt     unit.Millis
	toldAt       unit.Millis
	until        unit.Millis // jobs that it has missed may arrive until then, in milliseconds
}

// maxRecentPurges is how many of them a shard remembers.
const maxRecentPurges = 64

// PurgeArrivals extends a purge that all nodes are just beginning to the jobs on their way here.
func (s *Shard) PurgeArrivals(now unit.Millis, p *Purging) {
	kept := s.recentPurges[max(0, len(s.recentPurges)+1-maxRecentPurges):]
	s.recentPurges = append(kept, recentPurge{demandKey(p.Queue), p.Classes, p.CreatedUntil, p.statesAt, p.ToldAt, now + queues.TransitTime})
}

// hasBegunPurge reports whether a message is about a recent purge. A relay may bring one back to the node whose client still waits for it.
func (s *Shard) hasBegunPurge(now unit.Millis, m *wire.Purge) bool {
	return slices.ContainsFunc(s.recentPurges, func(p recentPurge) bool {
		return now < p.until && p.toldAt == m.Until && p.classes == model.Classes(m.Classes) && p.queue == demandKey(string(m.Queue))
	})
}

// missedPurges returns the classes of the recent purges that would have deleted a job if it had not been moving.
func (s *Shard) missedPurges(now unit.Millis, h jobid.Handle, queuedAt unit.Millis) (classes model.Classes) {
	for _, p := range slices.Backward(s.recentPurges) {
		if now >= p.until {
			break
		}
		coversState := p.classes&model.ClassQueued.Of() != 0 && s.Table.FromClusterTime(queuedAt) <= p.statesAt
		if coversState && s.Table.Added(h) <= p.createdUntil && p.queue == demandKey(s.Queues.JobQueue(s.Table.Slot(h)).Name()) {
			classes |= p.classes
		}
	}
	return classes
}

// queuedAt returns wire.YourJob.QueuedAt for a queued job.
//
// Invariant: no purge that this node knows of deletes the job on arrival, whatever the clocks say.
func (s *Shard) queuedAt(now unit.Millis, h jobid.Handle) unit.Millis {
	q := s.Queues.JobQueue(s.Table.Slot(h))
	if s.awaitsPurge(q) {
		return 0
	}
	since, known := s.inStateSince(now, h)
	if !known {
		since = now
	}
	return min(max(s.Table.ToClusterTime(since), s.Table.Settings().QueueOf(q.Name()).Purged[model.ClassQueued]+1), model.MaxTime-1)
}

// endMove is called when a job has come to its queue from another node. It serves the queue, unless a purge or REPLACE has missed the job.
func (s *Shard) endMove(now unit.Millis, id *jobid.ID, queuedAt unit.Millis, fx *model.Effects) {
	h := s.Table.Handle(id)
	if h == 0 || s.Table.Slot(h).State() != jobstate.Queued || s.deleteIfDisplaced(now, h, fx) {
		return
	}
	j := s.Table.Slot(h)
	q := s.Queues.JobQueue(j)
	switch missed := s.missedPurges(now, h, queuedAt); {
	case queuedAt == 0:
	case missed != 0:
		s.purgeJob(now, h, q, missed, fx)
		return
	case j.Retry() > 0: // a purge may be on its way, too; see inStateSince
		s.Queues.Reschedule(h, func() { j.Backdate(max(s.Table.FromClusterTime(queuedAt), now-queues.TransitTime)) })
	}
	s.serveWaiters(now, q, fx)
}
