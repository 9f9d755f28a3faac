// Package recovery repairs what the loss of a node or a link has damaged. Package store decides what happens to each job; this package
// says when, and how fast. Most of it runs in the upkeep, which owns its state. Only keys.go and loaded.go need a lock.
//
//	recovery.go   the order of the steps; read it first
//	takeover.go   take over the jobs of peers that are gone, and locate those whose owner is unknown
//	copies.go     go on after a link was replaced, or a node was removed
//	repair.go     replace the copies of lost peers, and renew outdated ones
//	shortfall.go  count what is missing, for INFO and CLUSTER CANSTOP
//	catchup.go    send the replicated table over a new link
//	keys.go       send kept keys and finished jobs to the nodes that lack them
//	purges.go     run the purges that peers ask for
//	loaded.go     warn if those delete jobs that the node has loaded
//	imports.go    keep and pass on imported keys, finished jobs and modes of lists
package recovery
