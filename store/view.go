package store

// View is what is known of the other nodes at a moment. It does not change after a shard got it.
type View struct {
	Reachable Set  // nodes that could hold a copy
	Linked    Set  // of these, the nodes whose link answers
	Leavers   Set  // nodes whose link answers, but which leave and take no jobs
	Congested Set  // nodes whose link answers, but has so much waiting that they count as neither of these two
	Outdated  Set  // nodes of version 0.3, which run no commands for the clients of others
	Known     Set  // all other nodes, reachable or not
	Full      Set  // of these, nodes that are short of memory and take no copies
	Gone      Set  // nodes whose process has ended, or that have been silent for too long: their jobs are taken over
	Lost      Set  // nodes that failed so long ago that their copies are replaced
	Unheard   Set  // nodes that have restarted and have no link to this one yet: they cannot answer, and what they needed is outdated
	Complete  bool // this node has all jobs that it ever had
	Leaving   bool // this node is leaving the cluster
	Ending    bool // this node is about to stop; see Retire

	Zones Zones // of all known nodes

	Role       Role
	Leader     uint16   // of a follower
	LeaderEnds bool     // that leader is about to stop, and has no successor
	Successors []uint16 // of the leader: the nodes that would succeed it, the first one first
	Gathered   Set      // of the leader: the followers that have offered their elements, and have been in touch since
	Gathering  bool     // the leader is collecting elements
	Starting   bool     // this node has just started, and the leader may not know it yet
	FirstRound uint64   // queues that the leader has gathered in earlier rounds must be gathered again
	Current    Set      // nodes with a link, whether they answer or not

	GatheredRules uint64 // the leader knows all leases of queues whose rules have up to this Revision
	TookOverAt    int64  // when the role or the term of this node last changed, in milliseconds
}

// opensGate reports whether this node delivers the jobs of a queue with limits.
func (v *View) opensGate(r *Rules) bool {
	return v.Role == Unled || v.Role == Leader && r.Revision <= v.GatheredRules
}

// Role says what a node has to do with lists.
type Role uint8

const (
	Unled     Role = iota // the node serves its own lists, because it has no peers
	Undecided             // it knows no leader
	Joining               // it follows a leader that has not gathered its elements yet
	Follower
	Elect // it leads, but has not gathered the lists yet
	Leader
)

// decides reports whether the node changes lists.
func (r Role) decides() bool { return r == Unled || r == Leader }

// leads reports whether the node has taken the lead.
func (r Role) leads() bool { return r >= Elect }

// greaterFor decides between two nodes that both have a job. It reports whether a wins. All nodes come to the same
// result, and it is a different one for each job.
func greaterFor(a, b NodeID, id *ID) bool {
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
