package protocol

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// These functions answer the claims of other nodes (CLAIM), and collect the answers to this node's (CLAIMED). key_claims.go decides.

// onClaim is called when another node asks about a key.
//
// Invariant: of two claims for a key that overlap, at most one gets "free": the other one is told "busy" or is postponed. A copy
// is counted only when the AOF has it.
func (k *Claims) onClaim(now unit.Millis, from nodeset.Node, m *wire.Claim, fx *model.Effects) {
	s := k.shard
	if m.Reconfirm > 0 {
		s.reconfirmForPeer(now, &m.TakenBy, m.Reconfirm)
		return
	}
	if len(m.Displaces) > 0 {
		s.onDisplace(now, from, m, fx)
		return
	}
	name := unique.Name{Queue: string(m.Queue), Text: m.Key}
	answer := &wire.Claimed{ID: m.ID, Round: m.Round}
	s.freeDetachedKey(now, name, fx)
	known := s.keyState(now, name, m.ID)
	own := k.first[name]
	if id, taken := known.TakenBy(); taken {
		answer.Kept = slices.Contains(known.Kept, id)
		answer.TakenBy = id
		answer.More = slices.ContainsFunc(known.Taken, func(other jobid.ID) bool { return other != id })
	}
	switch {
	case s.deleted(&m.TakenBy):
		answer.Ended = m.TakenBy
		answer.Freed = true
	case s.mayBeAcked(m.TakenBy):
		known.Busy = true
	case s.orphanAcks[m.TakenBy] != nil:
		answer.Ended = m.TakenBy
	case len(known.Done) > 0:
		answer.Ended = known.Done[0]
	}
	answer.Quiet = known.Quiet
	answer.Busy = known.Busy || own.goesBefore(m.ID)
	if !answer.Busy && own != nil && own.phase == claimAsks {
		k.postpone(now, own)
	}
	if answer.Busy && own != nil && own.succession != nil {
		own.succession.contested = true
	}
	if m.Replaces { // it needs no copy of a job that has the key
		answer.Predecessors = s.predecessors(name)
		s.send(nodeset.Of(from), answer, fx)
		return
	}
	counted := wire.CountedJob(m.TakenBy, answer.TakenBy)
	if !counted.IsZero() {
		answer.Holding = s.holdingOf(now, &counted)
	}
	// The claim may have stopped waiting for this node, and added a job of its own. If it has heard of this one, it asks again.
	unnamed := answer.HasCopy && counted != m.TakenBy
	if unnamed && answer.InDoubt && s.isProvisional(s.Table.Handle(&counted)) {
		answer.HasCopy = false
	}
	if answer.HasCopy {
		h := s.Table.Handle(&counted)
		s.makeFirm(h)
		s.confirmIfSole(h, fx)
		s.sendAfterAOF(nodeset.Of(from), answer, fx)
	} else {
		s.send(nodeset.Of(from), answer, fx)
	}
}

// goesBefore reports whether a claim of this node, which may be nil, gets the key before that of another node.
func (c *claim) goesBefore(other jobid.ID) bool {
	if c == nil || c.phase == claimPaused {
		return false
	}
	return c.phase >= claimGranted || jobid.Compare(c.wireID(), other) < 0
}

// onClaimed is called when another node has answered.
//
// Invariant: a claim is decided only by the answers of one round, one from each linked node.
func (k *Claims) onClaimed(now unit.Millis, from nodeset.Node, m *wire.Claimed, fx *model.Effects) {
	c := cmp.Or(k.byTicket[m.ID], k.byID[m.ID])
	if c == nil || c.round != m.Round || !c.waiting.Has(from) {
		return
	}
	if c.phase == claimDisplaces {
		c.waiting = c.waiting.Without(from)
		if c.waiting.Empty() {
			k.end(now, c, nil, fx)
		}
	}
	if c.phase != claimAsks {
		return
	}
	if c.succession != nil {
		c.succession.note(m.Predecessors)
	}
	switch {
	case m.Kept:
		c.answers.Kept = append(c.answers.Kept, m.TakenBy)
	case m.TakenBy != jobid.ID{}:
		c.answers.Taken = append(c.answers.Taken, m.TakenBy)
	}
	if m.Ended != (jobid.ID{}) {
		c.answers.Done = append(c.answers.Done, m.Ended)
	}
	if m.Freed {
		c.answers.NoteFreed(m.Ended)
	}
	c.answers.Quiet = c.answers.Quiet && m.Quiet
	c.answers.Busy = c.answers.Busy || m.Busy
	c.answers.More = c.answers.More || m.More
	c.countCopy(from, m)
	c.told = c.told.With(from)
	c.waiting = c.waiting.Without(from)
	if c.waiting.Empty() {
		k.ask(now, c, fx)
	}
}
