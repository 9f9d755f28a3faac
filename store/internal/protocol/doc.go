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
// # The way of a job
//
//	copies.go, copy_holding.go      other nodes get their copies; copy_placement.go chooses these nodes
//	copy_handout.go, enqueue.go     a node that keeps no copy lets another holder queue it
//	copy_recall.go, copy_reconfirm.go    its producer gets an error, and repeats the command
//	delivery.go                into the queue, and out to a consumer
//	failures.go, failure_updates.go    back after a NACK or an expired lease, or dead
//	failure_policy.go                  the node's defaults for a failure and for the end of the TTL
//	acks.go, list_pops.go           all holders forget it; package tombstone recognizes late messages about it
//	owner_questions.go, owner_location.go  the holders agree on its owner, which owner_announce.go tells them
//	demand.go, owner_handover.go     it moves to a node with consumers
//	demand_pull.go                    or to one whose consumer does not wait
//	leader.go                  it belongs at the leader, if its queue is a list or has limits
//
// # Machines
//
// Six parts of the protocol are fields of [Shard] that own their state: only their own methods touch it. The first file of each begins
// with what it guarantees.
//
//	Repair     replaces lost copies                    repair.go, repair_barrier.go, repair_checks.go, repair_surplus.go
//	Takeover   finds an owner for jobs that have none  owner_takeover.go, ownerless.go, owner_adoption.go
//	Claims     asks whether a unique key is free       key_claims.go, key_state.go, copy_reconfirm.go
//	Gathering  collects the elements at a new leader   leader_gather.go
//	Passing    brings later elements to the leader     leader_passing.go, leader_sharing.go
//	Leaving    gives jobs away before this node goes   leave.go, leave_retire.go, leave_stopping.go
//
// A new message needs a type in package wire, a handler here, and a case in receive.go. New data in a message needs a tag; see wire/tagged.go.
package protocol
