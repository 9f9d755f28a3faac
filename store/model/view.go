package model

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// View is what is known of the other nodes at a moment. It does not change after a shard got it.
//
// Each stored set is a fact that does not follow from the others. The methods combine them. No set contains this node.
//
//	Set           A peer is in it if                               What follows
//
//	Membership
//	Known         it has joined, and was not forgotten             it may hold copies; all other sets are subsets
//	Replaced      it has failed, and another node has its address  nobody waits for it
//	Members()     it is Known, and not Replaced                    a complete result needs its answer
//
//	This node's link to it
//	Connected     the link is up, whether it answers or not        messages can be queued for it
//	Ready         the link answers, and has room                   it can be asked now, even if it is leaving
//	Congested     the link answers, but its outbox is full         it is awaited, but others are preferred
//	Responsive()  it is Ready or Congested                         an answer can be expected
//	Restarted     its new process has no link to this node yet     it cannot answer, and its requests are outdated
//
//	Placement of jobs
//	Reachable     it is not failed, suspect or leaving             it counts for REPLICATE; see also NeedsLeavers
//	Available()   it is Reachable and Ready                        it is the first choice for copies and jobs
//	Short         it is Reachable, and has little room left        it may refuse the copies of large queues
//	Full          it is Reachable, but its memory or disk is full  it takes no copies
//	Stopping      it has said that its process is about to end     a pause does not keep its copies out
//
//	Failure, from mild to final
//	Distant       it may be alive, but this node cannot ask it     it may still be delivering its jobs
//	Absent        nobody has reached it for a few seconds          its jobs with a short RETRY are taken over
//	Gone          its process has ended, or was silent too long    all its jobs are taken over
//	Ended         this node has seen its process end               it confirms no jobs behind a partition
//	Lost          it has been Gone for long, or was replaced       its copies are made again elsewhere
//
//	At the leader
//	Gathered      it offered its elements, and has kept in touch   the leader need not ask it for them again
type View struct {
	Known, Replaced                        nodeset.Set
	Connected, Ready, Congested, Restarted nodeset.Set
	Reachable, Short, Full, Stopping       nodeset.Set
	Distant, Gone, Ended, Lost             nodeset.Set
	Gathered                               nodeset.Set

	// Absent has the time of each absence in milliseconds. Jobs with a RETRY up to it are taken over. It doubles instead of
	// growing steadily, because each change costs a walk over all jobs.
	Absent map[nodeset.Node]unit.Millis

	Complete  bool      // this node has all jobs that it ever had
	Departure Departure // of this node

	ByMajority bool // the majority rule is in force
	Minority   bool // it is, and this node has no majority: it delivers no job, and takes none over

	// NeedsLeavers says that the rule is in force, and the reachable nodes that stay are too few for a majority of copies. Meanwhile leaving
	// nodes keep their copies, take new ones, and count as Reachable.
	NeedsLeavers bool

	Zones Zones // of all known nodes

	Role       Role
	Leader     nodeset.Node   // of a follower
	LeaderEnds bool           // that leader is about to stop, and has no successor
	Successors []nodeset.Node // of the leader: the nodes that would succeed it, the first one first
	Gathering  bool           // the leader is collecting elements
	Starting   bool           // this node has just started, and the leader may not know it yet
	FirstRound uint64         // queues that the leader has gathered in earlier rounds must be gathered again

	// Deferred has the large queues that the leader still has to gather before it serves them to this node. It is empty unless the
	// role is Leader or Follower.
	Deferred wire.QueueSet

	GatheredRules uint64      // the leader knows all leases of queues whose rules have up to this Revision
	TookOverAt    unit.Millis // when the role or the term of this node last changed, in milliseconds
}

// Members returns the peers whose answers make a result complete.
func (v *View) Members() nodeset.Set { return v.Known.Minus(v.Replaced) }

// Responsive returns the peers whose link answers, whether they take jobs or not.
func (v *View) Responsive() nodeset.Set { return v.Ready.Or(v.Congested) }

// Answering returns the peers that hear of a change now.
func (v *View) Answering() nodeset.Set { return v.Responsive().Minus(v.Gone) }

// Silent returns the other peers. What they must hear is kept for them.
func (v *View) Silent() nodeset.Set { return v.Known.Minus(v.Answering()) }

// Available returns the peers that stay in the cluster, and whose link answers and has room.
func (v *View) Available() nodeset.Set { return v.Ready.And(v.Reachable) }

// DefaultSync returns what is left of a default SYNC if some nodes have no room for a copy. One of them counts like a dead node. If there
// are more, the cluster is filling up, and refuses jobs rather than confirming them with fewer copies.
func (v *View) DefaultSync(sync int, withoutRoom nodeset.Set) int {
	if withoutRoom.Empty() {
		return sync
	}
	return min(sync, v.Members().Len())
}

// RoleFor returns the role of this node as far as one queue is concerned.
func (v *View) RoleFor(queue string) Role {
	switch {
	case !v.Deferred.Has([]byte(queue)):
		return v.Role
	case v.Role.Leads():
		return Elect
	}
	return Joining
}

// OpensLimiter reports whether this node delivers the jobs of a queue with limits.
func (v *View) OpensLimiter(r *Rules) bool {
	return v.Role == Standalone || v.Role == Leader && r.Revision <= v.GatheredRules
}

// LacksLeader reports whether this node neither decides about lists nor reaches a leader that does.
func (v *View) LacksLeader() bool {
	follows := v.Role == Follower && v.Connected.Has(v.Leader)
	return !follows && !v.Role.Decides()
}

// Role says what a node has to do with lists.
type Role uint8

// The roles of a node.
const (
	Standalone Role = iota // the node serves its own lists, because it has no peers
	Undecided              // it knows no leader
	Joining                // it follows a leader that has not gathered its elements yet
	Follower
	Elect // it leads, but has not gathered the lists yet
	Leader
)

// Decides reports whether the node changes lists.
func (r Role) Decides() bool { return r == Standalone || r == Leader }

// Leads reports whether the node has taken the lead.
func (r Role) Leads() bool { return r >= Elect }

// GreaterFor decides between two nodes that both have a job. It reports whether a wins. All nodes come to the same
// result, and it is a different one for each job.
func GreaterFor(a, b nodeset.ID, id *jobid.ID) bool {
	random := id.Random()
	for i := range a {
		salt := random[i%len(random)]
		x := a[i] ^ salt
		y := b[i] ^ salt
		if x != y {
			return x > y
		}
	}
	return false
}

// Mix returns a number that depends on all bits of z.
func Mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// SharesLists reports whether a pop may have to ask other nodes for jobs, because no leader collects them.
func (v *View) SharesLists() bool { return !v.Available().Empty() && v.Role == Standalone }

// Departure says whether this node is about to go.
type Departure uint8

// The phases of a Departure. A node that leaves can stay again, but one that stops cannot.
const (
	Stays  Departure = iota
	Leaves           // it leaves the cluster
	Stops            // its process is about to end
)

// IsLeaving reports whether this node leaves the cluster or stops.
func (v *View) IsLeaving() bool { return v.Departure != Stays }

// IsStopping reports whether the process of this node is about to end.
func (v *View) IsStopping() bool { return v.Departure == Stops }

// Retirement describes a round in which a node that stops gives its jobs away.
type Retirement struct {
	KeepsJobs  bool // it will have them again after a restart, from its AOF
	FirstRound bool
}
