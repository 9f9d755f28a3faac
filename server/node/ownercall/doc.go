// Package ownercall runs a client's command for a job at the job's owner.
//
//	requests.go     run it for the jobs that this node owns (COMMAND); read it first
//	call.go         take it to the owners of the others
//	find.go         ask who has a job, also for those who only read
//	barrier.go      wait until the other holders know of a kick
//	held.go         return the jobs of a worker whose connection has ended
//	background.go   drive the calls that no client of this node waits for
//
// No other lock is taken under those of this package, except that of a call in the background, which comes before the shards.
package ownercall
