// Package finished owns the jobs of one shard that have ended, and that KEEP keeps so that clients can see what became of them.
// They are apart from the table of jobs, so nothing in the protocol can deliver them again.
//
// Read job.go first, then table.go. The store says when a job ends, writes the records (table/finished.go), and sends
// finished jobs to other nodes (protocol/finished.go).
package finished
