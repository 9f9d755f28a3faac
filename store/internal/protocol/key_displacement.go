package protocol

import (
	"cmp"
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// ADDJOB REPLACE adds a job in place of its predecessors: the jobs that have its key. It is a claim (key_claims.go) that goes on although
// the key is taken, and keeps other claims waiting until its end:
//
//	claimAsks        all nodes name the predecessors that they hold
//	claimAdds        the new job gets its copies; if that fails, nothing has changed
//	claimDisplaces   all nodes mark the predecessors as displaced, and their owners delete those that no consumer has
//
// It guarantees that the latest job survives. A claim displaces only jobs that it has found before it added its own, so two jobs never
// displace each other, however late a message is. A node that misses the last round keeps a predecessor, and then both jobs may run.
//
// The claim asks under a ticket instead of its job's id, so that the older of two claims goes first. With random ids, a claim that has
// drawn a high one would lose to each newcomer for as long as the key is busy.
//
// A displaced job has lost its key. Its consumer may still acknowledge it, but wherever it would return or die, it is deleted.

// succession is what a claim with REPLACE has besides.
type succession struct {
	ticket    jobid.ID                // the claim's id in messages
	found     map[jobid.ID]unit.Nanos // the predecessors, each with its wire.Predecessor.Created
	outcome   error                   // of the wait for copies
	contested bool                    // another node has been told to wait

	// See key_sharing.go.
	sharers   int    // so many claims at the front of claim.next wait for this job instead of their own
	sync      uint16 // the copies that the job waits for
	hasShared bool   // the claim was a sharer in a turn that has failed
}

const (
	displaceTries = 25   // how often the last round is sent to a node that does not answer, as if its disk is full
	displaceAgain = 1000 // milliseconds between two looks at the displaced jobs
)

// checkReplace returns an error if the queue of a job with REPLACE keeps an order of its own.
func (s *Shard) checkReplace(spec *model.Spec) error {
	if s.Queues.RulesFor(spec.Queue).Ordered() {
		return model.RuleErrorf("REPLACE would change the order of an ORDERED queue: leave it out, or use GROUPACTIVE 1 instead of ORDERED")
	}
	if q := s.Queues.Lookup(spec.Queue); q != nil && (q.Tail() != 0 || q.IsProvisional()) {
		return model.RuleErrorf("REPLACE would change the order of a list or tube: use a queue that gets jobs only from ADDJOB")
	}
	return nil
}

// predecessors returns the unfinished jobs of this node that have a key.
func (s *Shard) predecessors(name unique.Name) (list []wire.Predecessor) {
	keys := s.Table.Keys()
	for o := keys.Named(name); o != nil && len(list) < wire.MaxPredecessors; o = keys.Next(o) {
		if !s.Table.Lives(&o.ID) {
			continue
		}
		p := wire.Predecessor{ID: o.ID}
		if j := s.Table.Slot(s.Table.Handle(&o.ID)); !j.MayBeLeased() && j.State() != jobstate.Dead && j.State() != jobstate.SetAside {
			p.Created = j.Created()
		}
		list = append(list, p)
	}
	return list
}

// note adds the predecessors that a node has named. If one node says that a job does not wait any more, that counts.
func (r *succession) note(list []wire.Predecessor) {
	for _, p := range list {
		if created, known := r.found[p.ID]; known {
			p.Created = min(p.Created, created)
		}
		r.found[p.ID] = p.Created
	}
}

func (r *succession) ids() []jobid.ID {
	ids := slices.SortedFunc(maps.Keys(r.found), jobid.Compare)
	return ids[:min(len(ids), wire.MaxPredecessors)]
}

// inherit gives the job of a claim the place of its oldest predecessor that waits, so that a busy key does not starve in a backlog. MAXDELAY
// counts from there, too. The job's delay spans the time from that place until it is due, even if that is now: other holders and workers
// add the two.
func (k *Claims) inherit(now unit.Millis, c *claim) {
	s := k.shard
	spec := &c.spec
	oldest := unit.Nanos(0)
	for id, created := range c.succession.found {
		if created != 0 && !slices.Contains(c.answers.Done, id) {
			oldest = min(created, cmp.Or(oldest, created))
		}
	}
	if spec.HasMaxDelay {
		spec.Delay = min(spec.Delay, spec.MaxDelay)
	}
	if oldest == 0 {
		return
	}
	since := min(now, s.Table.FromClusterTime(oldest.Millis()))
	due := now + unit.Millis(spec.Delay)*1000
	if spec.HasMaxDelay {
		due = min(due, since+unit.Millis(spec.MaxDelay)*1000)
	}
	delay := (due - since + 999) / 1000
	if due <= now {
		delay = (now - since) / 1000
		due = 0 // it is queued at once
	}
	spec.Delay = uint32(min(delay, model.Forever-1))
	spec.Place = func(h jobid.Handle) {
		j := s.Table.Slot(h)
		j.PlaceAt(min(oldest+1, j.Created()))
		j.Retime(due)
	}
}

// copiesEnded is called in place of the Adder when the job of a claim has its copies, or cannot get them. It reports whether there is such a
// claim. That goes on in AddJob, in a change of its own.
func (k *Claims) copiesEnded(id *jobid.ID, outcome error, fx *model.Effects) bool {
	c := k.adding(id)
	if c == nil {
		return false
	}
	c.phase = claimAdded
	c.succession.outcome = outcome
	size := len(c.succession.found) * model.DisplacementSize(len(c.name.Queue)+len(c.name.Text))
	fx.Claimed = append(fx.Claimed, model.Claimed{ID: *id, Size: size, Reserve: true})
	return true
}

// adding returns the claim of a job that waits for its copies, or nil.
func (k *Claims) adding(id *jobid.ID) *claim {
	if len(k.byID) == 0 {
		return nil
	}
	if c := k.byID[*id]; c != nil && c.phase == claimAdds {
		return c
	}
	return nil
}

// beginDisplacing begins the last round of a claim whose wait for copies is over. If the AOF has no space, this node's jobs stay.
func (k *Claims) beginDisplacing(now unit.Millis, c *claim, aofIsFull bool, fx *model.Effects) {
	s := k.shard
	if c.succession.outcome != nil || len(c.succession.found) == 0 {
		k.end(now, c, c.succession.outcome, fx)
		return
	}
	c.phase = claimDisplaces
	c.nextRound()
	c.tries = 0
	c.waiting = s.Table.View().Responsive()
	if !aofIsFull {
		s.displace(now, c.succession.ids(), fx)
	}
	k.askToDisplace(now, c, fx)
}

// askToDisplace asks the nodes that have not answered the last round. If there is none, it answers the producer.
//
// Invariant: the message leaves only when the AOF has the new job.
func (k *Claims) askToDisplace(now unit.Millis, c *claim, fx *model.Effects) {
	c.waiting = c.waiting.And(k.shard.Table.View().Responsive())
	if c.waiting.Empty() || c.tries == displaceTries {
		k.end(now, c, nil, fx)
		return
	}
	c.tries++
	m := c.question()
	m.Displaces = c.succession.ids()
	k.shard.sendAfterAOF(c.waiting, m, fx)
	k.wake(c, now+claimAgain)
}

// onDisplace is called when another node says that jobs are displaced. A reminder names its job as that of the claim, and gets no answer.
//
// Invariant: the answer leaves only when the AOF has the marks and deletions.
func (s *Shard) onDisplace(now unit.Millis, from nodeset.Node, m *wire.Claim, fx *model.Effects) {
	s.displace(now, m.Displaces, fx)
	if m.Displaces[0] != m.ID {
		s.sendAfterAOF(nodeset.Of(from), &wire.Claimed{ID: m.ID, Round: m.Round}, fx)
	}
}

// displace marks the jobs that this node has among some predecessors.
func (s *Shard) displace(now unit.Millis, ids []jobid.ID, fx *model.Effects) {
	for i := range ids {
		o := s.Table.Keys().Of(ids[i])
		if o == nil || !s.Table.Lives(&ids[i]) || s.Table.Keys().IsDisplaced(o) {
			continue
		}
		if !s.Table.Keys().HasDisplaced() {
			s.displacedAt = now + displaceAgain
		}
		s.Table.Displace(o, fx)
		if h := s.Table.Handle(&ids[i]); !s.deleteIfIdle(now, h, fx) && s.copyInFlight(h, nodeset.Self) {
			s.remindHolders(h, o, fx)
		}
	}
}

// remindHolders tells the other holders that a job is displaced. One may have got the job only after the last round.
func (s *Shard) remindHolders(h jobid.Handle, o *unique.Key, fx *model.Effects) {
	reminder := &wire.Claim{ID: o.ID, Round: 1, Queue: []byte(o.Queue()), Key: o.Text, Displaces: []jobid.ID{o.ID}}
	s.sendAfterAOF(s.Table.Others(h).And(s.Table.View().Responsive()), reminder, fx)
}

// deleteIfIdle deletes a displaced job if this node knows that no consumer has it.
func (s *Shard) deleteIfIdle(now unit.Millis, h jobid.Handle, fx *model.Effects) (deleted bool) {
	j := s.Table.Slot(h)
	waitsHere := s.owns(h) && !j.WithConsumer() && j.State() != jobstate.WaitRepl
	return (waitsHere || j.State() == jobstate.Dead) && s.deleteIfDisplaced(now, h, fx)
}

// deleteIfDisplaced is called before a job returns or dies. It reports whether it has deleted the job instead.
func (s *Shard) deleteIfDisplaced(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	if !s.Table.IsDisplaced(h) || planted.Is(planted.RetriedPredecessor) {
		return false
	}
	s.Table.DropKeep(h) // a busy key must not fill the history
	s.discard(now, h, fx)
	return true
}

// tickDisplaced deletes the displaced jobs that have become idle by other ways, such as a restart or a takeover. It reminds the holders of the
// others, for a node that was away.
func (s *Shard) tickDisplaced(now unit.Millis, fx *model.Effects) {
	if now < s.displacedAt || !s.Table.Keys().HasDisplaced() {
		return
	}
	s.displacedAt = now + displaceAgain
	for _, o := range s.Table.Keys().Displaced() {
		h := s.Table.Handle(&o.ID)
		if s.Table.Lives(&o.ID) && !s.deleteIfIdle(now, h, fx) {
			s.remindHolders(h, o, fx)
		}
	}
}
