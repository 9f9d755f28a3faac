package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// View is what is known of the other nodes at a moment. It does not change after a shard got it.
type View struct {
	Reachable nodeset.Set // nodes that could hold a copy
	Linked    nodeset.Set // of these, the nodes whose link answers
	Leavers   nodeset.Set // nodes whose link answers, but which leave and take no jobs
	Congested nodeset.Set // nodes whose link answers, but has so much waiting that they count as neither of these two
	Known     nodeset.Set // all other nodes, reachable or not
	Full      nodeset.Set // of these, nodes that are short of memory and take no copies
	Gone      nodeset.Set // nodes whose process has ended, or that have been silent for too long: their jobs are taken over
	Lost      nodeset.Set // nodes that failed so long ago that their copies are replaced
	Unheard   nodeset.Set // nodes that have restarted and have no link to this one yet: they cannot answer, and what they needed is outdated
	Complete  bool        // this node has all jobs that it ever had
	Leaving   bool        // this node is leaving the cluster
	Ending    bool        // this node is about to stop; see Retire

	// Absent has the nodes that nobody has reached for a few seconds, but that are not gone yet, with that time in milliseconds. Their jobs
	// with a RETRY up to it are taken over. It doubles instead of growing steadily, because each change costs a walk over all jobs.
	Absent  map[uint16]int64
	Distant nodeset.Set // nodes that may be delivering jobs, although this one cannot ask them

	ByMajority bool // the majority rule is on
	Minority   bool // it is, and this node has no majority: it delivers no job, and takes none over

	Zones Zones // of all known nodes

	Role       Role
	Leader     uint16      // of a follower
	LeaderEnds bool        // that leader is about to stop, and has no successor
	Successors []uint16    // of the leader: the nodes that would succeed it, the first one first
	Gathered   nodeset.Set // of the leader: the followers that have offered their elements, and have been in touch since
	Gathering  bool        // the leader is collecting elements
	Starting   bool        // this node has just started, and the leader may not know it yet
	FirstRound uint64      // queues that the leader has gathered in earlier rounds must be gathered again
	Current    nodeset.Set // nodes with a link, whether they answer or not

	GatheredRules uint64 // the leader knows all leases of queues whose rules have up to this Revision
	TookOverAt    int64  // when the role or the term of this node last changed, in milliseconds
}

// opensLimiter reports whether this node delivers the jobs of a queue with limits.
func (v *View) opensLimiter(r *Rules) bool {
	return v.Role == Standalone || v.Role == Leader && r.Revision <= v.GatheredRules
}

// lacksLeader reports whether this node neither decides about lists nor reaches a leader that does.
func (v *View) lacksLeader() bool {
	follows := v.Role == Follower && v.Current.Has(v.Leader)
	return !follows && !v.Role.decides()
}

// Role says what a node has to do with lists.
type Role uint8

const (
	Standalone Role = iota // the node serves its own lists, because it has no peers
	Undecided              // it knows no leader
	Joining                // it follows a leader that has not gathered its elements yet
	Follower
	Elect // it leads, but has not gathered the lists yet
	Leader
)

// decides reports whether the node changes lists.
func (r Role) decides() bool { return r == Standalone || r == Leader }

// leads reports whether the node has taken the lead.
func (r Role) leads() bool { return r >= Elect }

// greaterFor decides between two nodes that both have a job. It reports whether a wins. All nodes come to the same
// result, and it is a different one for each job.
func greaterFor(a, b nodeset.ID, id *jobid.ID) bool {
	random := id.Random()
	for i := range a {
		salt := random[i%len(random)]
		x, y := a[i]^salt, b[i]^salt
		if x != y {
			return x > y
		}
	}
	return false
}

// sharesLists reports whether a pop may have to ask other nodes for jobs, because no leader collects them.
func (v *View) sharesLists() bool { return !v.Linked.Empty() && v.Role == Standalone }

// responsive returns all nodes whose link answers, whether they take jobs or not.
func (v *View) responsive() nodeset.Set { return v.Linked.Or(v.Leavers).Or(v.Congested) }
