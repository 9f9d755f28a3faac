package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// handOverMax is up to how many queued jobs a shard hands over when its node stops with an AOF. A longer backlog is left to the
// takeover, which sends no bodies, and ends if the node returns.
const handOverMax = 10_000

// Retire lets other nodes go on with the jobs of this one, which is about to stop (model.Stops). The caller repeats it
// in rounds over all jobs. left is how many of the visited jobs are still to
// be handed over or taken.
//
// If the AOF keeps the jobs, the node gives away only what is in its queues, if possible to holders.
// In the first round it also tells the other holders which jobs its consumers have and until when, where jobs are that
// it gave away before, and which jobs died or came back. Without an AOF, other nodes take over all jobs, as in Drain,
// even those that a consumer has.
//
// If a holder of an acknowledged job cannot be reached, another node keeps the acknowledgement.
func (l *Leaving) Retire(now unit.Millis, cursor *model.Cursor, how model.Retirement, fx *model.Effects) (left int) {
	s := l.shard
	if how.FirstRound && cursor.AtStart() {
		s.entrustOrphanAcks(fx)
	}
	for h := range s.Table.Walk(cursor) {
		if l.retireJob(now, h, how, fx) && !(how.KeepsJobs && l.ackedSinceRetiring(h, how)) {
			left++
		}
	}
	return left
}

// retireJob prepares a job for the end of the process; see Retire. It reports whether the job is still to be handed
// over, or to be taken.
func (l *Leaving) retireJob(now unit.Millis, h jobid.Handle, how model.Retirement, fx *model.Effects) bool {
	s := l.shard
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case j.State() == jobstate.WaitRepl:
		return s.canHandOut(h) // otherwise its producer has been told
	case s.Table.HandedOver(h), s.Queues.IsDetached(h):
		return true
	case j.State() == jobstate.Acked:
		return l.retireAcked(now, h, how, fx)
	case how.KeepsJobs:
		uninformed := l.retireUpdate(now, h, how, fx)
		return l.retireKept(now, h, j, c, how, fx) || uninformed
	case how.FirstRound && s.Table.View().Available().Empty() && c != nil && j.IsBusy(now): // no node takes the job over, but one that leaves may hold it
		s.sendLeased(now, h, s.Table.Others(h), causedByNode, fx)
	}
	l.drainJob(now, h, fx)
	return s.Table.InUse(h)
}

// retireAcked tells the holders of an acknowledged job that can be reached. If some cannot, another node keeps the
// acknowledgement for them.
func (l *Leaving) retireAcked(now unit.Millis, h jobid.Handle, how model.Retirement, fx *model.Effects) bool {
	s := l.shard
	if how.FirstRound {
		s.collect(now, h, fx)
		if !s.Table.InUse(h) {
			return false
		}
		l.entrustAcked(now, h, fx)
	}
	return !s.Table.Pending(h).And(s.Table.View().Available()).Empty()
}

// retireUpdate tells the holders that can be reached that a job died or came back, if they do not know. It reports
// whether some have not confirmed that.
func (l *Leaving) retireUpdate(now unit.Millis, h jobid.Handle, how model.Retirement, fx *model.Effects) bool {
	s := l.shard
	informing := s.Table.IsInforming(h)
	uninformed := informing && (how.FirstRound || s.Table.Attributes(h).InformTries() == 0) // 0: a holder is new
	if uninformed {
		s.informNext(now, h, s.Table.Attributes(h), fx)
	}
	know := s.Table.Informed(h)
	informing = s.Table.IsInforming(h)
	return informing && !s.Table.Others(h).Minus(know).And(s.Table.View().Available()).Empty()
}

// retireKept offers other nodes a job that stays in the AOF, so that it need not wait for this node's restart.
func (l *Leaving) retireKept(now unit.Millis, h jobid.Handle, j *table.Slot, c *table.Copies, how model.Retirement, fx *model.Effects) bool {
	s := l.shard
	switch {
	case j.State() == jobstate.Queued && s.Queues.JobQueue(j).Pause() == 0:
		if j.Retry() == 0 { // a YOURJOB to a node that stops too would get no answer, and then no node may deliver the job
			l.drainJob(now, h, fx)
			return !s.Table.View().Available().Empty()
		}
		if s.Queues.JobsIn(model.ClassQueued) > handOverMax && !s.Table.Confirmed(h).And(s.Table.View().Available()).Empty() {
			return false
		}
		return l.handOverToAny(now, h, fx)
	case !j.IsActive() || c == nil:
		return false
	case c.Is(table.FlagHandingOver) && c.Location() == ownership.InQueue && c.Owner() != nodeset.Self:
		wait := unit.Millis(drainWait)
		if s.Table.View().Available().Has(c.Owner()) { // its disk may be slow; if another node got the job too, both would deliver it
			wait *= 5
		}
		if now-(c.Until()-j.RetryMillis()) > wait { // since handOver, within its jitter
			s.noteRefusal(now, c.Owner())
			s.cancelHandover(now, h, 0, fx) // the next round gives it to another node
		}
		return true
	case !how.FirstRound:
		return false
	case j.IsBusy(now):
		s.sendLeased(now, h, s.Table.Others(h), causedByNode, fx)
	case c.Handovers() > 0 && c.IsElsewhere(now):
		s.relayLocation(now, h, s.Table.Others(h).Without(c.Owner()), fx)
	}
	return false
}

// handOverToAny gives a queued job to another node: to a holder if one can be reached. It returns false if no node can be.
func (l *Leaving) handOverToAny(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	s := l.shard
	to := s.Table.View().Available()
	if to.Empty() {
		return false
	}
	to = to.Minus(s.refusing(now))
	if to.Empty() || len(fx.Outbox.Buf) >= model.MaxOutbox {
		return true
	}
	if holders := to.And(s.Table.Others(h)); !holders.Empty() {
		to = holders
	} else {
		to = nodeset.Of(s.chooseByID(s.Table.Slot(h).ID(), to))
	}
	to = s.withRoom(to, fx)
	if !to.Empty() {
		s.handOver(now, h, s.Table.AnyOf(to), fx)
	}
	return true
}

// ackedSinceRetiring reports whether a job was acknowledged after the first round of Retire, and so at another node. That node
// tells the holders. If this one waited too, it would not stop while consumers elsewhere work through a backlog.
func (l *Leaving) ackedSinceRetiring(h jobid.Handle, how model.Retirement) bool {
	s := l.shard
	if s.Table.Slot(h).State() != jobstate.Acked {
		return false
	}
	c := s.Table.Copies(h)
	if how.FirstRound {
		c.BeginWait(table.WaitsInStop)
	}
	return !c.Waits(table.WaitsInStop)
}

// TakeBack ends Retire. Jobs that were given to nodes that have not answered are put back into their queues. If no node
// has them because all stop at the same time, this one finds them in its AOF after its start, and locates them.
//
// A confirmation that comes later must not make this node drop a copy: it could not tell the receiver to queue the job.
func (l *Leaving) TakeBack(now unit.Millis, cursor *model.Cursor, fx *model.Effects) {
	s := l.shard
	for h := range s.Table.Walk(cursor) {
		c := s.Table.Copies(h)
		if c == nil {
			continue
		}
		c.Unmark(table.FlagDraining)
		if c.Is(table.FlagHandingOver) {
			s.cancelHandover(now, h, 0, fx)
		}
	}
}
