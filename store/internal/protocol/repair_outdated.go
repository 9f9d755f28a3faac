package protocol

import (
	"maps"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A copy is *outdated* if its holder has missed a revision of the job. It does not count as a copy, and the repair renews it from the
// same budget as lost copies (repair_line.go). The check of the copies compares revisions, so both nodes know when its barrier is answered:
//
//	A, the source                                   B, which returns
//	HasRevision 2, CheckCopy  ------------------->  has revision 1: it does not take the job over
//	counts the job as lacking a copy  <-----------  HasRevision 1, asks
//	Revised 2, in its turn  --------------------->  has revision 2
//	HasRevision 2, asks  ------------------------>
//	counts the copy again  <----------------------  HasRevision 2
//
// B asks one source, so it gets each body once. Each check of B repeats the requests that are left. If B has no room, its request says so,
// and A makes a copy at another node.

// outdatedCopies has what a shard knows about outdated copies. An entry may outlast its job until the end of the next check.
type outdatedCopies struct {
	here    map[jobid.ID]laterRevision // those of this node
	refused bool                       // this node had no room for the latest body that it was sent

	atPeers map[jobid.ID]requesters // those whose source is this node
}

// laterRevision is a revision, and the node that has it.
type laterRevision struct {
	revision uint64
	node     nodeset.Node
}

// requesters are the holders that wait for this node's revision of a job.
type requesters struct {
	all   nodeset.Set
	stuck nodeset.Set // those that have no room for the body
}

// onHasRevision compares revisions, and answers a question. It writes nothing to the AOF.
//
// Invariant: a holder that has asked for a later revision does not count until it has confirmed that. No copy waits for a revision that
// its source lacks.
func (s *Shard) onHasRevision(from nodeset.Node, m *wire.HasRevision, fx *model.Effects) {
	o := &s.outdated
	if l, ok := o.here[m.ID]; ok && l.node == from && !m.NoRoom {
		o.here[m.ID] = laterRevision{m.Revision, from}
	}
	h := s.Table.Handle(&m.ID)
	own := s.Table.Revision(h)
	sender := nodeset.Of(from)
	if m.Asks {
		s.send(sender, &wire.HasRevision{ID: m.ID, Revision: own}, fx)
	}
	switch {
	case !s.Table.Lives(&m.ID):
	case !m.Asks:
		if m.Revision >= own && s.noteCurrent(h, from) {
			s.markUnsent(&m.ID, from) // if it has refused a copy meanwhile, it can confirm that now
		}
		s.compareRevision(from, h, m.Revision, fx)
	case m.NoRoom:
		s.noteOutdated(h, sender, hasNoRoom)
	case m.Revision < own:
		s.noteOutdated(h, sender, hasRoom)
	}
}

// compareRevision is called with the revision that another holder has. The node with the earlier one asks for the later one.
func (s *Shard) compareRevision(from nodeset.Node, h jobid.Handle, its uint64, fx *model.Effects) {
	switch own := s.Table.Revision(h); {
	case its < own:
		s.offerRevision(h, nodeset.Of(from), fx)
	case its > own && s.noteLater(from, s.Table.Slot(h).ID(), its):
		s.requestRevision(h, fx)
	}
}

// noteLater notes that a node has a later revision of a job. It returns false if this one waits for that revision already.
func (s *Shard) noteLater(from nodeset.Node, id *jobid.ID, revision uint64) (isNew bool) {
	o := &s.outdated
	known := o.here[*id]
	if hasSource := known.node == from || s.answers(known.node); hasSource && known.revision >= revision {
		return false
	}
	if o.here == nil {
		o.here = map[jobid.ID]laterRevision{}
	}
	o.here[*id] = laterRevision{revision, from}
	s.Repair.checkSoon()
	return true
}

// refuseRevised is called if this node has no memory or disk space for a body. The sender must know that this copy does not count.
func (s *Shard) refuseRevised(from nodeset.Node, m *wire.Revised, fx *model.Effects) {
	if s.lacksRevision(&m.ID, m.Revision) {
		s.outdated.refused = true
		s.noteLater(from, &m.ID, m.Revision)
		s.sendNoRoom(m.ID, fx)
	}
}

// requestRevision asks the source of an outdated copy for its revision. After a refusal, each check asks for only one body.
func (s *Shard) requestRevision(h jobid.Handle, fx *model.Effects) {
	id := *s.Table.Slot(h).ID()
	if s.Table.Pressure() == model.MemoryExceeded || s.outdated.refused && !s.Repair.mayProbe() {
		s.sendNoRoom(id, fx)
		return
	}
	s.askRevision(h, nodeset.Of(s.outdated.here[id].node), fx)
}

// sendNoRoom tells the source of an outdated copy that this node cannot take the body now.
func (s *Shard) sendNoRoom(id jobid.ID, fx *model.Effects) {
	source := s.outdated.here[id]
	s.send(nodeset.Of(source.node), &wire.HasRevision{ID: id, Revision: source.revision, Asks: true, NoRoom: true}, fx)
}

// noteRenewed is called when a copy here has got a later revision.
func (s *Shard) noteRenewed(now unit.Millis, h jobid.Handle) {
	o := &s.outdated
	id := *s.Table.Slot(h).ID()
	o.refused = false
	if l, ok := o.here[id]; ok && l.revision <= s.Table.Revision(h) {
		delete(o.here, id)
		s.Repair.noteRenewed(now)
	}
}

// isOutdated reports whether a node that answers has a later revision of a job.
func (s *Shard) isOutdated(h jobid.Handle) bool {
	if len(s.outdated.here) == 0 {
		return false
	}
	l := s.outdated.here[*s.Table.Slot(h).ID()]
	return l.revision > s.Table.Revision(h) && s.Table.Slot(h).State() != jobstate.Acked && s.answers(l.node)
}

// OutdatedHere returns about how many copies of this node wait for a later revision.
func (s *Shard) OutdatedHere() int { return len(s.outdated.here) }

// The values of the argument stuck.
const (
	hasNoRoom = true
	hasRoom   = false
)

// noteOutdated notes that some holders lack the revision that a job has here. They get it in their turn, unless they are stuck.
func (s *Shard) noteOutdated(h jobid.Handle, nodes nodeset.Set, stuck bool) {
	o := &s.outdated
	id := *s.Table.Slot(h).ID()
	waiting := requesters{all: o.atPeers[id].all.Or(nodes), stuck: o.atPeers[id].stuck.Minus(nodes)}
	if stuck {
		waiting.stuck = waiting.stuck.Or(nodes)
	} else {
		s.Repair.lineUp(h, nodes)
	}
	if o.atPeers == nil {
		o.atPeers = map[jobid.ID]requesters{}
	}
	o.atPeers[id] = waiting
	s.Repair.checkSoon()
}

// noteCurrent is called when a holder has confirmed its copy of a job. It reports whether that was outdated.
func (s *Shard) noteCurrent(h jobid.Handle, node nodeset.Node) (wasOutdated bool) {
	waiting := s.requestersOf(h)
	switch id := *s.Table.Slot(h).ID(); {
	case !waiting.all.Has(node):
		return false
	case waiting.all.Len() == 1:
		delete(s.outdated.atPeers, id)
	default:
		s.outdated.atPeers[id] = requesters{all: waiting.all.Without(node), stuck: waiting.stuck.Without(node)}
	}
	return true
}

func (s *Shard) requestersOf(h jobid.Handle) requesters {
	if len(s.outdated.atPeers) == 0 {
		return requesters{}
	}
	return s.outdated.atPeers[*s.Table.Slot(h).ID()]
}

// outdatedHolders returns the holders of a job that wait for this node's revision.
func (s *Shard) outdatedHolders(h jobid.Handle) nodeset.Set { return s.requestersOf(h).all }

// stuckHolders returns those of them that have no room for the body.
func (s *Shard) stuckHolders(h jobid.Handle) nodeset.Set { return s.requestersOf(h).stuck }

// pruneOutdated forgets the copies that need nothing any more, and reports whether others are left. If a node that is gone comes back,
// the revisions are compared again.
func (s *Shard) pruneOutdated() (left bool) {
	o := &s.outdated
	present := s.Table.View().Known.Minus(s.Table.View().Gone)
	maps.DeleteFunc(o.here, func(id jobid.ID, l laterRevision) bool {
		return !s.lacksRevision(&id, l.revision) || !present.Has(l.node)
	})
	maps.DeleteFunc(o.atPeers, func(id jobid.ID, waiting requesters) bool {
		return !s.Table.Lives(&id) || waiting.all.And(present).And(s.Table.Holders(s.Table.Handle(&id))).Empty()
	})
	if len(o.here) == 0 { // a map does not shrink
		o.here = nil
		o.refused = false
	}
	if len(o.atPeers) == 0 {
		o.atPeers = nil
	}
	return o.here != nil || o.atPeers != nil
}

// askRevision asks holders which revision of a job they have.
func (s *Shard) askRevision(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	if !to.Empty() {
		s.send(to, &wire.HasRevision{ID: *s.Table.Slot(h).ID(), Revision: s.Table.Revision(h), Asks: true}, fx)
	}
}
