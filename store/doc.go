// Package store holds the jobs of a node, in shards. It decides everything that happens to a job.
//
// The package has no I/O, no clock, no goroutine and no lock. Callers pass the time and what is known of other nodes
// ([View]), and get back what to do ([Effects]): records for the log, messages for other nodes, and whom to wake.
// server/node holds one mutex for each shard and carries the effects out.
//
// A [Shard] has three layers. Each is a type that embeds the one below, so a lower layer cannot call a higher one:
//
//	Shard      what callers can do: commands of clients, timers, messages of other nodes
//	protocol   what the holders of a job say to each other, and how jobs enter and leave their queues
//	jobTable   the jobs and queues in memory, and their records in the log
//
// To understand the package, read in this order:
//
//	DESIGN.md                 the states of a job, memory, the log
//	job.go                    a job, as all others see it
//	shard.go, commands.go     the life of a job: Add, Fetch, Ack, Nack, ...
//	owner.go                  which node runs a command for a job
//	delivery.go, failures.go  into the queue, out to a consumer, back again
//	timers.go                 the end of a DELAY, a lease, a TTL
//	rules.go, gate.go         QSET: quotas and limits; groups.go, ordered.go and expiry.go are its parts
//	PROTOCOL.md, protocol.go  what happens on other nodes; the second lists the files that follow
//	stats.go                  which node counts a job that several nodes hold
//	table.go                  how jobs are kept; slots.go, wheel.go and order.go are its parts
//	log.go, replay.go         how jobs get into the log and back
//
// The packages below this one stand alone:
//
//	jobid, nodeset                     the id of a job, and sets of nodes
//	wire                               the messages between nodes
//	settings                           the replicated table of pauses, purges, schedules and rules
//	replacement                        the removals of a command that wait for its additions
//	arena, index, line, named, memory  data structures
//	planted                            faults that tests can switch on
package store
