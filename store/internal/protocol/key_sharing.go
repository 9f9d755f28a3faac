package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// A claim with REPLACE takes three round trips, and the claims for one key take turns. But of those that wait at a node, only the last body
// would survive. So the claim that gets the key adds that job at once. The producers before it are its sharers: each gets the id of a
// job that was never added, as if it had been replaced at once. Other nodes see an ordinary claim.
//
//	the claims in line   a  b  c     d  e  f     g
//	their SYNC           2  1  2     3  2  3     2
//	each turn adds             c           f     g
//
// It guarantees:
//
//   - A sharer gets its id only when the claim has ended, and its job has as many copies as the sharer's own would have needed.
//   - Jobs are added in the order of their commands. No claim passes another one, whatever its options.
//   - The job is that of a producer who still waits. If that one gives up, the sharers get another turn.
//
// Sharers stay at the front of claim.next until they have their answer, so each can give up like any claim that waits.

// share is called when a claim with REPLACE has got its key. It exchanges the claim's job for the last one that can stand for it.
func (k *Claims) share(now unit.Millis, c *claim, fx *model.Effects) {
	k.refuseWaiting(now, c, fx)
	if k.shard.checkLimits(&c.spec) != nil {
		return // AddJob refuses it
	}
	last := -1
	for i := 0; i < len(c.next) && c.mayShare(c.next[i]); i++ {
		if needSameCopies(&c.spec, &c.next[i].spec) {
			last = i
		}
	}
	if last < 0 {
		return
	}
	sharer := c.next[last]
	c.spec, sharer.spec = sharer.spec, c.spec
	k.byID[c.spec.ID] = c
	k.byID[sharer.spec.ID] = sharer
	copy(c.next[1:], c.next[:last])
	c.next[0] = sharer
	c.succession.sharers = last + 1
	c.succession.sync = c.spec.Sync
	if planted.Is(planted.EarlySharer) {
		k.answerSharers(now, c, nil, fx)
	}
}

// refuseWaiting ends the claims with REPLACE behind c whose own jobs the queue would refuse. It also removes those that have given up.
func (k *Claims) refuseWaiting(now unit.Millis, c *claim, fx *model.Effects) {
	c.next = slices.DeleteFunc(c.next, func(next *claim) bool {
		if next.succession != nil && k.waits(next) {
			if err := k.shard.checkLimits(&next.spec); err != nil {
				k.end(now, next, err, fx)
			}
		}
		return !k.waits(next)
	})
}

// checkLimits returns the error that a new job would get from its MAXLEN or from the rules of its queue.
func (s *Shard) checkLimits(spec *model.Spec) error {
	switch q := s.Queues.Lookup(spec.Queue); {
	case q == nil:
	case reachesMaxLen(q, spec):
		return model.ErrMaxLen
	case q.Rules() != nil:
		return s.Queues.Admit(q, spec)
	}
	return nil
}

// mayShare reports whether a later claim may be part of the turn of c. A turn that is repeated takes no newcomers: they could spoil each
// turn with their short timeouts.
func (c *claim) mayShare(later *claim) bool {
	if later.succession == nil || later.spec.Sync > c.spec.Sync {
		return false
	}
	return later.succession.hasShared || !c.succession.hasShared
}

// needSameCopies reports whether the waits of two jobs for their copies would end alike.
func needSameCopies(a, b *model.Spec) bool {
	return a.Sync == b.Sync && a.DefaultSync == b.DefaultSync && a.Reserve == b.Reserve
}

// noteSync is called when the default SYNC of a job has fallen.
func (k *Claims) noteSync(id *jobid.ID, sync uint16) {
	if c := k.adding(id); c != nil {
		c.succession.sync = sync
	}
}

// answerSharers gives the outcome of a claim to its sharers. After a failure, those go on waiting whose own job might have fared better.
func (k *Claims) answerSharers(now unit.Millis, c *claim, outcome error, fx *model.Effects) {
	for _, sharer := range c.sharers() {
		switch spec := &sharer.spec; {
		case outcome == nil && !spec.DefaultSync && spec.Sync > c.succession.sync:
			k.end(now, sharer, model.ErrTooFewNodes, fx)
		case outcome == nil, needSameCopies(spec, &c.spec) && !spec.KeepsWaiting:
			k.end(now, sharer, outcome, fx)
		}
	}
}

// sharers returns the claims that the job of c stands for. Some may have ended.
func (c *claim) sharers() []*claim {
	if c.succession == nil {
		return nil
	}
	return c.next[:c.succession.sharers]
}
