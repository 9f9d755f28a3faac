// Package store owns the jobs of a node, in shards. It decides everything that happens to a job.
//
// The package has no I/O, no clock, no goroutine and no lock. Callers pass the time and what is known of other nodes
// ([View]), and get back what to do ([Effects]): records for the AOF, messages for other nodes, and whom to wake.
// server/node holds one mutex for each shard and carries the effects out.
//
// A [Shard] has four layers. Each is a type that embeds the one below, so calls go only downward. The name of a file begins
// with its layer, and layers_test.go checks that.
//
//	shard*.go     Shard       what begins a change: commands, timers, received messages, the replay of the AOF
//	protocol*.go  protocol    each change that other nodes may have to hear of, and the handlers of their messages
//	queue*.go     queueTable  queues and lists, with their order, consumers, settings and counts
//	table*.go     jobTable    the jobs in memory, with their timers, attributes, keys and holders
//
// verify*.go checks the invariants of all layers. The other files have the types that all layers use.
//
// Read in this order:
//
//	DESIGN.md                the states of a job, memory, the AOF
//	job.go, effects.go       what goes in and comes out
//	shard_commands.go        Add, Fetch, Ack, Nack and the other commands
//	protocol_delivery.go     into the queue and out to a consumer; protocol_failures.go has the way back
//	table_transitions.go     the states of a job, and every way between them
//	PROTOCOL.md              the rules between nodes, and which files apply them
//
// A new message needs a type in wire, a handler in protocol*.go, and a case in shard_receive.go. A new queue setting needs a
// field in [Rules], which server/rules fills and queue_rules.go or queue_limiter.go applies.
//
// The packages below this one know no Shard:
//
//	jobid, nodeset  the id of a job, and sets of nodes
//	jobkind         what a job is, and whether the leader serves it
//	wire            the messages between nodes
//	record          the records in the AOF
//	unique          the keys of unique jobs
//	finished        the jobs that KEEP keeps after their end
//	settings        the replicated table of pauses, purges, schedules and rules
//	replacement     the removals of a command that wait for its additions
//	named           tables in the order of their names
//	planted         faults that tests can switch on
//	internal        data structures
package store
