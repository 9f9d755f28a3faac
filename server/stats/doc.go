// Package stats gives every node the statistics of all queues in the cluster.
//
// Each queue has one collector, chosen by rendezvous hashing. Every node sends its statistics of the queue to the
// collector, and the collector sends the totals to every node. So the traffic grows with the number of nodes, not with
// its square. Changes are sent once a second, and everything is repeated every ten seconds, because messages can be lost.
//
// The package has no goroutine, clock or connection of its own, and changes no job. Its [Node] calls [Cluster.Share]
// regularly, and [Cluster.Receive] for each message.
//
// Read the files in this order:
//
//	queue.go      the statistics of one queue
//	cluster.go    who takes part, and one round of the exchange
//	local.go      read the statistics of this node
//	collector.go  add them up, and keep the totals
//	read.go       answer clients
//	message.go    the payload of a STATS message
package stats
