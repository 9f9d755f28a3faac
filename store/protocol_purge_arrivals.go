package store

import (
	"slices"

	"github.com/disqo/disqo/store/jobid"
)

// A job that moves during a QPURGE bcast is in no node's queue. So a handover says since when its job is queued, and the node where it
// ends judges the job.

// recentPurge is a QPURGE bcast that covers queued jobs. The fields are those of Purging.
type recentPurge struct {
	queue                  string // see demandKey
	classes                Classes
	createdUntil, statesAt int64
	until                  int64 // jobs that it has missed may arrive until then, in milliseconds
}

// maxRecentPurges is how many of them a shard remembers.
const maxRecentPurges = 64

// PurgeArrivals extends a purge that all nodes are just beginning to the jobs on their way here.
func (s *protocol) PurgeArrivals(now int64, p *Purging) {
	if p.Classes&ClassQueued.Of() != 0 {
		kept := s.recentPurges[max(0, len(s.recentPurges)+1-maxRecentPurges):]
		s.recentPurges = append(kept, recentPurge{demandKey(p.Queue), p.Classes, p.CreatedUntil, p.statesAt, now + transitTime})
	}
}

// missedPurges returns the classes of the recent purges that would have deleted a job if it had not been moving.
func (s *protocol) missedPurges(now int64, j *slot, queuedAt int64) (classes Classes) {
	for _, p := range slices.Backward(s.recentPurges) {
		if now >= p.until {
			break
		}
		if s.fromClusterTime(queuedAt) <= p.statesAt && j.added() <= p.createdUntil && p.queue == demandKey(s.queues[j.queue].name) {
			classes |= p.classes
		}
	}
	return classes
}

// queuedAt returns wire.YourJob.QueuedAt for a queued job.
//
// Invariant: no purge that this node knows of deletes the job on arrival, whatever the clocks say.
func (s *protocol) queuedAt(now int64, h uint32) int64 {
	q := s.queues[s.slots.get(h).queue]
	if s.awaitsPurge(q) {
		return 0
	}
	since, known := s.inStateSince(now, h)
	if !known {
		since = now
	}
	return min(max(s.toClusterTime(since), s.settings.QueueOf(q.name).Purged[ClassQueued]+1), maxTime-1)
}

// endMove is called when a job has come to its queue from another node. It serves the queue, unless a purge has missed the job.
func (s *protocol) endMove(now int64, id *jobid.ID, queuedAt int64, fx *Effects) {
	h := s.index.Find(id)
	if h == 0 || s.slots.get(h).state != stateQueued {
		return
	}
	j := s.slots.get(h)
	q := s.queues[j.queue]
	switch missed := s.missedPurges(now, j, queuedAt); {
	case queuedAt == 0:
	case missed != 0:
		s.purgeJob(now, h, q, missed, fx)
		return
	case j.retry > 0: // a purge may be on its way, too; see inStateSince
		s.reschedule(h, func() { j.backdate(max(s.fromClusterTime(queuedAt), now-transitTime)) })
	}
	s.serveWaiters(now, q, fx)
}
