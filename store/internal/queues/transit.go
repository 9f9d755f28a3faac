package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A queue remembers which of its jobs are on their way to other nodes, and what the leader still has to get.

// TransitTime is how long a job that this node has given away counts as on its way, in milliseconds.
const TransitTime = 100

// NoteGiven notes that a job has left for another node. It counts as in transit for TransitTime.
func (q *Queue) NoteGiven(now unit.Millis) { q.leftAt = now }

// NotePassed notes that a job of a list was handed over to the leader.
func (q *Queue) NotePassed(now unit.Millis) { q.list.passedAt = now }

func (q *Queue) gaveLately(now unit.Millis) bool { return now < q.leftAt+TransitTime }

// MayHaveJobsInTransit reports whether jobs of a queue may be in no node's queue just now. They wait for their copies here, or this
// node has given them away: a moment ago, or because it is about to stop.
func (s *Registry) MayHaveJobsInTransit(now unit.Millis, name []byte) bool {
	q := s.Lookup(name)
	return q != nil && (q.counts.Jobs[model.ClassWaiting] > 0 || s.table.View().IsStopping() || q.gaveLately(now))
}

// ShareOf returns what this node has of a queue. Moving does not cover the takeover of another node's jobs.
func (s *Registry) ShareOf(now unit.Millis, name []byte) wire.Share {
	share := wire.Share{List: s.IsList(now, name)}
	q := s.Lookup(name)
	if q == nil {
		return share
	}
	share.Known = true
	share.List = share.List || q.list.isInUse()
	share.Tail = uint8(q.list.tail)
	share.Len = uint32(s.Len(name))
	share.Inherited = uint32(q.inherited.Queued)
	share.Digest = q.list.version.digest
	share.Entered = q.list.version.entered

	passesOn := s.table.View().IsStopping() || s.UsedAsList(q) && !s.table.View().Role.Leads()
	gaveLately := (passesOn || s.table.View().IsLeaving()) && q.live && now-q.atime < TransitTime
	passedLately := now < q.list.passedAt+TransitTime // the queue may have stopped being a list since
	aboutToGive := passesOn && share.Len > 0
	share.Moving = gaveLately || passedLately || aboutToGive
	return share
}

// IsLocating reports whether the queue has jobs that return to it unless another node has taken them over.
func (q *Queue) IsLocating() bool { return q.locating > 0 && q.pause&model.PauseIn == 0 }

// BeginPassing notes that the queued jobs wait to be handed over to the leader. It returns false if they already do.
func (q *Queue) BeginPassing() (isNew bool) {
	isNew = !q.list.misplaced
	q.list.misplaced = true
	return isNew
}

// EndPassing is called when the queue has had its turn to hand jobs over.
func (q *Queue) EndPassing() { q.list.misplaced = false }

// BeginSharing reports whether the caller must begin to copy the jobs that are not queued to the leader. If so, IsSharing is true
// until EndSharing.
func (q *Queue) BeginSharing() bool {
	l := &q.list
	allHandedOver := int(q.refs) == q.countsOf().Jobs[model.ClassQueued]
	allOffered := q.refs == l.served
	if allHandedOver || allOffered {
		l.unshared = false
	}
	if !l.unshared || l.sharing {
		return false
	}
	l.unshared = false
	l.sharing = true
	return true
}

// IsSharing reports whether jobs of the queue are being copied to the leader.
func (q *Queue) IsSharing() bool { return q.list.sharing }

// EndSharing is called when the leader was sent all copies that it lacked.
func (q *Queue) EndSharing() { q.list.sharing = false }

// ResetSharing is called when the leader gathers. That covers the queues that it is known to serve, and no others.
func (s *Registry) ResetSharing() {
	for _, q := range s.queues {
		if q != nil {
			q.list.unshared = !s.UsedAsList(q)
		}
	}
}

// OfferOnce reports whether the leader must be told about the list. That is true once in each round of gathering.
func (q *Queue) OfferOnce(round uint64) (first bool) {
	first = q.list.offeredIn != uint32(round)
	q.list.offeredIn = uint32(round)
	return first
}

// HasLeaderJobs reports whether some jobs may belong at the leader by their kind or by the limits of their queue.
func (s *Registry) HasLeaderJobs() bool { return s.served+s.limiters.count > 0 }

// QueueGathered queues an element of which a new leader has only held a copy. It leaves the queue unserved.
func (s *Registry) QueueGathered(now unit.Millis, h jobid.Handle, j *table.Slot) {
	q := s.PutInQueue(now, h, j)
	q.unserved = q.waiters.len > 0
	s.table.NoteForeign(s.table.PlaceOf(h))
	s.expiries.resume(q)
}
