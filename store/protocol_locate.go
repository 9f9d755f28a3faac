package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A node that starts has jobs in its AOF that other nodes hold, too. Where each of them is now, the AOF does not say.
// So the node locates those that were in its queue: as soon as it has links to all holders of a job, it asks them
// (WILLQUEUE with Locate). If one has the job, it says so. If all say that they do not have it (ABSENT), the job is
// queued at once, not only after its RETRY.
//
// A holder that does not know the job says so (DROPPED), if the AOFs of both nodes have everything: then it never had a
// copy, and did not hear of an acknowledgement either. Otherwise it does not answer, and the job is queued after its
// RETRY.
//
// Only the node that had the job in its queue locates it. Otherwise a consumer may have the job, of a node that
// has handed over its copy and is gone. If two nodes locate it, the first one to ask goes on, and the other one waits for a
// moment. If both have asked, the one that wins the tie goes on.

const (
	locateFirst = 500    // milliseconds between the first two rounds; the time doubles up to locateMax
	locateMax   = 30_000 // milliseconds
	locateWait  = 2000   // milliseconds in which a node lets another one queue a job, after it has answered ABSENT
)

// locating says how far a shard is with finding the owners of its jobs.
type locating struct {
	on     bool                   // there may be jobs with flagUnlocated
	pos    int64                  // where the present round goes on
	found  bool                   // it has found one
	rounds uint8                  // complete rounds since the last link began
	nextAt int64                  // when the present round may go on
	absent map[uint32]nodeset.Set // nodes that do not have a job, for each job that was asked about
}

// Locate goes on with locating, for up to n positions. more says that the round is not over.
func (s *protocol) Locate(now int64, n int, fx *Effects) (more bool) {
	if !s.locating.on || now < s.locating.nextAt || planted.Is(planted.NoLocating) {
		return false
	}
	s.locating.pos = s.walk(s.locating.pos, n, func(h uint32) { s.locateJob(now, h, fx) })
	if s.locating.pos >= 0 {
		return true
	}
	if s.locating.on, s.locating.found, s.locating.pos = s.locating.found, false, 0; !s.locating.on {
		s.locating.absent = nil
	}
	s.locating.nextAt = now + min(locateMax, int64(locateFirst)<<s.locating.rounds) + s.jitter()
	s.locating.rounds = min(s.locating.rounds+1, 10)
	return false
}

// hurryLocating ends the pause between two rounds, because more nodes can be asked.
func (s *protocol) hurryLocating() { s.locating.nextAt, s.locating.rounds = 0, 0 }

// isUnlocated reports whether nobody has told this node where a job is, since it started.
func (s *protocol) isUnlocated(h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	return c != nil && c.flags&flagUnlocated != 0 && j.isActive() && c.location == locationUnknown
}

func (s *protocol) locateJob(now int64, h uint32, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	switch {
	case j.state != stateLocating:
		s.seekOwner(now, h)
		return
	case s.queues[j.queue].pause&PauseIn != 0, c.until > now, s.isGathered(h):
	default:
		s.askWhere(h, s.others(h), nodeset.Of(nodeset.Self), fx)
	}
	s.locating.found = true
}

// seekOwner is for a copy whose owner has not spoken since this node started. If the AOF is a backup, there may be none. In a queue with
// limits, such a job would hold up others for its RETRY, so it is taken over as soon as all its holders can object.
func (s *protocol) seekOwner(now int64, h uint32) {
	j, c := s.slots.get(h), s.slots.copies(h)
	switch {
	case j.state != copyQueued || c.node != nodeset.Self || c.asked > resting:
	case s.queues[j.queue].limiter == nil || s.isGathered(h):
	case now < s.rejoinedAt || !s.others(h).And(s.view.Known).Minus(s.view.Gone).In(s.view.Linked):
		s.locating.on, s.locating.found = true, true
	default:
		s.markOwnerless(now, h)
	}
}

// askWhere asks nodes whether they have a job, if all of them can answer. absent has those that do not have it. An attempt
// that has begun stays open meanwhile: holders that have answered wait for this node, and do not answer one that loses
// the tie against it.
func (s *protocol) askWhere(h uint32, to, absent nodeset.Set, fx *Effects) {
	if !to.In(s.view.Linked) {
		if _, asking := s.locating.absent[h]; asking {
			s.locating.absent[h] = absent
		}
		return
	}
	if s.locating.absent == nil {
		s.locating.absent = map[uint32]nodeset.Set{}
	}
	s.locating.absent[h] = absent
	m := s.question(h)
	m.Locate, m.AOFComplete = true, s.view.Complete
	s.send(to, m, fx)
}

// answerLocate answers a node that locates a job, if neither this node nor another one is known to have it.
func (s *protocol) answerLocate(now int64, h uint32, from uint16, fx *Effects) {
	j, c := s.slots.get(h), s.slots.copies(h)
	plainCopy := s.class(h) == ClassActive
	switch _, asking := s.locating.absent[h]; {
	case !plainCopy || c.asked == askedAll:
		return // this node will queue it after its delay, or is about to
	case c.leasedAt(from) && c.until > now:
		return // that node has lost the lease in its restart, but the consumer may go on
	case c.location == locationUnknown && c.until > now && c.node != from && s.winsTie(c.node, from, &j.id):
		return // another node is about to queue it, and does not give way to this one
	case asking && s.winsTie(nodeset.Self, from, &j.id):
		return // this node is
	}
	delete(s.locating.absent, h)
	if c.location == locationUnknown {
		c.node, c.until = from, now+locateWait
		if j.state == stateSetAside && j.retry > 0 {
			s.reschedule(h, func() { j.becomeCopy(copyQueued, j.qtime) })
		}
	}
	s.send(nodeset.Of(from), &wire.Absent{ID: j.id, Number: c.number, Holders: s.holders(h)}, fx)
}

// onAbsent is called when a node does not have a job that Locate or Audit has asked about.
//
// Invariant: the job is queued early only if all holders have said so, including those that the answers name.
func (s *protocol) onAbsent(now int64, from uint16, m *wire.Absent, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 {
		return
	}
	if _, asking := s.locating.absent[h]; !asking {
		s.notAt(now, h, from)
		return
	}
	if !s.isUnlocated(h) {
		delete(s.locating.absent, h)
		return
	}
	s.noteAbsent(h, from)
	s.slots.copies(h).observe(m.Number)
	if s.learnHolders(h, from, m.Holders, fx) {
		absent := s.locating.absent[h]
		s.askWhere(h, s.others(h).Minus(absent), absent, fx)
		return
	}
	s.endLocating(now, h, fx)
}

// noteAbsent notes that a node does not have a job, if this node locates it.
func (s *protocol) noteAbsent(h uint32, from uint16) {
	if absent, asking := s.locating.absent[h]; asking {
		s.locating.absent[h] = absent.With(from)
	}
}

// endLocating queues a job that this node locates, if no other holder has it.
func (s *protocol) endLocating(now int64, h uint32, fx *Effects) {
	absent, asking := s.locating.absent[h]
	if !asking || !s.isUnlocated(h) || !s.others(h).In(absent) {
		return
	}
	delete(s.locating.absent, h)
	if s.isStale(h) { // its body is on the way
		s.markOwnerless(now, h)
		return
	}
	s.enqueue(now, h, s.slots.get(h), byTakeover, fx)
}

// stopLocating leaves a job to its retry clock.
func (s *protocol) stopLocating(h uint32) {
	j, c := s.slots.get(h), s.slots.copies(h)
	c.flags &^= flagUnlocated
	if j.state == stateLocating {
		s.reschedule(h, func() { j.becomeCopy(copyQueued, j.qtime) })
	}
}
