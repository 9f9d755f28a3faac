package protocol

import (
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node that gives up its copy of a job tells another holder to queue the job (ENQUEUE). Unlike a handover, that message has no answer.

// enqueueMessage returns the message that lets another holder queue a job, after so many milliseconds.
func (s *Shard) enqueueMessage(h jobid.Handle, delay unit.Millis) *wire.Enqueue {
	return &wire.Enqueue{ID: *s.Table.Slot(h).ID(), Number: s.Table.Copies(h).Number(), DelayLeft: delay, Attributes: s.Table.AttributesWithoutReason(h)}
}

// onEnqueue queues a job that another node leaves to this one, after its delay.
//
// Invariant: it never queues an at-most-once job that this node has delivered, or a job that a consumer here has.
// Nor does it queue a job that a third node has announced with a higher number than the sender knew.
func (s *Shard) onEnqueue(now unit.Millis, from nodeset.Node, m *wire.Enqueue, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 || !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes}, fx) {
		return
	}
	d := s.decision(now, h)
	takes := d.OnEnqueue(from, m.Number)
	s.carryOut(h, &d, fx)
	if !takes {
		return
	}
	if s.Table.HandedOver(h) {
		s.takeBack(h)
	}
	j := s.Table.Slot(h)
	if table.IsDead(s.Table.Generation(h)) {
		s.Queues.MarkDead(now, h)
		s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
		return
	}
	if paused := j.Retry() > 0 && s.Queues.JobQueue(j).Pause()&model.PauseIn != 0; m.DelayLeft <= 0 && !paused {
		s.enqueue(now, h, j, ownership.ByHandover, fx)
		s.endMove(now, &m.ID, 0, fx)
		return
	}
	if a := m.Attributes; a != nil && a.BackingOff && s.Table.Attributes(h) != nil && m.DelayLeft > 0 {
		s.backOff(now, h, m.DelayLeft, a.RestsGroup, fx)
		return
	}
	s.Queues.Reschedule(h, func() { s.Table.TakeOverDelay(h, min(now+m.DelayLeft, model.MaxTime-1)) })
	s.Table.JournalState(h, table.Awaited, fx)
	s.announceSoon(now, h)
}
