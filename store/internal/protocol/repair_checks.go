package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A holder's list of the other holders can be wrong in both directions: a node may have lost its copy, or may have got one that
// this node has not heard of. These messages correct the list. Only a node's own answer makes its copy count as lost.

// doubtConfirmed makes holders of a job pending again. They probably still have the body.
func (s *Shard) doubtConfirmed(h jobid.Handle, nodes nodeset.Set) {
	for n := range nodes.And(s.Table.Confirmed(h)).Each {
		s.Table.Copies(h).NoteGiven(n)
	}
	s.Queues.SetPending(h, s.Table.Pending(h).Or(nodes))
}

// learnHolders adds holders of a live job that another node has named. If it names itself, that is true. The others are
// asked, since they may have been asked to hold a copy, but never got it. It reports whether one of them is new.
func (s *Shard) learnHolders(h jobid.Handle, from nodeset.Node, named nodeset.Set, fx *model.Effects) bool {
	fresh := named.Minus(s.Table.Holders(h))
	s.Queues.AddHolders(h, named, fx)
	if c := s.Table.Copies(h); c != nil && !c.Is(table.FlagSpreading) && named.Has(from) {
		s.Queues.Confirm(h, from)
	}
	s.sendCheck(h, fresh.Without(from), fx)
	if !fresh.Empty() { // two holders may have made new copies at the same time, and these do not know each other
		others := s.Table.Others(h).And(s.Table.View().Available()).Minus(fresh).Without(from)
		if fresh.Without(from).Empty() { // it introduces itself to those that it knows
			others = others.Minus(named)
		}
		s.send(others, &wire.Holders{ID: *s.Table.Slot(h).ID(), Holders: fresh}, fx)
	}
	return !fresh.Empty()
}

// The values of the argument tooEarly.
const (
	copyMayFollow = true
	noCopyFollows = false
)

// hasNone is called when a node says that it holds no copy of a job. tooEarly says that one may still be on its way to it,
// as is the case for any answer to a question. So it is if this node has sent several. Then the node must hear of the
// acknowledgement.
func (s *Shard) hasNone(now unit.Millis, h jobid.Handle, node nodeset.Node, tooEarly bool, fx *model.Effects) {
	s.Repair.checkSoon()
	c := s.Table.Copies(h)
	sentSeveral := c != nil && c.Tries() > 0 && s.Table.Pending(h).Has(node)
	mayGetCopy := tooEarly || sentSeveral
	if c == nil || s.Table.Slot(h).State() == jobstate.Acked || !mayGetCopy {
		s.removeHolder(now, h, node, fx)
		if s.Table.InUse(h) && s.Table.Slot(h).State() != jobstate.Acked { // the others were told that this node would hold a copy
			s.sendDoubt(h, s.Table.Others(h), nodeset.Of(node), fx)
		}
		return
	}
	if !s.Table.Confirmed(h).Has(node) {
		return
	}
	s.Queues.SetPending(h, s.Table.Pending(h).With(node))
	if first := s.firstOf(h, s.Table.Confirmed(h)); first != nodeset.Self { // it makes the new copy, but may not know
		s.sendDoubt(h, nodeset.Of(first), nodeset.Of(node), fx)
	} else { // others may have been named as holders for the same reason
		s.sendCheckAfterAOF(h, s.Table.Others(h).Minus(s.Table.Pending(h)), fx)
	}
}

// sendDoubt tells nodes that some others may not hold a job.
func (s *Shard) sendDoubt(h jobid.Handle, to, doubtful nodeset.Set, fx *model.Effects) {
	s.send(to.Minus(doubtful), &wire.DoubtCopies{ID: *s.Table.Slot(h).ID(), Nodes: doubtful}, fx)
}

// introduce lets a node that has a new copy of a job ask the other holders about theirs. They may have heard that it has none, and only
// a message of its own corrects that.
func (s *Shard) introduce(h jobid.Handle, node nodeset.Node, fx *model.Effects) {
	if others := s.Table.Confirmed(h).Or(s.Table.Sent(h)).And(s.Table.View().Reachable).Without(node); !others.Empty() {
		s.sendDoubt(h, nodeset.Of(node), others, fx)
	}
}

// askAll lets the first of the living holders of a job ask the others whether they hold it. The others ask the first
// one.
func (s *Shard) askAll(h jobid.Handle, living nodeset.Set, fx *model.Effects) {
	ask := living
	if first := s.firstOf(h, living); first != nodeset.Self {
		ask = nodeset.Of(first)
	}
	s.sendCheck(h, ask, fx)
}

// sendCheck asks nodes whether they hold a job, and tells them its revision. Those that cannot be reached, or whose link fails, are asked
// when they are back.
func (s *Shard) sendCheck(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	s.offerRevision(h, to.And(s.Table.View().Reachable), fx)
	s.send(to.And(s.Table.View().Reachable), s.checkOf(h), fx)
}

// sendCheckAfterAOF is sendCheck for a copy that may be new here. The question also says that this node has the job, so it must not
// overtake a DROPPED or GOTJOB that waits for the AOF.
func (s *Shard) sendCheckAfterAOF(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	s.offerRevision(h, to.And(s.Table.View().Reachable), fx)
	s.sendAfterAOF(to.And(s.Table.View().Reachable), s.checkOf(h), fx)
}

// onCheckCopy is called when a holder asks whether this node has a copy.
//
// Invariant: silence means yes. A node without the job always answers, and one with a revised job names its revision.
func (s *Shard) onCheckCopy(now unit.Millis, from nodeset.Node, id *jobid.ID, fx *model.Effects) {
	if s.Table.Handle(id) == 0 {
		s.tombstones.Add(tombstone.Of(id, tombstone.DeniedCopy, 0))
		s.sendAfterAOF(nodeset.Of(from), &wire.Dropped{ID: *id, Asked: true, AOFIncomplete: !s.Table.View().Complete}, fx)
		return
	}
	s.offerRevision(s.Table.Handle(id), nodeset.Of(from), fx)
	s.onHolders(now, from, id, nodeset.Of(from), fx)
}

// onDoubtCopies is called when a holder doubts that some nodes have a copy. If it names none, the job lacks a zone.
//
// Invariant: only a node's own answer makes its copy count as lost.
func (s *Shard) onDoubtCopies(now unit.Millis, from nodeset.Node, m *wire.DoubtCopies, fx *model.Effects) {
	switch h := s.Table.Handle(&m.ID); {
	case h == 0:
		s.onCheckCopy(now, from, &m.ID, fx)
	case s.Table.Slot(h).State() == jobstate.Acked:
		s.onHolders(now, from, &m.ID, m.Nodes, fx)
	case m.Nodes.Empty():
		s.Repair.checkSoon()
	case s.Table.Copies(h) != nil && s.Table.Copies(h).Is(table.FlagSpreading):
		// Pending holders get their copy from this node. Their answer would count as a refusal, and put off all copies for them.
		s.sendCheck(h, m.Nodes.And(s.Table.Confirmed(h)), fx)
	default:
		s.sendCheckAfterAOF(h, m.Nodes.And(s.Table.Holders(h)), fx) // also pending ones, or two slow holders would doubt each other for ever
	}
}

// firstOf returns which of the living holders takes care of a job's copies.
func (s *Shard) firstOf(h jobid.Handle, living nodeset.Set) (first nodeset.Node) {
	living.And(s.Table.View().Reachable).Each(func(n nodeset.Node) bool {
		if s.winsTie(n, first, s.Table.Slot(h).ID()) {
			first = n
		}
		return true
	})
	return first
}

// livingHolders returns the nodes whose copies of a job count. Holders that are not known were forgotten while this node was down.
func (s *Shard) livingHolders(h jobid.Handle) nodeset.Set {
	v := s.Table.View()
	return s.Table.Confirmed(h).And(v.Known.With(nodeset.Self)).Minus(v.Lost)
}

// isSpreading reports whether this node is making copies of a job.
func (s *Shard) isSpreading(h jobid.Handle) bool {
	c := s.Table.Copies(h)
	return c != nil && c.Is(table.FlagSpreading)
}

// Forget takes a node that has left the cluster out of the holders of all jobs.
func (s *Shard) Forget(now unit.Millis, node nodeset.Node, cursor *model.Cursor, fx *model.Effects) {
	if cursor.AtStart() {
		s.dropDemandOf(node)
	}
	for h := range s.Table.Walk(cursor) {
		if !s.Table.Holders(h).Has(node) {
			continue
		}
		s.removeHolder(now, h, node, fx)
		if s.Table.InUse(h) && s.Table.Slot(h).State() != jobstate.Acked {
			s.askAll(h, s.Table.Others(h), fx)
		}
	}
}
