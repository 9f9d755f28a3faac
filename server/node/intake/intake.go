package intake

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Leader is what the intake needs from package leader, which documents the methods.
type Leader interface {
	Leads() bool
	NoteIncomplete()
}

// Intake admits the messages of peers. All methods are safe for concurrent use.
type Intake struct {
	peers  *peers.Peers
	shards *shards.Shards
	gate   admission.Gate
	rules  *rulebook.Rules
	leader Leader

	handovers, followUps reserve // for the jobs that the node takes above maxmemory
}

// New returns the Intake of a node.
func New(p *peers.Peers, ss *shards.Shards, gate admission.Gate, rules *rulebook.Rules, l Leader) *Intake {
	return &Intake{peers: p, shards: ss, gate: gate, rules: rules, leader: l}
}

// Receive lets a shard receive a message, or refuse it if the node has no space for what it asks.
//
// Invariant: the shard either receives the message or refuses it, also on a full disk.
func (in *Intake) Receive(sh *shards.Shard, from nodeset.Node, e wire.Envelope) {
	if !in.takeMessage(sh, from, e) {
		in.shards.ApplyUnlogged(sh, func(s *store.Shard, now unit.Millis, fx *model.Effects) { s.Refuse(now, from, e.Message, fx) })
	}
}

// takeMessage lets a shard receive a message. It returns false if the node has no space for what it asks.
func (in *Intake) takeMessage(sh *shards.Shard, from nodeset.Node, e wire.Envelope) (taken bool) {
	switch m := e.Message.(type) {
	case *wire.ReplJob:
		if m.ForLeader && in.leader.Leads() {
			return in.takeElement(sh, from, e, &m.Copy)
		}
		return in.peers.TakesCopies() && in.takeCopy(sh, from, e, &m.Copy)
	case *wire.YourJob:
		return in.takeHandover(sh, from, e, m)
	case *wire.GiveBack: // the sender does not repeat it
		in.shards.OnJobEventually(m.ID, func(s *store.Shard, now unit.Millis, fx *model.Effects) { _ = s.Receive(now, from, e, fx) })
		return true
	}
	need, ok := in.spaceFor(e.Message)
	return ok && in.shards.Apply(sh, need, &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) { _ = s.Receive(now, from, e, fx) }) == nil
}

// takeCopy lets a shard receive a REPLJOB, if the node has space for the job.
func (in *Intake) takeCopy(sh *shards.Shard, from nodeset.Node, e wire.Envelope, c *wire.Copy) (taken bool) {
	need := forCopy(c)
	receive := func() bool {
		taken, _ := in.receiveCopy(sh, from, e, need, bodyMayBeNew)
		return taken
	}
	cause := in.gate.CheckCopy(c.Job.Queue, store.ElementCost(len(c.Job.Body)), classOf(c))
	if cause == admission.None {
		return receive()
	}
	return c.Reserve && cause == admission.Memory && in.followUps.take(reservedJob{e.ID, need.Bytes}, reserveBytes, in.hasFinished, receive)
}

func classOf(c *wire.Copy) admission.Class {
	if c.Reserve {
		return admission.FollowUp
	}
	return admission.New
}

// The values of the argument onlyHeld.
const (
	bodyIsHeld   = true
	bodyMayBeNew = false
)

// receiveCopy lets a shard receive a message that brings a job: with onlyHeld, a YOURJOB whose body the shard has already.
// An error says that the AOF has no space.
//
// Invariant: no job arrives after the node has stopped taking copies. Only the shard's lock makes that certain.
func (in *Intake) receiveCopy(sh *shards.Shard, from nodeset.Node, e wire.Envelope, need shards.Reservation, onlyHeld bool) (taken bool, err error) {
	err = in.shards.Apply(sh, need, &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		taken = in.peers.TakesCopies()
		if taken && onlyHeld {
			taken = s.HasBody(&e.Message.(*wire.YourJob).Copy)
		}
		if taken {
			_ = in.storeJob(s, now, from, e, fx) // the shard itself tells the sender if it does not take the job
		}
	})
	return taken, err
}

// storeJob passes a message with a job to a locked shard, and tells the gate how much memory a handover has taken.
func (in *Intake) storeJob(s *store.Shard, now unit.Millis, from nodeset.Node, e wire.Envelope, fx *model.Effects) error {
	m, isHandover := e.Message.(*wire.YourJob)
	if !isHandover || in.gate.Ample(0) {
		return s.Receive(now, from, e, fx)
	}
	queue := []byte(m.Job.Queue)
	before := s.Queues.QueueMemory(queue).Jobs
	err := s.Receive(now, from, e, fx)
	in.gate.NoteHandover(m.Job.Queue, max(0, s.Queues.QueueMemory(queue).Jobs-before))
	return err
}

// spaceFor returns what a message without a job may write to the AOF. ok is false if this node has no memory for it.
func (in *Intake) spaceFor(message wire.Message) (need shards.Reservation, ok bool) {
	need = shards.ForJobs(1)
	ok = true
	switch m := message.(type) {
	case *wire.NeedJobs:
		need = shards.ForJobs(model.MaxGiven)
	case *wire.Pause:
		need.Bytes += 3 * len(m.Queue) // the pause of this node, and the two notes of the entry
		ok = len(m.Queue) <= model.LongName || in.shards.MemoryLevel() == 0
	case *wire.Claim:
		need.Bytes += len(m.Displaces) * model.DisplacementSize(len(m.Queue)+len(m.Key))
	case *wire.List:
		need.Bytes += 2 * len(m.Queue)
	case *wire.RateUse:
		need.Bytes += len(m.Queue)
	case *wire.Rules:
		need.Bytes += len(m.Name) + len(m.Text)
	case *wire.Schedule:
		need.Bytes += shards.ScheduleSize(len(m.Name), len(m.Text))
	case *wire.Queued:
		need.Bytes += reasonSize(m.Attributes)
	case *wire.Leased:
		need.Bytes += reasonSize(m.Attributes)
	case *wire.Revised:
		need = shards.ForBody(len(m.Job.Queue) + len(m.Job.Body))
	case *wire.LastFailure:
		need = shards.ForFailure(&m.Failure)
		need.Bytes += shards.ChangeSize
	case *wire.SetAck:
		need.Bytes += resultSize(m.End)
	case *wire.OrphanAck:
		need.Bytes += resultSize(m.End)
	case *wire.Update:
		need.Bytes += reasonSize(m.Attributes)
	case *wire.GotUpdate:
		need.Bytes += reasonSize(m.Attributes)
	}
	return need, ok
}

// forCopy returns the reservation for a job that a peer sends.
func forCopy(c *wire.Copy) shards.Reservation {
	need := shards.Reservation{Bytes: model.CopySize(c) + aof.RecordOverhead + shards.ChangeSize + len(c.Job.Queue), Class: classOf(c).OnDisk()}
	if c.Failure != nil {
		need.Bytes += shards.ForFailure(c.Failure).Bytes
	}
	return need
}

func resultSize(end *wire.End) int {
	if end == nil {
		return 0
	}
	return len(end.Result) + len(end.Worker)
}

func reasonSize(a *wire.Attributes) int {
	if a == nil {
		return 0
	}
	return len(a.Reason)
}

// ReceiveFinished keeps a finished job for a peer. Without space in the AOF it is asked for again later.
//
// Invariant: it never uses the space that a full AOF keeps for acknowledgements.
func (in *Intake) ReceiveFinished(sh *shards.Shard, from nodeset.Node, m *wire.Finished) {
	need := shards.Reservation{Bytes: finished.RecordSize(m) + aof.RecordOverhead, Class: aof.Ordinary}
	err := in.shards.Apply(sh, need, &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) { s.ReceiveFinished(now, m, fx) })
	if err != nil {
		in.shards.ApplyUnlogged(sh, func(s *store.Shard, _ unit.Millis, _ *model.Effects) { s.NoteMissed(from) })
	}
}

// takeElement lets a shard receive a copy that the leader needs, however much memory the node uses.
func (in *Intake) takeElement(sh *shards.Shard, from nodeset.Node, e wire.Envelope, c *wire.Copy) (taken bool) {
	var refused error
	err := in.shards.Apply(sh, forCopy(c), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) { refused = s.Receive(now, from, e, fx) })
	if err != nil || refused != nil {
		in.leader.NoteIncomplete()
	}
	return err == nil
}

// ReceiveBundle handles several messages, none of which is a YOURJOB. Neighbours in the same shard share one change.
//
// Invariant: the messages keep their order, and each is received or refused as if it had come alone.
func (in *Intake) ReceiveBundle(from nodeset.Node, messages []wire.Envelope) {
	for len(messages) > 0 {
		sh := in.shards.ByHash(messages[0].Hash)
		k := 1
		for k < len(messages) && in.shards.ByHash(messages[k].Hash) == sh {
			k++
		}
		if !in.takeAll(sh, from, messages[:k]) { // there may be space for some
			for _, e := range messages[:k] {
				in.Receive(sh, from, e)
			}
		}
		messages = messages[k:]
	}
}

// takeAll lets a shard receive all of some messages in one change, or none. It leaves the hard cases to takeMessage.
func (in *Intake) takeAll(sh *shards.Shard, from nodeset.Node, batch []wire.Envelope) (taken bool) {
	need := shards.ForJobs(0)
	bringsJobs := false
	for i := range batch {
		one, ok := in.spaceFor(batch[i].Message)
		if m, isCopy := batch[i].Message.(*wire.ReplJob); isCopy {
			one = forCopy(&m.Copy)
			ok = !m.ForLeader
			need.Class = aof.Ordinary
			bringsJobs = true
		}
		need.Bytes += one.Bytes
		if !ok {
			return false
		}
	}
	if bringsJobs && !in.gate.Ample(int64(need.Bytes)) {
		return false
	}
	err := in.shards.Apply(sh, need, &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		taken = !bringsJobs || in.peers.TakesCopies()
		if !taken {
			return
		}
		for i := range batch {
			s.Table.Expect(&batch[i].ID)
		}
		for i := range batch {
			_ = s.Receive(now, from, batch[i], fx) // the shard itself tells the sender if it does not take a job
		}
	})
	return taken && err == nil
}
