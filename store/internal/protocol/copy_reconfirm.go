package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A repeated ADDJOB, push or import finds the job of an earlier attempt, whose origin may have failed before it made all copies. The
// reply promises as many copies as that of a first attempt would, up to the job's REPLICATE. If fewer nodes are known to have the job,
// a holder reconfirms it: it goes on where the origin has stopped.

// reconfirmWait is how long a claim waits for the copies of the job that has its key, in milliseconds.
const reconfirmWait = 5000

// pollingAdder stands for a producer that asks again instead of being told.
type pollingAdder struct{}

// Added implements model.Adder.
func (pollingAdder) Added(error) {}

// reconfirm lets a producer wait until sync nodes have confirmed a live job anew. It returns false if the job needs no second copy.
func (s *Shard) reconfirm(now unit.Millis, h jobid.Handle, sync uint16, adder model.Adder) (waits bool) {
	sync = min(sync, s.Table.Slot(h).Repl())
	if sync < 2 {
		return false
	}
	c := s.Table.AddCopies(h)
	s.adders[h] = adder
	s.doubtConfirmed(h, s.Table.Others(h))
	s.Queues.Reschedule(h, func() {
		c.Unmark(table.FlagKeepsWaiting | table.FlagDraining)
		c.Mark(table.FlagDefaultSync)
		c.RequireCopies(sync)
		c.StartRepair(now)
	})
	// The origin may have recalled the job unheard. With a new copy, it would pass for the owner until the next audit.
	if c.Location() == ownership.Unknown && s.Table.Others(h).In(s.Table.View().Available()) {
		s.noteOwnerless(now, h)
	}
	return true
}

// mayLackCopies reports whether a job has fewer than sync copies, or a holder that may have failed before it made them.
func (s *Shard) mayLackCopies(h jobid.Handle, sync uint16) bool {
	confirmed := s.Table.Confirmed(h)
	tooFew := confirmed.Len() < int(min(sync, s.Table.Slot(h).Repl()))
	return s.awaited(h) || tooFew || !confirmed.Without(nodeset.Self).In(s.Table.View().Responsive())
}

// reconfirmForPeer is reconfirm for a node that counts the copies itself.
func (s *Shard) reconfirmForPeer(now unit.Millis, id *jobid.ID, sync uint16) {
	if h := s.Table.Handle(id); s.Table.Lives(id) && !s.awaited(h) {
		s.reconfirm(now, h, sync, pollingAdder{})
	}
}

// holdingOf returns what a claim may count of a job at this node. The copy must become firm before a producer relies on it.
func (s *Shard) holdingOf(now unit.Millis, id *jobid.ID) wire.Holding {
	if !s.Table.Lives(id) {
		key := s.Table.Keys().Of(*id)
		return wire.Holding{InDoubt: key == nil || !key.Ended}
	}
	h := s.Table.Handle(id)
	holding := wire.Holding{InDoubt: !s.hasMadeAllCopies(h), Repl: s.Table.Slot(h).Repl()}
	holding.Dead = s.Table.Slot(h).State() == jobstate.Dead
	holding.Age = max(1, s.Table.ToClusterTime(now)-unit.Millis(s.Table.Added(h)/1e6))
	awaitsOrigin := s.Table.HandedOver(h) && s.Table.Copies(h).IsProvisional() && s.Table.Copies(h).Handovers() == 0 // only ENQUEUE lets it run
	holding.HasCopy = s.Table.Slot(h).State() != jobstate.WaitRepl && !awaitsOrigin
	return holding
}

// hasMadeAllCopies reports whether this node has had a job confirmed by REPLICATE nodes that are not lost. Then no producer could have been
// promised more, even if a holder is silent now. Only a node that makes the copies has a SYNC; the others just presume that they exist.
func (s *Shard) hasMadeAllCopies(h jobid.Handle) bool {
	c := s.Table.Copies(h)
	if c == nil || c.Sync() == 0 || s.awaited(h) {
		return false
	}
	remaining := s.Table.View().Known.Minus(s.Table.View().Lost).With(nodeset.Self)
	return s.Table.Confirmed(h).And(remaining).Len() >= int(s.Table.Slot(h).Repl())
}

// copyCount is what the answers of one round of a claim say about the copies of a job.
type copyCount struct {
	holders nodeset.Set
	repl    uint16 // 0: the nodes have only its key
	settled bool   // a node has no doubt

	dead bool        // a node has it as a dead job
	age  unit.Millis // see wire.Holding
}

// add counts what a node has of the job.
func (count *copyCount) add(node nodeset.Node, holding wire.Holding) {
	if holding.HasCopy {
		count.holders = count.holders.With(node)
	}
	count.repl = max(count.repl, holding.Repl)
	count.settled = count.settled || !holding.InDoubt
	count.dead = count.dead || holding.Dead
	count.age = max(count.age, holding.Age)
}

// countCopy notes the answer of another node.
func (c *claim) countCopy(from nodeset.Node, m *wire.Claimed) {
	id := wire.CountedJob(c.takenBy, m.TakenBy)
	if id.IsZero() || id != m.TakenBy && !m.HasCopy {
		return
	}
	if c.copies == nil {
		c.copies = map[jobid.ID]copyCount{}
	}
	count := c.copies[id]
	count.add(from, m.Holding)
	c.copies[id] = count
}

// countCopies returns the copies of the job that has the key of a claim, with the one here. known is false if no node has counted that job.
func (k *Claims) countCopies(now unit.Millis, c *claim) (count copyCount, known bool) {
	s := k.shard
	count, known = c.copies[c.takenBy]
	count.add(nodeset.Self, s.holdingOf(now, &c.takenBy))
	return count, known || s.Table.Keys().Of(c.takenBy) != nil
}

// promise returns the error that gives a producer the id of an existing job. count has what other nodes have said about that job.
func (s *Shard) promise(now unit.Millis, id jobid.ID, producer *model.Spec, count copyCount, fx *model.Effects) *model.Taken {
	if h := s.Table.Handle(&id); h != 0 {
		s.makeFirm(h)
		s.confirmIfSole(h, fx)
	}
	if !producer.Scheduled {
		return &model.Taken{ID: id}
	}
	count.add(nodeset.Self, s.holdingOf(now, &id))
	return &model.Taken{ID: id, Dead: count.dead, Age: count.age}
}

// syncOf returns the number of copies that a producer needs now.
func (s *Shard) syncOf(spec *model.Spec) uint16 {
	if spec.DefaultSync {
		return s.reachableSync(spec.Sync, 1)
	}
	return spec.Sync
}

// hasEnoughCopies reports whether the last round of a claim lets a producer have the id of the job that has the key.
func (k *Claims) hasEnoughCopies(now unit.Millis, c *claim, producer *model.Spec) bool {
	s := k.shard
	count, known := k.countCopies(now, c)
	return known && (count.settled || s.areEnough(count.holders, min(s.syncOf(producer), count.repl)))
}

// awaitCopies lets a holder reconfirm the job that has the key of a claim. The next round counts again.
func (k *Claims) awaitCopies(now unit.Millis, c *claim, fx *model.Effects) {
	s := k.shard
	if c.giveUpAt == 0 {
		c.giveUpAt = now + reconfirmWait
	}
	if now >= c.giveUpAt {
		k.end(now, c, model.ErrTooFewNodes, fx)
		return
	}
	count, _ := k.countCopies(now, c)
	if holders := count.holders; holders.Has(nodeset.Self) {
		s.reconfirmForPeer(now, &c.takenBy, s.syncOf(&c.spec))
	} else if !holders.Empty() {
		m := c.question()
		m.Reconfirm = s.syncOf(&c.spec)
		s.send(nodeset.Of(holders.At(0)), m, fx)
	}
	k.postpone(now, c)
}

// ConfirmPresence is called for a job that an import finds Present here. holders nodes have said so before, and a new job would need sync
// copies. It returns Unsettled while copies are missing.
func (s *Shard) ConfirmPresence(now unit.Millis, id *jobid.ID, holders, sync uint16) model.Presence {
	if !s.Table.Lives(id) {
		return model.Present
	}
	h := s.Table.Handle(id)
	s.makeFirm(h)
	staysAlone := s.Table.Slot(h).LeaderServes() && s.answering().Empty() // as a push does if all peers are full
	if holders >= min(sync, s.Table.Slot(h).Repl()) || s.hasMadeAllCopies(h) || staysAlone {
		return model.Present
	}
	s.reconfirmForPeer(now, id, sync)
	return model.Unsettled
}
