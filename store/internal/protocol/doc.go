// Package protocol is the highest layer of the store. It makes each change to a job that other nodes may have to hear of, and
// handles their messages. A node without peers runs the same code. store/PROTOCOL.md has the rules, and names the files that apply each.
//
// A [Shard] has the lower layers in its fields Queues and Table.
//
// A change begins in one of five ways:
//
//	a command   commands.go, list_commands.go, sorted_sets.go; owner_commands.go runs those that name a job
//	a timer     timers.go: Tick ends delays, leases and TTLs, and repeats messages
//	a message   receive.go: Receive calls the on... method for its kind, which states its invariant
//	the upkeep  the node calls steps of bounded size, such as Repair.Step, Audit and CatchUp
//	a restart   replay.go reads the records, and replay_settle.go decides what each job does next
//
// A method that takes a model.Cursor makes one step of a walk over all jobs. The caller repeats it until the cursor is done.
//
// # Files
//
// The name of a file begins with its subject. In the order of a job's life:
//
//	copies, copy_*       other nodes get their copies
//	delivery*            into the queue, and out to a consumer
//	demand*              consumers at other nodes ask for it
//	owner_*              the holders agree on its owner; package ownership decides, and owner_decisions.go carries that out
//	failures, failure_*  back after a NACK or an expired lease, or dead
//	acks, ack_*          all holders forget it
//	finished*            its result is kept and reported
//
// Beside that:
//
//	key_*                unique keys
//	lists, list_*        the lists of Redis; sorted_sets.go and tube_* have the other types
//	leader*              lists and queues with limits belong at the leader
//	purge*               QPURGE
//	repair*              lost copies are replaced, and outdated ones renewed
//	settings*, pauses    the replicated table
//	export_*, import*    backups
//	leave*               this node stops or leaves
//
// Six parts of the protocol are fields of [Shard] that own their state: only their own methods touch it. The first file of each begins
// with what it guarantees.
//
//	Repair     repair.go
//	Takeover   owner_takeover.go
//	Claims     key_claims.go
//	Gathering  leader_gather.go
//	Passing    leader_passing.go
//	Leaving    leave.go
//
// A new message needs a type in package wire, a handler here, and a case in receive.go. New data in a message needs a tag; see wire/tagged.go.
package protocol
