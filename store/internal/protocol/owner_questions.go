package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Before a holder queues its copy, it asks the others (WILLQUEUE). This file has the messages, and ownership/question.go the rules.

// question returns the WILLQUEUE for an action.
func (s *Shard) question(h jobid.Handle, ask *ownership.Action) *wire.WillQueue {
	locates := ask.Purpose == ownership.ToLocate
	return &wire.WillQueue{
		ID: *s.Table.Slot(h).ID(), Number: ask.Number, Attributes: s.Table.AttributesWithoutReason(h),
		Takeover: ask.Purpose == ownership.ToTakeOver, Audit: ask.Purpose == ownership.ToAudit,
		Locate: locates, AOFComplete: locates && s.Table.View().Complete,
	}
}

func purposeOf(m *wire.WillQueue) ownership.Purpose {
	switch {
	case m.Takeover:
		return ownership.ToTakeOver
	case m.Locate:
		return ownership.ToLocate
	case m.Audit:
		return ownership.ToAudit
	}
	return ownership.ToRetry
}

// onWillQueue answers a node that is about to queue a job.
//
// Invariant: a node that does not know the job says so only if the AOFs of both nodes have everything. Then it has never had a copy, and
// has not heard of an acknowledgement either.
func (s *Shard) onWillQueue(now unit.Millis, from nodeset.Node, m *wire.WillQueue, fx *model.Effects) {
	if !s.mergeReport(now, from, &report{id: m.ID, attributes: m.Attributes}, fx) {
		return
	}
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		if m.Takeover { // silence lets the sender queue the job, so a handover that is still on its way must fail
			s.tombstones.Add(tombstone.Of(&m.ID, tombstone.TakenOver, uint8(m.Number)))
		}
		if m.AOFComplete && s.Table.View().Complete {
			s.sendAfterAOF(nodeset.Of(from), &wire.Dropped{ID: m.ID, Asked: true}, fx)
		}
		return
	}
	if s.Table.Slot(h).State() == jobstate.Acked {
		s.answerAcked(now, h, nodeset.Of(from), from, fx)
		return
	}
	if !s.Table.Holders(h).Has(from) { // other holders may not know it either, and queue the job at the same time
		s.learnHolders(h, from, nodeset.Of(from), fx)
	}
	d := s.decision(now, h)
	d.OnQuestion(ownership.Question{From: from, Number: m.Number, Purpose: purposeOf(m)})
	s.carryOut(h, &d, fx)
}

// onAbsent is called when a node does not have a job that Locate or Audit has asked about.
//
// Invariant: a search also asks the holders that the answers name.
func (s *Shard) onAbsent(now unit.Millis, from nodeset.Node, m *wire.Absent, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		return
	}
	d := s.decision(now, h)
	namesMore := false
	if d.IsSearching() {
		namesMore = s.learnHolders(h, from, m.Holders, fx)
		d = s.decision(now, h)
	}
	d.OnAbsent(from, m.Number, namesMore)
	s.carryOut(h, &d, fx)
}

// auditSteps is how many positions one Audit visits at most, for each question that it may ask.
const auditSteps = 512

// Audit asks about the next n resting copies.
func (s *Shard) Audit(now unit.Millis, n int, fx *model.Effects) {
	if planted.Is(planted.NoAudit) {
		return
	}
	for h := range s.Table.Walk(s.audited.For(n * auditSteps)) {
		if c := s.Table.Copies(h); c != nil && c.Phase() == ownership.Resting && s.Table.Slot(h).IsActive() {
			d := s.decision(now, h)
			if d.OnAudit() {
				n--
			}
			s.carryOut(h, &d, fx)
		}
		if n == 0 {
			break
		}
	}
	if s.audited.Done() {
		s.audited = model.Cursor{}
	}
}
