// Package errand runs a client's command for a job at the job's owner.
//
//	orders.go   run it for the jobs that this node owns (COMMAND); read it first
//	errand.go   take it to the owners of the others
//	held.go     return the jobs of a worker whose connection has ended
//
// No other lock is taken under those of this package.
package errand
