// Package shards owns the shards of the store, their locks and their memory. A job changes in only one way: Shards.Apply. Clients,
// timers, schedules and peers all use it.
//
//	apply.go          how a job changes: reserve, lock, change, append, send, wake; read it first
//	shards.go         the shards, and what can be read without their locks
//	txlock.go         how several changes become one
//	expected.go       the size of its buffers
//	steps.go          how a very long TxLock lets others use its shards
//	busy.go           how a command waits for the queues of such work
//	replacement.go    other nodes hear of removals only after the additions that replace them
//	journal.go        positions in the AOF, and the space that a change reserves there
//	postponed.go      changes that wait for such space
//	post.go           send the messages of a change
//	turns.go          large bodies and results wait for their turn on a link
//	thaw.go           the first change after the process has stood still
//	memory.go         memory levels and eviction
//	queue_memory.go   the memory of each queue
//	defrag.go         when to move jobs out of sparse pages
//	finished.go       the memory of finished jobs
//	read.go           look at jobs and queues
//	leases.go         look at deliveries
//	scan.go           visit all jobs or queues in small steps
//	names.go          find and count queues by name
//	whole_keys.go     what DEL or RENAME would leave behind
//	selection.go      the lists that KEYS or a page of SCAN needs
//	verify.go         check the data
//	invariants_*.go   check it after each change, with the build tag invariants
//
// # Locks
//
// Each shard has a mutex. Only a move to another queue holds two, always in the same order. Under it, there must be no I/O, no wait and
// no log line. The AOF and the links take locks of their own under it, but only for a short time.
//
// Each shard also has a gate, which a TxLock keeps across several changes. Gates are taken in the order of the shards, before their mutexes,
// and without a reservation in the AOF. Package node states the order of all locks.
package shards
