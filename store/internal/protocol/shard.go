package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// Shard is the highest layer of a shard: this node's side of what the holders of a job say to each other. It also delivers
// and requeues jobs, since other nodes may have to know. PROTOCOL.md has the rules, and says which files apply them.
//
// The messages go into Effects.Outbox. Messages of other nodes arrive in Shard.Receive, which calls the on... method
// for their kind.
type Shard struct {
	queues.Registry
	adders        map[uint32]model.Adder                  // producers that wait for copies, by job
	awaitedBy     map[jobid.ID][]*replacement.Replacement // additions of replacements that lack copies
	copiesMissing bool                                    // some jobs have too few copies, and no node could take one; see Resume
	orphanAcks    map[jobid.ID]*orphanAck                 // acknowledgements of unknown jobs
	orphanNext    int64                                   // when to look at them next, at the earliest
	demand        map[string][]need                       // nodes that need a job, by queue; who has waited longest comes first
	refusers      nodeset.Set                             // nodes that take no job from this node until refusedUntil
	refusedUntil  int64
	reused        wire.Reused // for messages that are encoded at once
	fairness      fairness
	locating      locating
	notices       notices
	takeover      takeover
	stale         staleCopies
	bodyReserve   bodyReserve
	auditAt       int64 // the position where Audit goes on
	repair        repair
	claims        claims
	recentEnds    unique.RecentEnds
	pastElements  pastElements
	expired       expiredLists
	ackPace       pace     // of the acknowledgements that no consumer has sent just now
	updatePace    pace     // of the UPDATEs that timers send
	resumePace    pace     // of the questions about jobs whose pause has ended
	resuming      []string // queues whose pause has ended, with jobs that still wait for that
	watches       watches
	idWatcher     IDWatcher // nil until the first export
	lastReplaced  jobid.ID  // the latest job that the idWatcher knows a successor of
	ending        ending
	purges        named.Table[Purging] // that other nodes have asked for, by queue and classes
	recentPurges  []recentPurge        // the latest last
	catchUp       catchUp
	expiry        entryExpiry
	misplaced     []*queues.Queue // queues whose jobs must go to the leader
	sharing       sharingWalk
	leaderRules   map[uint16]uint64 // for each node that has led: the latest Rules.Revision that it knows
	drainedAt     int64             // when this node has last left a job to others because it was leaving, or 0
	earlyAcks     table.Deliveries  // the jobs whose SETACK found no copy here; one may have been on its way
	takenOver     table.Deliveries  // the jobs whose takeover found no copy here, with the number of the doubted location
	droppedCopies table.Deliveries  // the jobs that it has left to others because their copies were surplus
	passesOn      bool              // jobs that enter a list go to the leader at once: this node follows, or has made its offer
	passAt        int64             // the leader has refused a job, and gets none before this time
}

func (s *Shard) init(now int64) {
	s.forgetAllExpired()
	s.Registry.Init(now)
	s.adders, s.copiesMissing = map[uint32]model.Adder{}, false
	s.orphanAcks, s.orphanNext = map[jobid.ID]*orphanAck{}, model.MaxTime
	s.claims, s.fairness, s.stale = newClaims(), fairness{}, staleCopies{}
	s.pastElements = pastElements{turnedAt: now, since: now}
	s.misplaced, s.sharing, s.awaitedBy = nil, sharingWalk{}, nil
	s.notices, s.takeover, s.auditAt = notices{}, takeover{}, 0
	s.refusers, s.locating, s.repair = nodeset.Set{}, locating{on: true}, repair{repaired: s.repair.repaired}
}

// drop removes a job. If its producer still waits for copies, the producer and the other holders are told.
func (s *Shard) drop(now int64, h uint32, fx *model.Effects) {
	s.notifyAdder(h, model.ErrRemoved, fx)
	j := s.Slot(h)
	if j.State() == table.StateWaitRepl {
		s.withdraw(h, fx)
		s.FreeKey(j.ID(), fx)
	}
	if q := s.JobQueue(j); q.HasExpiry() && q.Total() == 1 && s.RoleFor(q) == model.Leader {
		s.changeExpiry(now, q, 0, fx) // followers may still have jobs of the list, and must not keep its time
		if q.HasPassedExpiry() {
			s.endPassedExpiry(now, q, fx)
		}
	}
	s.noteForgotten(now, j.ID())
	if s.idWatcher != nil {
		s.noteDropped(now, j)
	}
	if len(s.awaitedBy) > 0 {
		s.noteSafe(j.ID(), fx)
	}
	s.RemoveJob(h, fx)
}

// send sends a message to some nodes, but never to this one.
func (s *Shard) send(to nodeset.Set, m wire.Message, fx *model.Effects) { s.post(to, m, false, fx) }

// sendAfterAOF sends a message once the records of this change are safe in the AOF, so a crash cannot undo what it says.
func (s *Shard) sendAfterAOF(to nodeset.Set, m wire.Message, fx *model.Effects) {
	s.post(to, m, true, fx)
}

func (s *Shard) post(to nodeset.Set, m wire.Message, afterAOF bool, fx *model.Effects) {
	to = to.Without(nodeset.Self)
	if to.Empty() {
		return
	}
	var kind wire.Kind
	fx.Outbox.Buf, kind = wire.Append(fx.Outbox.Buf, m, s.Sender())
	fx.Outbox.Mail = append(fx.Outbox.Mail, model.Mail{To: to, Kind: kind, End: len(fx.Outbox.Buf), Safe: afterAOF})
}
