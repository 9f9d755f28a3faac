package store

// View is what is known of the other nodes at a moment. It does not change after a shard got it.
type View struct {
	Reachable Set  // nodes that could hold a copy
	Linked    Set  // of these, the nodes whose link answers
	Leavers   Set  // nodes whose link answers, but which leave and take no jobs
	Congested Set  // nodes whose link answers, but has so much waiting that they count as neither of these two
	Known     Set  // all other nodes, reachable or not
	Full      Set  // of these, nodes that are short of memory and take no copies
	Gone      Set  // nodes whose process has ended, or that have been silent for too long: their jobs are taken over
	Lost      Set  // nodes that failed so long ago that their copies are replaced
	Unheard   Set  // nodes that have restarted and have no link to this one yet: they cannot answer, and what they needed is outdated
	Complete  bool // this node has all jobs that it ever had
	Leaving   bool // this node is leaving the cluster
	Ending    bool // this node is about to stop; see Retire

	Zones Zones // of all known nodes
}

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
