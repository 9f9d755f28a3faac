package protocol

import (
	"math"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The key of a live job travels with its copies. When the job has ended, FOR keeps the key at the nodes that held it,
// and these may restart without an AOF. So such a key has keepers: as many nodes as the job had copies, but at most three.
// The id of the job chooses them, so restarts do not spread a key to ever more nodes. A node sends its keys to their
// keepers (KEY) when it stops without an AOF, and when another node has started empty or is lost. It also sends those
// that too few nodes are known to have, for example because the cluster has grown. The AOF does not say which nodes have
// a key, so a node sends all its keys once after a restart.
//
// A key is sent only after its job has ended. Before, deleting the job frees the key, and only holders hear of that.

// KeyRound is one walk through the kept keys and the finished jobs of a shard.
type KeyRound struct {
	Nodes nodeset.Set // the nodes that can keep keys; with this one, unless it stops
	// Empty has the nodes that have started empty, if that is why the keys are sent. The other keepers get a key only once.
	Empty nodeset.Set
	// AfterLoss says that a node is lost. Others take its place, so all keepers get each key again.
	AfterLoss bool
	// Attempt is above 0 if this node stops. All keepers get each key, once in an attempt.
	Attempt uint8
	// Unlogged says that the AOF has no space for the new holders of finished jobs. A restart then sends those jobs again.
	Unlogged bool
	Sent     int // keys and jobs so far

	after       unique.Position // the last key that was visited
	finishedPos int             // of the next finished job
}

// OnlyTopsUp reports whether the round sends only what has too few copies.
func (r *KeyRound) OnlyTopsUp() bool { return r.Attempt == 0 && !r.AfterLoss && r.Empty.Empty() }

// needsKeepers reports whether a key outlives a job that has ended.
func needsKeepers(now unit.Millis, o *unique.Key) bool {
	return o.Ended && !o.HandedOver && o.Until > now
}

// lacksKeepers reports whether more nodes should have a key, if so many can keep it.
func (s *Shard) lacksKeepers(o *unique.Key, nodes int) bool {
	return max(1, int(o.Held)) < min(s.Table.KeyCopies(o), nodes)
}

// SendKeys goes on with a round for up to n keys and n finished jobs. When it reports that the round is done, r is ready for the next shard.
func (s *Shard) SendKeys(now unit.Millis, r *KeyRound, n int, fx *model.Effects) (done bool) {
	done = true
	batch := n
	s.Table.Keys().KeptFrom(r.after, func(o *unique.Key) bool {
		n--
		if n < 0 || len(fx.Outbox.Buf) >= passBytes {
			done = false
			return false
		}
		due := !r.OnlyTopsUp() || s.lacksKeepers(o, r.Nodes.Len())
		if due && o.ID != r.after.ID && needsKeepers(now, o) {
			s.sendKey(now, o, r, fx)
		}
		r.after = o.Position()
		return true
	})
	done = s.sendFinished(now, r, batch, fx) && done
	if done {
		r.after = unique.Position{}
		r.finishedPos = 0
	}
	return done
}

func (s *Shard) sendKey(now unit.Millis, o *unique.Key, r *KeyRound, fx *model.Effects) {
	if r.Attempt > 0 && o.Attempt == r.Attempt {
		return
	}
	o.Copies = max(o.Copies, uint8(s.Table.KeyCopies(o)))
	keepers := s.keepersOf(o, r.Nodes)
	to := keepers.Without(nodeset.Self)
	if r.Attempt == 0 && o.AtKeepers && !r.AfterLoss && keepers.Len() <= int(o.Held) {
		to = to.And(r.Empty)
	}
	o.Held = uint8(keepers.Len())
	o.AtKeepers = true
	o.Attempt = max(o.Attempt, r.Attempt)
	if !to.Empty() && !planted.Is(planted.UnsentKey) {
		r.Sent++
		s.send(to, &wire.KeptKey{ID: o.ID, Queue: []byte(o.Queue()), Key: o.Text, Added: o.Added, Left: o.Until - now, Copies: o.Copies, Fixed: o.Fixed}, fx)
	}
}

// freeKeyAtGivers is called before a job is deleted. Nodes that have passed an at-most-once job on are no holders, but FOR keeps
// its key there.
func (s *Shard) freeKeyAtGivers(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	if o := s.Table.Keys().Of(*j.ID()); o != nil && o.Until > now && j.Retry() == 0 {
		s.sendAfterAOF(s.Table.View().Known.Minus(s.Table.Others(h)), &wire.DelJob{ID: *j.ID(), Deleted: true, FreeKey: true, Cutoff: s.Table.CutoffOf(h)}, fx)
	}
}

// keepersOf returns which of some nodes should keep a key.
func (s *Shard) keepersOf(o *unique.Key, nodes nodeset.Set) (keepers nodeset.Set) {
	for keepers.Len() < int(o.Copies) && !nodes.Empty() {
		next := s.chooseByID(&o.ID, nodes)
		keepers = keepers.With(next)
		nodes = nodes.Without(next)
	}
	return keepers
}

// NextAttempt makes a node that stops send all its keys again, to the keepers among other nodes.
func (r *KeyRound) NextAttempt(nodes nodeset.Set) {
	*r = KeyRound{Nodes: nodes, Attempt: min(r.Attempt, math.MaxUint8-1) + 1}
}

// ReceiveKey keeps the key of a finished job for another node.
//
// Invariant: what this node knows about the job or its key stays as it is, and a purged key does not come back.
func (s *Shard) ReceiveKey(now unit.Millis, m *wire.KeptKey, fx *model.Effects) {
	o := s.Table.Keys().Of(m.ID)
	provisional := o != nil && (o.HandedOver || o.Until == 0)
	switch {
	case m.Left == 0, s.Table.Lives(&m.ID), s.deleted(&m.ID), s.purgedKey(string(m.Queue), m.Added):
		return
	case provisional:
		s.Table.DropKey(o)
		fallthrough
	case o == nil:
		o = s.Table.KeepKey(&m.ID, unique.Name{Queue: string(m.Queue), Text: m.Key}, m.Added, min(now+m.Left, model.MaxTime-1), fx)
		o.Held = uint8(min(int(m.Copies), 1+s.Table.View().Members().Len(), unique.MaxKeepers)) // if there are fewer, the sender knows
	}
	o.MarkEnded(uint16(m.Copies))
	o.Fixed = m.Fixed
	o.AtKeepers = true
}

// purgedKey reports whether a QPURGE for all nodes frees, or has freed, a key that was taken at a time.
func (s *Shard) purgedKey(queue string, added unit.Millis) bool {
	if model.Classes(s.Table.Settings().QueueOf(queue).PurgedBefore(max(1, added)))&model.PurgeKeys == 0 {
		return true
	}
	for _, p := range s.purges.Scan {
		if p.Queue == queue && p.Classes&model.PurgeKeys != 0 && p.ToldAt >= added {
			return true
		}
	}
	return false
}

// AskForKeys tells nodes that this one has started empty.
func (s *Shard) AskForKeys(to nodeset.Set, fx *model.Effects) { s.send(to, &wire.NeedKeys{}, fx) }

// ConfirmKeys tells nodes that they have been sent all keys that they asked for.
func (s *Shard) ConfirmKeys(to nodeset.Set, fx *model.Effects) { s.send(to, &wire.SentKeys{}, fx) }
