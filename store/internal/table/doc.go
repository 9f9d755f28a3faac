// Package table is the lowest layer of a shard. It keeps the jobs in memory, runs their timers, and accounts for their memory and
// their records in the AOF. It does not order jobs for delivery (package queues), and sends no messages (package protocol).
//
// # Jobs
//
// [Table.Handle] finds the [jobid.Handle] of a job: a number that is valid until the job is removed, and is then reused. It leads to three parts:
//
//   - Every job has a [Slot], with its id, its [jobstate.State] and its times.
//   - A job that other nodes hold has [Copies]: its [ownership.Knowledge], and what this node is doing about its holders.
//   - A job with a priority, tries, a group or the like has [Attributes].
//
// The table also keeps what belongs to few jobs or outlives them: tokens, histories, unique keys, finished jobs, and settings.
//
// # Operations
//
//	New*, Register, Unregister   add and remove a job                 jobs.go
//	Become*                      change its state                     transitions.go (read this first)
//	StartTimer, FireTimers       wake it at its earliest time         timers.go
//	Holders, Pending, Confirmed  say which nodes hold it              copies.go, progress.go
//	Walk                         visit all jobs, in steps             walk.go
//	Journal*                     write its records                    puts.go, aof.go
//	Replay*, Settle*             read the AOF at the start            replay.go
//	RewriteTable                 free old segments of the AOF         rewrite.go
//	Used, Account*, Defragment   count and compact memory             usage.go, queue_memory.go, defrag.go
//	Verify*                      check the invariants                 verify.go, verify_sums.go
//
// # Rules for callers
//
// Only one goroutine at a time may use a Table. Times are in milliseconds of this node's clock, unless a comment says otherwise.
//
// The state and the times of a job may change only while its timer is stopped. queues.Registry.Reschedule ensures that.
//
// The table does no I/O. A method that takes model.Effects appends its records there. After any other change that must survive a restart,
// call a Journal method.
package table
