// Package stats gives every node the statistics of all queues in the cluster.
//
// Each queue has one collector, chosen by rendezvous hashing. Every node sends its statistics of the queue to the
// collector, and the collector sends the totals to every node. So the traffic grows with the number of nodes, not with
// its square. Changes are sent once a second, and a digest confirms the rest. So an idle queue costs no time.
//
// The package has no goroutine, clock or connection of its own, and changes no job. Its [Node] calls [Cluster.Share]
// regularly, and [Cluster.Receive] for each message.
//
// Read the files in this order:
//
//	queue.go      the statistics of one queue
//	failing.go    whether most of its deliveries fail
//	cluster.go    who takes part, and one round of the exchange
//	table.go      what is kept for each queue and node
//	local.go      read the statistics of this node
//	collector.go  add them up, and keep the totals
//	repair.go     recover from lost messages and changes of the members
//	read.go       answer clients about one queue
//	overview.go   add up many queues, and find those that need attention
//	message.go    the payload of a STATS message
package stats
