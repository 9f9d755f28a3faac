package store

import (
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/wire"
)

// protocol is this node's side of what the holders of a job say to each other. It also moves jobs into and out of their
// queues, since other nodes may have to know. PROTOCOL.md explains the rules and shows an example.
//
// The messages go into Effects.Outbox. Messages of other nodes arrive in Shard.Receive, which calls the on... method
// for their kind. These files belong to it:
//
//	receive.go, outbox.go  messages come in and go out; package wire has their types
//	copies.go             what a node knows about a job on other nodes
//	delivery.go           a job enters its queue, a consumer gets it
//	failures.go           a delivery fails: the job is queued again, backs off or dies
//	protocol_claims.go    ADDJOB with a key: has another node a job with it?
//	protocol_recent_ends.go      whether one round of answers about a key is enough
//	protocol_copies.go    ADDJOB: get the job onto enough nodes
//	protocol_sending.go   each copy is sent once, as fast as the link allows
//	protocol_holding.go   another node asks this one to hold a copy
//	protocol_questions.go a holder asks the others before it queues its copy
//	protocol_location.go  which node has the job
//	leases.go             a consumer of this or another node has the job
//	protocol_renew.go     WORKING at a node without a copy
//	protocol_search.go    which node has the job, after a start
//	protocol_thaw.go      and after the process has stood still
//	protocol_announce.go  the holders hear of deliveries and handovers
//	protocol_takeover.go  a node is gone: other holders queue its jobs
//	protocol_patrol.go    jobs that wait at another node are asked about slowly
//	protocol_repair.go    a node is lost: new copies replace its own
//	protocol_growth.go    the cluster grows: jobs get the default number of copies
//	protocol_zones.go     the copies of a job are in different zones
//	protocol_updates.go   a job died, came back or has another priority
//	protocol_acks.go      ACKJOB: all holders forget the job
//	protocol_replacement.go  they hear of a removal only when the jobs that replace it are safe
//	protocol_watch.go     WAITJOB: somebody waits for the end of a job
//	protocol_moves.go     LMOVE: all holders give the job another queue and id
//	protocol_leader.go    the jobs of a list are queued at the leader
//	protocol_gather.go    the leader collects the elements of all lists
//	protocol_expired.go   a list expires while one of its holders is away
//	protocol_orphans.go   ACKJOB for a job that this node does not know
//	protocol_demand.go    jobs for consumers of other nodes
//	protocol_fairness.go  priority and age across nodes
//	protocol_handover.go  a queued job moves to another node
//	settings.go           the replicated table of pauses, purges and schedules
//	protocol_catchup.go   what is sent over a new link
//	protocol_leave.go     a node leaves the cluster or stops
//	protocol_stopping.go  it leaves copies at nodes that stay
//	protocol_kept_keys.go the keys of finished jobs outlast restarts
//	protocol_finished.go  so do jobs with KEEP, and their results
type protocol struct {
	jobTable
	adders        map[uint32]Adder  // producers that wait for copies, by job
	copiesMissing bool              // some jobs have too few copies, and no node could take one; see Resume
	orphanAcks    map[ID]*orphanAck // acknowledgements of unknown jobs
	orphanNext    int64             // when to look at them next, at the earliest
	demand        map[string][]need // nodes that need a job, by queue; who has waited longest comes first
	refusers      Set               // nodes that take no job from this node until refusedUntil
	refusedUntil  int64
	reused        wire.Reused // for messages that are encoded at once
	fairness      fairness
	search        search
	news          news
	takeover      takeover
	patrolAt      int64 // the position where Patrol goes on
	repair        repair
	claims        claims
	recentEnds    recentEnds
	replacements  replacements
	expired       expiredLists
	ackPace       pace // of the acknowledgements that no consumer has sent just now
	watches       watches
	ending        ending
	purges        named.Table[Purging] // that other nodes have asked for, by queue and classes
	lastPurge     lastPurge
	catchUp       catchUp
	expiry        entryExpiry
	strays        []*queue   // queues whose jobs must go to the leader
	drainedAt     int64      // when this node has last left a job to others because it was leaving, or 0
	droppedCopies Deliveries // the jobs that it has left to others because their copies were surplus
	passAt        int64      // the leader has refused a job, and gets none before this time
}

func (s *protocol) init(now int64) {
	s.forgetAllExpired()
	s.jobTable.init(now)
	s.adders, s.copiesMissing = map[uint32]Adder{}, false
	s.orphanAcks, s.orphanNext = map[ID]*orphanAck{}, maxTime
	s.claims, s.fairness = newClaims(), fairness{}
	s.strays, s.replacements = nil, replacements{}
	s.news, s.takeover, s.patrolAt = news{}, takeover{}, 0
	s.refusers, s.search, s.repair = Set{}, search{on: true}, repair{repaired: s.repair.repaired}
}

// drop removes a job. If its producer still waits for copies, the producer and the other holders are told.
func (s *protocol) drop(now int64, h uint32, fx *Effects) {
	s.notifyAdder(h, ErrRemoved, fx)
	if j := s.slots.get(h); j.state == WaitRepl {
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
	s.sendAfterLog(s.others(h), &wire.DelJob{ID: s.slots.get(h).id, Deleted: true, FreeKey: true}, fx)
}
