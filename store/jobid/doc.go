// Package jobid has the id of a job: its layout, its text form, and the hash that finds the shard of a queue.
//
// Read id.go first.
package jobid
