// Package leader is a node's part in the election of the leader, which serves all lists, and in the leader's work. Package election decides
// who leads.
//
//	leader.go     the state, and Refresh, which makes each view of the cluster; read it first
//	election.go   from the facts to the role of this node
//	members.go    exchange the status with the peers (LEAD)
//	majority.go   lead under the majority rule
//	room.go       a node that is short of memory or disk space leaves its work to others
//	commands.go   run a command at the leader
//	rounds.go     the leader asks its followers (GATHER)
//	gather.go     it gathers the elements of all lists
//	offers.go     what it does with the answers
//	stages.go     small queues first, if there is a backlog
//	missing.go    it waits for the jobs that a former leader still has
//	answers.go    a follower answers
//	rules.go      followers get the settings of queues before they serve clients
//	returns.go    jobs that return while the leader changes
//
// Leader.mu guards the election and the rounds. It is taken before the lock of package peers, and is never held together with the lock
// of a shard.
package leader
