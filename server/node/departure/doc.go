// Package departure gives a node's jobs to its peers when it leaves the cluster, or before its process ends.
//
//	retire.go     hand the jobs over before the process ends; read it first
//	rollcall.go   ask which peers stay
//	drain.go      hand them over when the node leaves the cluster
//
// Only the roll call has a lock. No other lock is taken while it is held.
package departure
