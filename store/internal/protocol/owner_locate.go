package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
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
// moment. If both have asked, the one that wins the draw goes on.

const (
	locateFirst = 500    // milliseconds between the first two rounds; the time doubles up to locateMax
	locateMax   = 30_000 // milliseconds
	locateWait  = 2000   // milliseconds in which a node lets another one queue a job, after it has answered ABSENT
)

// locating says how far a shard is with finding the owners of its jobs.
type locating struct {
	on     bool                         // there may be jobs with FlagUnlocated
	thawed bool                         // it has begun with Thaw, and not with a start
	cursor model.Cursor                 // where the present round goes on
	found  bool                         // it has found one
	rounds uint8                        // complete rounds since the last link began
	nextAt unit.Millis                  // when the present round may go on
	absent map[jobid.Handle]nodeset.Set // nodes that do not have a job, for each job that was asked about
}

// Locate goes on with locating, for up to n positions. more says that the round is not over.
func (s *Shard) Locate(now unit.Millis, n int, fx *model.Effects) (more bool) {
	if !s.locating.on || now < s.locating.nextAt || planted.Is(planted.NoLocating) {
		return false
	}
	for h := range s.Table.Walk(s.locating.cursor.For(n)) {
		s.locateJob(now, h, fx)
	}
	if !s.locating.cursor.Done() {
		return true
	}
	s.locating.on = s.locating.found
	s.locating.found = false
	s.locating.cursor = model.Cursor{}
	if !s.locating.on {
		s.locating.absent = nil
	}
	s.locating.nextAt = now + min(locateMax, unit.Millis(locateFirst)<<s.locating.rounds) + s.Table.Jitter()
	s.locating.rounds = min(s.locating.rounds+1, 10)
	return false
}

// hurryLocating ends the pause between two rounds, because more nodes can be asked.
func (s *Shard) hurryLocating() {
	s.locating.nextAt = 0
	s.locating.rounds = 0
}

// isUnlocated reports whether nobody has told this node where a job is, since it started.
func (s *Shard) isUnlocated(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	return c != nil && c.Is(table.FlagUnlocated) && j.IsActive() && c.Location() == table.LocationUnknown
}

func (s *Shard) locateJob(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case j.State() != jobstate.Locating:
		s.seekOwner(now, h)
		return
	case s.Queues.JobQueue(j).Pause()&model.PauseIn != 0, c.Until() > now, s.isGathered(h):
	case !s.Table.IsRejoining(now) && c.Asked() <= table.Resting && s.hasMuteHolder(h):
		s.Takeover.consider(now, h)
	default:
		s.askWhere(h, s.Table.Others(h), nodeset.Of(nodeset.Self), fx)
	}
	s.locating.found = true
}

// hasMuteHolder reports whether a holder of a job may never answer, while all others can. It is replaced or forgotten, and a peer has named
// it after Takeover.Find has run. Or it has no copy, and keeps silent because its AOF is incomplete.
func (s *Shard) hasMuteHolder(h jobid.Handle) bool {
	others := s.Table.Others(h)
	present := others.And(s.Table.View().Members())
	answering := present.And(s.Table.Confirmed(h))
	return !others.In(answering) && !answering.Empty() && present.In(s.Table.View().Available())
}

// seekOwner is for a copy whose owner has not spoken since this node started. If the AOF is a backup, there may be none. So the job
// is taken over as soon as all its holders can object. If one is gone, Takeover.Find does that.
//
// A holder that has lost its data cannot object for its consumer (stopLocating). Then the job waits for its retry clock, unless it would
// hold up others in a queue with limits.
func (s *Shard) seekOwner(now unit.Millis, h jobid.Handle) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case !j.State().In(jobstate.AnyCopy) || c.Node() != nodeset.Self || c.Asked() > table.Resting:
	case j.State() == jobstate.CopyQueued && s.isGathered(h):
	case j.State() == jobstate.CopyQueued && !c.Is(table.FlagUnclaimed) && !s.Queues.JobQueue(j).Limited():
	case s.Table.IsRejoining(now) || !s.Table.Others(h).And(s.Table.View().Known).In(s.Table.View().Available()):
		s.locating.on = true
		s.locating.found = true
	default:
		s.Takeover.consider(now, h)
	}
}

// askWhere asks nodes whether they have a job, if all of them can answer. absent has those that do not have it. An attempt
// that has begun stays open meanwhile: holders that have answered wait for this node, and do not answer one that loses
// the draw against it.
func (s *Shard) askWhere(h jobid.Handle, to, absent nodeset.Set, fx *model.Effects) {
	if !to.In(s.Table.View().Available()) {
		if _, asking := s.locating.absent[h]; asking {
			s.locating.absent[h] = absent
		}
		return
	}
	if s.locating.absent == nil {
		s.locating.absent = map[jobid.Handle]nodeset.Set{}
	}
	s.locating.absent[h] = absent
	m := s.question(h)
	m.Locate = true
	m.AOFComplete = s.Table.View().Complete
	s.send(to, m, fx)
}

// answerLocate answers a node that locates a job, if neither this node nor another one is known to have it.
func (s *Shard) answerLocate(now unit.Millis, h jobid.Handle, from nodeset.Node, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	plainCopy := s.Table.Class(h) == model.ClassActive
	switch _, asking := s.locating.absent[h]; {
	case !plainCopy || c.Asked() == table.AskedAll:
		return // this node will queue it after its delay, or is about to
	case c.LeasedAt(from) && c.Until() > now:
		return // that node has lost the lease in its restart, but the consumer may go on
	case c.Location() == table.LocationUnknown && c.Until() > now && c.Node() != from && s.winsDraw(c.Node(), from, j.ID()):
		return // another node is about to queue it, and does not give way to this one
	case asking && s.winsDraw(nodeset.Self, from, j.ID()):
		return // this node is
	}
	delete(s.locating.absent, h)
	if c.Location() == table.LocationUnknown {
		c.PresumeOwnerUntil(from, now+locateWait)
		if j.State() == jobstate.SetAside && j.Retry() > 0 {
			s.Queues.Reschedule(h, func() { j.BecomeCopy(jobstate.CopyQueued, j.Due()) })
		}
	}
	s.send(nodeset.Of(from), &wire.Absent{ID: *j.ID(), Number: c.Number(), Holders: s.Table.Holders(h)}, fx)
}

// onAbsent is called when a node does not have a job that Locate or Audit has asked about.
//
// Invariant: the job is queued early only if all holders have said so, including those that the answers name.
func (s *Shard) onAbsent(now unit.Millis, from nodeset.Node, m *wire.Absent, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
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
	s.Table.Copies(h).Observe(m.Number)
	if s.learnHolders(h, from, m.Holders, fx) {
		absent := s.locating.absent[h]
		s.askWhere(h, s.Table.Others(h).Minus(absent), absent, fx)
		return
	}
	s.endLocating(now, h, fx)
}

// noteAbsent notes that a node does not have a job, if this node locates it.
func (s *Shard) noteAbsent(h jobid.Handle, from nodeset.Node) {
	if absent, asking := s.locating.absent[h]; asking {
		s.locating.absent[h] = absent.With(from)
	}
}

// endLocating queues a job that this node locates, if no other holder has it.
func (s *Shard) endLocating(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	absent, asking := s.locating.absent[h]
	if !asking || !s.isUnlocated(h) || !s.Table.Others(h).In(absent) {
		return
	}
	delete(s.locating.absent, h)
	if s.isStale(h) { // its body is on the way
		s.Takeover.consider(now, h)
		return
	}
	s.enqueue(now, h, s.Table.Slot(h), byTakeover, fx)
}

// locatesWithout reports whether locating can go on although a holder has lost its data. It can after a thaw, if that node was not
// known to have a copy, or a third holder would have heard of a delivery there.
func (s *Shard) locatesWithout(h jobid.Handle, emptied nodeset.Node) bool {
	if !s.locating.thawed || s.Table.Slot(h).State() != jobstate.Locating {
		return false
	}
	witnesses := s.Table.Confirmed(h).And(s.Table.View().Available()).Without(emptied)
	return s.Table.Pending(h).Has(emptied) || !witnesses.Empty()
}

// stopLocating leaves a job to its retry clock.
func (s *Shard) stopLocating(h jobid.Handle) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	c.Unmark(table.FlagUnlocated)
	if j.State() == jobstate.Locating {
		s.Queues.Reschedule(h, func() { j.BecomeCopy(jobstate.CopyQueued, j.Due()) })
	}
}
