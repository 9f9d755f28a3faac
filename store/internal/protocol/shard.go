package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/pace"
	"github.com/disqo/disqo/store/internal/pastelements"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Shard is the highest layer of a shard: this node's side of what the holders of a job say to each other. It also delivers
// and requeues jobs, since other nodes may have to know. PROTOCOL.md has the rules, and says which files apply them.
//
// The messages go into Effects.Outbox. Messages of other nodes arrive in Shard.Receive, which calls the on... method
// for their kind.
type Shard struct {
	Table  table.Table     // the lowest layer: the jobs
	Queues queues.Registry // the second layer: their queues

	// Each of these machines owns its state, and has a file that begins with what it guarantees.
	Repair    Repair    // replaces lost copies
	Takeover  Takeover  // paces the takeover of jobs that have no owner
	Claims    Claims    // asks whether a unique key is free
	Gathering Gathering // collects the elements of lists at a new leader
	Passing   Passing   // brings later ones there
	Leaving   Leaving   // gives the jobs away before this node goes

	// PastElements has the elements of forwarded pushes that have ended. A new leader may never have held them, so it gathers those of its
	// followers, after Gathering.Offer has added the ones that are not dropped yet.
	PastElements pastelements.Set

	adders        map[jobid.Handle]model.Adder            // producers that wait for copies, by job
	awaitedBy     map[jobid.ID][]*replacement.Replacement // additions of replacements that lack copies
	copiesMissing bool                                    // some jobs have too few copies, and no node could take one; see Resume
	displacedAt   unit.Millis                             // when tickDisplaced looks next
	orphanAcks    map[jobid.ID]*orphanAck                 // acknowledgements of unknown jobs
	orphanNext    unit.Millis                             // when to look at them next, at the earliest
	demand        map[string][]need                       // nodes that need a job, by queue; who has waited longest comes first
	refusers      nodeset.Set                             // nodes that take no job from this node until refusedUntil
	refusedUntil  unit.Millis
	reused        wire.Reused        // for messages that are encoded at once
	spareActions  []ownership.Action // memory for the next decision
	fairness      fairness
	stocks        watchedStocks
	circle        circle
	locating      locating
	notices       notices
	outdated      outdatedCopies
	bodyReserve   bodyReserve
	audited       model.Cursor // how far Audit is
	recentEnds    unique.RecentEnds
	expired       expiredLists
	ackPace       pace.Pace // of the acknowledgements that no consumer has sent just now
	updatePace    pace.Pace // of the UPDATEs that timers send
	resumePace    pace.Pace // of the questions about jobs whose pause has ended
	resuming      []string  // queues whose pause has ended, with jobs that still wait for that
	watches       watches
	idWatcher     model.IDWatcher // nil until the first export
	lastReplaced  jobid.ID        // the latest job that the idWatcher knows a successor of
	ending        ending
	purges        named.Table[Purging] // that other nodes have asked for, by queue and classes
	recentPurges  []recentPurge        // the latest last
	catchUp       catchUp
	expiry        entryExpiry
	tombstones    tombstone.Set
}

func (s *Shard) init(now unit.Millis) {
	s.forgetAllExpired()
	s.Queues.Init(now)
	s.adders = map[jobid.Handle]model.Adder{}
	s.copiesMissing = false
	s.orphanAcks = map[jobid.ID]*orphanAck{}
	s.orphanNext = model.MaxTime
	s.Claims = newClaims(s)
	s.fairness = fairness{}
	s.outdated = outdatedCopies{}
	s.PastElements = pastelements.New(now)
	s.Passing.clear()
	s.awaitedBy = nil
	s.notices = notices{}
	s.Takeover = Takeover{shard: s}
	s.audited = model.Cursor{}
	s.refusers = nodeset.Set{}
	s.locating = locating{on: true}
	s.Repair = Repair{shard: s, repaired: s.Repair.Repaired()}
}

// drop removes a job. If its producer still waits for copies, the producer and the other holders are told.
func (s *Shard) drop(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s.notifyAdder(h, model.ErrRemoved, fx)
	j := s.Table.Slot(h)
	if j.State() == jobstate.WaitRepl {
		s.withdraw(h, fx)
		s.Table.FreeKey(j.ID(), fx)
	}
	if q := s.Queues.JobQueue(j); q.HasExpiry() && q.Total() == 1 && s.Queues.RoleFor(q) == model.Leader {
		s.changeExpiry(now, q, 0, fx) // followers may still have jobs of the list, and must not keep its time
		if q.HasPassedExpiry() {
			s.endPassedExpiry(now, q, fx)
		}
	}
	s.noteForgotten(now, j.ID())
	if s.tombstones.HasAny(tombstone.DeniedCopy) && j.State() == jobstate.Acked {
		s.rememberEnd(j.ID())
	}
	if s.idWatcher != nil {
		s.noteDropped(now, j)
	}
	if len(s.awaitedBy) > 0 {
		s.noteSafe(j.ID(), fx)
	}
	s.Queues.RemoveJob(h, fx)
}

// send sends a message to some nodes, but never to this one.
func (s *Shard) send(to nodeset.Set, m wire.Message, fx *model.Effects) { s.post(to, m, atOnce, fx) }

// sendAfterAOF sends a message once the records of this change are safe in the AOF, so a crash cannot undo what it says.
func (s *Shard) sendAfterAOF(to nodeset.Set, m wire.Message, fx *model.Effects) {
	s.post(to, m, onceLogged, fx)
}

// The values of the argument afterAOF.
const (
	onceLogged = true
	atOnce     = false
)

func (s *Shard) post(to nodeset.Set, m wire.Message, afterAOF bool, fx *model.Effects) {
	to = to.Without(nodeset.Self)
	if to.Empty() {
		return
	}
	var kind wire.Kind
	fx.Outbox.Buf, kind = wire.Append(fx.Outbox.Buf, m, s.Table.Sender())
	fx.Outbox.Mail = append(fx.Outbox.Mail, model.Mail{To: to, Kind: kind, End: len(fx.Outbox.Buf), Safe: afterAOF})
}

// answers reports whether the link to a node works.
func (s *Shard) answers(node nodeset.Node) bool { return !s.answeringOf(nodeset.Of(node)).Empty() }

// answeringOf returns those of some nodes whose link works.
func (s *Shard) answeringOf(nodes nodeset.Set) nodeset.Set {
	return s.Table.View().Answering().And(nodes)
}
