package session

import (
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/session/output"
)

// pendingRemoval is the reply to a command that has deleted many elements. Clients see the effect already, and the reply waits until it is durable.
type pendingRemoval struct {
	s    *Session
	slot output.Slot
	left shards.Removals
}

// removalPoll is the time between two looks at a removal, in milliseconds.
const removalPoll = 5

// awaitRemovals holds back the reply that begins at the position at, if its command relies on removals. The transaction lock is held.
func (s *Session) awaitRemovals(at int) { s.HoldReplyFor(s.Node.Shards.TakeRemovals(), at) }

// HoldReplyFor holds back the reply that begins at the position at until some removals are done.
func (s *Session) HoldReplyFor(left shards.Removals, at int) {
	if left != nil {
		p := &pendingRemoval{s: s, left: left}
		s.Out.Reserve(&p.slot, p, at, 8*len(left), s.InExec)
		s.Out.StepBy(p.Due())
	}
}

// Step implements output.Pending.
func (p *pendingRemoval) Step() bool {
	s := p.s
	var err error
	p.left, err = s.Node.Shards.CheckRemovals(p.left)
	switch {
	case err != nil:
		s.Out.Replace(&p.slot, func() { s.Reply.Error("FAILED " + err.Error()) })
	case p.left != nil:
		return false
	}
	s.Logged.Add(s.Node.Shards.Logged())
	return true
}

// Due implements output.Pending.
func (p *pendingRemoval) Due() int64 { return p.s.Node.Clock.Now() + removalPoll }

// Cancel implements output.Pending. The removal goes on.
func (*pendingRemoval) Cancel() {}

// Suppress implements output.Reserved.
func (*pendingRemoval) Suppress() {}
