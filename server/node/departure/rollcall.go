package departure

import (
	"sync"
	"time"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node that stops asks its peers whether they stay (STOP). Gossip is too slow for that: nodes that stop at the same
// time would each count on the other. A node asks only after it has begun to leave, so of two such nodes at least one
// hears that the other does not stay.
//
// The answer also comes after all jobs that the peer has given to this node, and the peer gives no further ones. So the
// node refuses or passes on each of them before it ends, and no at-most-once job is lost between the two.

const (
	rollCallAgain = 200                   // milliseconds until a silent peer is asked again
	rollCallWait  = 2000                  // milliseconds after which the node goes on without an answer
	rollCallHead  = 50 * time.Millisecond // see awaitRollCall
)

// rollCall has the answers of the peers.
type rollCall struct {
	mu       sync.Mutex
	round    uint8
	beganAt  int64       // of the round, ms; 0: it has not begun
	askedAt  int64       // ms
	answered nodeset.Set // in this round
	stay     nodeset.Set // by their latest answers
	asked    nodeset.Set // in any round
	stopping nodeset.Set // by an answer in any round
}

// callRoll asks the peers that have not answered. It returns those that stay, and whether it has waited long enough for
// the rest.
func (d *Departure) callRoll() (stay nodeset.Set, over bool) {
	d.node.UpdateView()
	r, v, now := &d.roll, d.peers.View(), d.clock.Now()
	all := peers.Working(v)
	r.mu.Lock()
	if r.beganAt == 0 {
		r.beganAt = now
	}
	round, silent := r.round, all.Minus(r.answered)
	due := !silent.Empty() && now-r.askedAt >= rollCallAgain
	if due {
		r.askedAt, r.asked = now, r.asked.Or(silent)
	}
	stay, over = r.stay.And(v.Reachable), silent.Empty() || now-r.beganAt >= rollCallWait
	r.mu.Unlock()
	if due {
		d.shards.AwaitChanges()
		d.shards.ApplyUnlogged(d.shards.All()[0], func(s *store.Shard, _ int64, fx *store.Effects) { s.AskWhoStays(silent, round, fx) })
	}
	return stay, over
}

// awaitRollCall gives the peers a moment to answer. That saves HandOver a round over all jobs.
func (d *Departure) awaitRollCall() {
	for end := time.Now().Add(rollCallHead); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if _, over := d.callRoll(); over {
			return
		}
	}
}

// mayStay returns the peers that were asked, and have not said that they stop.
func (r *rollCall) mayStay() nodeset.Set {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.asked.Minus(r.stopping)
}

// stoppers returns the peers that have said that they stop.
func (r *rollCall) stoppers() nodeset.Set {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stopping
}

// repeat makes callRoll ask all peers again. Those that stay then have read everything that was sent before.
func (r *rollCall) repeat() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.round, r.beganAt, r.askedAt, r.answered = r.round+1, 0, 0, nodeset.Set{}
}

// AnswerRollCall forgets that a peer which stops needs jobs, and tells it whether this node stays.
//
// Invariant: the answer follows all jobs that this node has given to the peer.
func (d *Departure) AnswerRollCall(from uint16, m *wire.Stopping) {
	d.shards.OnEach(func(s *store.Shard, _ int64, _ *store.Effects) { s.NewLink(from) })
	d.shards.ApplyUnlogged(d.shards.All()[0], func(s *store.Shard, _ int64, fx *store.Effects) { s.AnswerStopping(from, m, fx) })
}

// ReceiveStaying takes an answer.
//
// Invariant: only answers to the present round count, because only they prove that the peer has read what was sent before.
func (d *Departure) ReceiveStaying(from uint16, m *wire.Staying) {
	r := &d.roll
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.beganAt == 0 || m.Round != r.round {
		return
	}
	if r.answered, r.stay = r.answered.With(from), r.stay.Without(from); m.Stays {
		r.stay = r.stay.With(from)
	} else {
		r.stopping = r.stopping.With(from)
	}
}
