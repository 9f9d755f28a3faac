package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// protocol is the third layer of a Shard: this node's side of what the holders of a job say to each other. It also delivers
// and requeues jobs, since other nodes may have to know. PROTOCOL.md has the rules, and says which files apply them.
//
// The messages go into Effects.Outbox. Messages of other nodes arrive in Shard.Receive, which calls the on... method
// for their kind.
type protocol struct {
	queueTable
	adders        map[uint32]Adder        // producers that wait for copies, by job
	copiesMissing bool                    // some jobs have too few copies, and no node could take one; see Resume
	orphanAcks    map[jobid.ID]*orphanAck // acknowledgements of unknown jobs
	orphanNext    int64                   // when to look at them next, at the earliest
	demand        map[string][]need       // nodes that need a job, by queue; who has waited longest comes first
	refusers      nodeset.Set             // nodes that take no job from this node until refusedUntil
	refusedUntil  int64
	reused        wire.Reused // for messages that are encoded at once
	fairness      fairness
	locating      locating
	notices       notices
	takeover      takeover
	stale         staleCopies
	auditAt       int64 // the position where Audit goes on
	repair        repair
	claims        claims
	recentEnds    unique.RecentEnds
	pastElements  pastElements
	expired       expiredLists
	ackPace       pace // of the acknowledgements that no consumer has sent just now
	watches       watches
	ending        ending
	purges        named.Table[Purging] // that other nodes have asked for, by queue and classes
	recentPurges  []recentPurge        // the latest last
	catchUp       catchUp
	expiry        entryExpiry
	misplaced     []*queue // queues whose jobs must go to the leader
	sharing       sharingWalk
	leaderRules   map[uint16]uint64 // for each node that has led: the latest Rules.Revision that it knows
	drainedAt     int64             // when this node has last left a job to others because it was leaving, or 0
	earlyAcks     Deliveries        // the jobs whose SETACK found no copy here; one may have been on its way
	droppedCopies Deliveries        // the jobs that it has left to others because their copies were surplus
	passesOn      bool              // jobs that enter a list go to the leader at once: this node follows, or has made its offer
	passAt        int64             // the leader has refused a job, and gets none before this time
}

func (s *protocol) init(now int64) {
	s.forgetAllExpired()
	s.queueTable.init(now)
	s.adders, s.copiesMissing = map[uint32]Adder{}, false
	s.orphanAcks, s.orphanNext = map[jobid.ID]*orphanAck{}, maxTime
	s.claims, s.fairness, s.stale = newClaims(), fairness{}, staleCopies{}
	s.pastElements = pastElements{turnedAt: now, since: now}
	s.misplaced, s.sharing, s.replacements = nil, sharingWalk{}, replacements{}
	s.notices, s.takeover, s.auditAt = notices{}, takeover{}, 0
	s.refusers, s.locating, s.repair = nodeset.Set{}, locating{on: true}, repair{repaired: s.repair.repaired}
}

// drop removes a job. If its producer still waits for copies, the producer and the other holders are told.
func (s *protocol) drop(now int64, h uint32, fx *Effects) {
	s.notifyAdder(h, ErrRemoved, fx)
	if j := s.slots.get(h); j.state == stateWaitRepl {
		s.freeKey(&j.id, fx)
		s.withdraw(h, fx)
	}
	if q := s.queues[s.slots.get(h).queue]; q.list.expiry != nil && q.refs == 1 && s.view.Role == Leader {
		s.changeExpiry(now, q, 0, fx) // followers may still have jobs of the list, and must not keep its time
	}
	s.noteForgotten(now, &s.slots.get(h).id)
	if len(s.replacements.awaited) > 0 {
		s.noteSafe(&s.slots.get(h).id, fx)
	}
	s.remove(h, fx)
}

// withdraw tells the other holders to forget a job whose producer got no id.
func (s *protocol) withdraw(h uint32, fx *Effects) {
	s.sendAfterAOF(s.others(h), &wire.DelJob{ID: s.slots.get(h).id, Deleted: true, FreeKey: true}, fx)
}

// send sends a message to some nodes, but never to this one.
func (s *protocol) send(to nodeset.Set, m wire.Message, fx *Effects) { s.post(to, m, false, fx) }

// sendAfterAOF is send for a message that waits until the records of this change are safe in the AOF.
func (s *protocol) sendAfterAOF(to nodeset.Set, m wire.Message, fx *Effects) { s.post(to, m, true, fx) }

func (s *protocol) post(to nodeset.Set, m wire.Message, afterAOF bool, fx *Effects) {
	if to = to.Without(nodeset.Self); to.Empty() {
		return
	}
	var kind wire.Kind
	fx.Outbox.Buf, kind = wire.Append(fx.Outbox.Buf, m, sender{&s.jobTable})
	fx.Outbox.Mail = append(fx.Outbox.Mail, Mail{to, kind, len(fx.Outbox.Buf), afterAOF})
}
