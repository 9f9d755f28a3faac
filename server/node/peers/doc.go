// Package peers knows who this node is, who the other nodes are, and which of them can be reached. It owns the links and the view of the
// cluster (model.View), and never touches a job.
//
//	peers.go      the members; read it first
//	self.go       this node
//	view.go       how a view is made: Observe, then the election of package leader, then Publish
//	verdict.go    which peers are gone
//	voters.go     whose majority this node needs, if any
//	majority.go   whether that majority backs this node
//	ready.go      whether clients should use other nodes
//	zones.go      the nodes of each zone
//	changes.go    what package recovery must still react to
//	links.go      send messages; the life of links
//	load.go       how busy the links and the peers are
//
// Peers.mu guards the members. It is never held together with the lock of a shard.
package peers
