package store

// A job that moves during a QPURGE bcast is in no node's queue. So a handover says since when its job is queued, and the node where it
// ends judges the job.

// lastPurge is the latest QPURGE bcast of a shard that covers queued jobs. The fields are those of Purging.
type lastPurge struct {
	queue                  string // see demandKey
	createdUntil, statesAt int64
	until                  int64 // jobs that it has missed may arrive until then, in milliseconds
}

// PurgeArrivals extends a purge that all nodes are just beginning to the jobs on their way here.
func (s *Shard) PurgeArrivals(now int64, p *Purging) {
	if p.Classes&ClassQueued.Of() != 0 {
		s.lastPurge = lastPurge{demandKey(p.Queue), p.CreatedUntil, p.statesAt, now + transitTime}
	}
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
	return min(max(since, s.settings.QueueOf(q.name).Purged[ClassQueued]+1), maxTime-1)
}

// endMove is called when a job has come to its queue from another node. It serves the queue, unless a purge has missed the job.
func (s *protocol) endMove(now int64, id *ID, queuedAt int64, fx *Effects) {
	h := s.index.Find(id)
	if h == 0 || s.slots.get(h).state != Queued {
		return
	}
	j, p := s.slots.get(h), &s.lastPurge
	q := s.queues[j.queue]
	switch {
	case queuedAt == 0:
	case now < p.until && queuedAt <= p.statesAt && j.added() <= p.createdUntil && p.queue == demandKey(q.name):
		s.purgeJob(now, h, q, fx)
		return
	case j.retry > 0: // a purge may be on its way, too; see inStateSince
		s.reschedule(h, func() { j.qtime = min(j.qtime, max(queuedAt, now-transitTime)+int64(j.retry)*1000) })
	}
	s.serveWaiters(now, q, fx)
}
