package ownercall

import (
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// Each holder answers for a dead job from its own copy, as in WAITJOB, SHOW and KICK. So the node that kicks a job does not answer until
// the other holders know. It sends a barrier to all nodes: a request without jobs, which follows the updates over each link. That costs
// one round trip, however many jobs were kicked.

// barrierWait is the longest wait for the answers to a barrier, in milliseconds. It is well below ownerWait, so that the sender of a kick
// does not take this node for silent. A holder that misses the barrier still gets the update, which is repeated.
const barrierWait = 250

// barrier is the last round of a call that has kicked jobs at this node.
type barrier struct{ sent bool }

// Barrier returns a call that is over when the other nodes have handled what this one has sent before the first Step. It cannot fail.
func (cs *Calls) Barrier(wake func()) *Call {
	call := &Call{calls: &Calls{cs.state, cs.shards.Plain()}, barrier: &barrier{}}
	call.setWake(wake)
	return call
}

// stepBarrier sends the barrier once, and reports whether the wait is over.
func (call *Call) stepBarrier() (over bool) {
	if !call.barrier.sent {
		call.barrier.sent = true
		logged := call.calls.shards.Logged() // the updates wait for the AOF, and must not be overtaken
		call.openRound(round.Question{To: call.askable(), Wait: barrierWait, Send: func(number uint64, to nodeset.Node) bool {
			request := &wire.Request{Op: wire.OpLook, Round: number}
			return call.calls.postCommand(to, request.Append, logged.Journal())
		}})
	}
	return call.round == nil || call.round.Over()
}

// afterBarrier calls answer when a barrier is over. It does not block.
func (cs *Calls) afterBarrier(answer func()) {
	u := &unattended{then: answer}
	u.call = cs.Barrier(func() { u.advance() })
	cs.background.step(u)
}
