// Package store owns the jobs of a node, in shards. It decides everything that happens to a job.
//
// The package has no I/O, no clock, no goroutine and no lock. Callers pass the time and what is known of other nodes
// ([model.View]), and get back what to do ([model.Effects]): records for the AOF, messages for other nodes, and whom to wake.
// server/node holds one mutex for each shard and carries the effects out.
//
// This package has no logic. A [Shard] has three layers, and each imports only those below it:
//
//	shard         internal/protocol  commands, timers and messages: each change that other nodes may have to hear of
//	shard.Queues  internal/queues    queues and lists, with their order, consumers, limits and counts
//	shard.Table   internal/table     the jobs in memory, with their states, timers, attributes, keys and holders
//
// The server may read from any layer, but it changes jobs only through the highest one. Package model has the values that go in and come out.
//
// Read in this order:
//
//	DESIGN.md                      the states of a job, memory, the AOF
//	model                          Spec, Job, View and Effects
//	internal/protocol/commands.go  Add, Fetch, Ack, Nack and the other commands
//	internal/table/transitions.go  every way between the states of a job
//	internal/ownership             which node owns a job
//	PROTOCOL.md                    the rules between nodes, and which files apply them
//
// A new operation needs a method in the lowest layer that can do it. A new queue setting needs a field in
// [model.Rules], which server/config/rules fills and internal/queues applies.
//
// The layers are built from these packages:
//
//	jobid           the id of a job, and its Handle within a shard
//	nodeset         the number of a Node, and sets of nodes
//	unit            the two units of time, Millis and Nanos
//	jobkind         what a job is, and whether the leader serves it
//	keyspace        the databases of SELECT
//	wire            the messages between nodes
//	record          the records in the AOF
//	unique          the keys of unique jobs
//	finished        the jobs that KEEP keeps after their end
//	settings        the replicated table of pauses, purges, schedules and rules
//	replacement     the removals of a command that wait for its additions
//	textbudget      the memory that the shards share for error messages and stack traces
//	similar         patterns of errors that differ only in numbers or ids
//	named           tables in the order of their names
//	planted         mutations: bugs that tests can switch on
//	internal        also data structures, and the harness of the tests (storetest)
//
// This package and those below it are not a library: any release may change them. Programs use package client.
package store
