package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Only one holder of a job should have it in its queue or at a consumer. So before a holder queues its copy, it asks the
// others (WILLQUEUE). The node that has the job answers with an announcement; see owner_location.go. If two holders ask at
// the same time, one waits for the other. PROTOCOL.md has an example and the rules.

// askAllEvery is how often all holders are asked at once instead of one: each eighth time. After a partition, different
// holders may know different nodes that have the job.
const askAllEvery = 8

// askHolders asks the other holders whether one of them has the job, before it is queued here.
func (s *Shard) askHolders(now unit.Millis, h jobid.Handle, c *table.Copies, fx *model.Effects) {
	to := s.Table.Others(h)
	next := table.AskedAll
	if c.Asked() == table.AskedNobody && c.Node() != nodeset.Self && to.Has(c.Node()) {
		next = table.AskedOne
		if s.Table.Random()%askAllEvery != 0 {
			to = nodeset.Of(c.Node())
		}
	}
	s.Queues.Reschedule(h, func() {
		c.SetDeferrals(c.DeferralsSoFar())
		c.SetAsked(next)
	})
	s.ask(now, h, to, fx)
}

// ask sends WILLQUEUE, and gives the nodes time to answer.
func (s *Shard) ask(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	j := s.Table.Slot(h)
	s.Queues.Reschedule(h, func() { j.Prolong(now + table.AskAllBefore) })
	s.send(to, s.question(h), fx)
}

// question returns the WILLQUEUE for a job.
func (s *Shard) question(h jobid.Handle) *wire.WillQueue {
	return &wire.WillQueue{ID: *s.Table.Slot(h).ID(), Number: s.Table.Copies(h).Number(), Attributes: s.Table.AttributesWithoutReason(h)}
}

// onWillQueue answers a node that is about to queue a job.
//
// Invariant: if this node has the job queued or leased, it says so with a higher number than the question's, so it is
// believed.
func (s *Shard) onWillQueue(now unit.Millis, from nodeset.Node, m *wire.WillQueue, fx *model.Effects) {
	if !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes}, fx) {
		return
	}
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		if m.Takeover { // silence lets the sender queue the job, so a handover that is still on its way must fail
			s.tombstones.add(tombstoneOf(&m.ID, takenOver, uint8(m.Number)))
		}
		if m.AOFComplete && s.Table.View().Complete {
			s.sendAfterAOF(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
		}
		return
	}
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked {
		s.answerAcked(now, h, nodeset.Of(from), from, fx)
		return
	}
	if !s.Table.Holders(h).Has(from) { // other holders may not know it either, and queue the job at the same time
		s.learnHolders(h, from, nodeset.Of(from), fx)
	}
	if m.Takeover {
		s.Takeover.meetRival(now, h, from, m.Number, fx)
	}
	c := s.Table.Copies(h)
	if m.Takeover && c.Node() == from && model.Later(c.Number(), m.Number) {
		// It has restarted, and takes its own job back. With its low numbers, this node would refuse a later handover as overtaken.
		s.sendLatestNumber(h, s.Table.Slot(h).RetryMillis(), fx)
	}
	atThirdNode := s.atThirdNode(now, c, from)
	suspectsLoss := m.Audit || m.Takeover
	switch {
	case j.State() == jobstate.Queued, j.State() == jobstate.WaitRepl: // in WaitRepl it will be queued here soon
		c.Observe(m.Number)
		c.SetOwn(table.LocationQueued)
		s.sendQueued(h, s.Table.Others(h), causedByNode, fx)
	case j.IsBusy(now):
		s.reannounceLease(now, h, m.Number, s.Table.Others(h), fx)
	case m.Locate && !atThirdNode:
		s.answerLocate(now, h, from, fx)
	case m.Locate && c.Location() == table.LocationQueued && s.Table.Pending(h).Has(c.Node()):
		s.answerLocate(now, h, from, fx) // the job may never have arrived there; the sender asks that node itself
	case m.Locate && c.Location() == table.LocationQueued && !model.Later(c.Number(), m.Number):
		s.answerLocate(now, h, from, fx) // the sender would ignore so old a location, and wait for an answer for ever
	case s.delayEndsSoon(now, h), suspectsLoss && s.returnsFromDequeue(now, h): // this node will queue it
		c.Observe(m.Number)
		c.NextNumber()
		s.sendQueued(h, nodeset.Of(from), causedByNode, fx)
	case m.Audit && atThirdNode:
		s.forwardLocation(now, h, c, nodeset.Of(from), fx)
	case m.Audit:
		s.answerAudit(h, from, fx)
	default:
		if atThirdNode {
			s.forwardLocation(now, h, c, nodeset.Of(from), fx)
		}
		if !atThirdNode || !model.Later(c.Number(), m.Number) { // otherwise the answer tells from something new, and it will wait
			s.deferTo(now, h, from)
			s.goFirst(now, h, from, m.Takeover, fx)
		}
	}
}

// atThirdNode reports whether a job is known to be at a node other than this one and from.
func (s *Shard) atThirdNode(now unit.Millis, c *table.Copies, from nodeset.Node) bool {
	abandoned := c.Location() == table.LocationQueued && s.isGone(c.Node())
	return c.Location() != table.LocationUnknown && c.Node() != nodeset.Self && c.Node() != from && c.Until() > now && !abandoned
}

// overtaken reports whether a job has reached a third node since a node, which knew that number, left it to this one.
func (s *Shard) overtaken(now unit.Millis, c *table.Copies, from nodeset.Node, number uint32) bool {
	return s.atThirdNode(now, c, from) && model.Later(c.Number(), number)
}

// delayEndsSoon reports whether this node may queue a delayed job before a holder that asks now has done so. WORKING may have
// prolonged the delay.
func (s *Shard) delayEndsSoon(now unit.Millis, h jobid.Handle) bool {
	j := s.Table.Slot(h)
	soon := j.Due() <= now+max(2*table.DeferMax, j.RetryMillis())
	return j.State() == jobstate.Delayed && soon && s.Queues.JobQueue(j).Pause()&model.PauseIn == 0
}

// returnsFromDequeue reports whether DEQUEUE has taken a job out of the queue here, and it has yet to return.
func (s *Shard) returnsFromDequeue(now unit.Millis, h jobid.Handle) bool {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	returns := now < j.Due() && j.Due() <= now+j.RetryMillis()
	return s.Table.IsStandby(h) && j.State() == jobstate.SetAside && !c.Is(table.FlagsOfStandby) && returns && !s.isHeldByPause(h)
}

// maxDeferrals is how often a node waits for other holders before it queues a job.
const maxDeferrals = 6

// deferTo lets another holder queue the job first, if both ask at the same time and the other one wins the draw. It
// waits for a limited time only, because the other one may stop or have paused the queue. Then the nodes that waited for it
// must not all queue the job at once, so they take turns.
func (s *Shard) deferTo(now unit.Millis, h jobid.Handle, to nodeset.Node) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	// The other one's QUEUED may come too late for a node that is about to ask.
	aboutToAsk := (c.Asked() == table.AskedNobody || c.Asked() == table.Resting || c.AwaitsAdoption()) && c.AskTime(j.Due()) <= now+table.AskAllBefore
	stillYields := c.WaitsForAnswer() && c.Deferrals() < maxDeferrals
	asking := aboutToAsk || stillYields || c.Asked() == table.InLine
	if !j.IsActive() || j.Retry() == 0 || !asking || !s.winsDraw(to, nodeset.Self, j.ID()) {
		return
	}
	wait := unit.Millis(3 * table.AskAllBefore) // the other node queues the job 2*AskAllBefore after its question
	s.Table.Others(h).Without(to).Each(func(n nodeset.Node) bool {
		if s.winsDraw(n, nodeset.Self, j.ID()) {
			wait += table.AskAllBefore
		}
		return wait < table.DeferMax
	})
	s.Queues.Reschedule(h, func() {
		if c.Asked() == table.InLine {
			j.Retime(now)
		}
		c.SetDeferrals(c.DeferralsSoFar() + 1)
		c.SetAsked(table.Deferred)
		if s.Queues.JobQueue(j).Pause()&model.PauseIn != 0 || s.awaitsOwner(h) { // it could not queue the job anyway, and must still give way afterwards
			c.SetDeferrals(0)
		}
		j.Prolong(now + wait)
	})
}

// goFirst is the other side of deferTo. If this node has asked only one holder so far, the loser of the draw may not know
// that it must wait. So it asks all now. In its turn, one late message would let both queue the job.
//
// A takeover begins without warning, so a loser that takes the job over may have ignored the last question of this node. It gets that again.
//
// Invariant: a question counts as the last one only if the job is due before the loser's wait ends.
func (s *Shard) goFirst(now unit.Millis, h jobid.Handle, loser nodeset.Node, takesOver bool, fx *model.Effects) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case !j.IsActive() || !s.winsDraw(nodeset.Self, loser, j.ID()):
	case c.Asked() == table.AskedAll && takesOver:
		s.send(nodeset.Of(loser), s.question(h), fx)
	case c.Asked() != table.AskedOne:
	case j.Due() > now+table.AskOneBefore:
		s.ask(now, h, s.Table.Others(h), fx)
	default:
		s.askHolders(now, h, c, fx)
	}
}
