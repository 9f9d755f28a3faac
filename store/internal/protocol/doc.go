// Package protocol is the highest layer of the store. It makes each change to a job that other nodes may have to hear of, and
// handles their messages. A node without peers runs the same code. store/PROTOCOL.md has the rules, and names the files that apply each.
//
// A change begins in one of five ways:
//
//	a command   commands.go, list_commands.go, sorted_sets.go; owner.go runs those that name a job
//	a timer     timers.go: Tick ends delays, leases and TTLs, and repeats messages
//	a message   receive.go: Receive calls the on... method for its kind, which states its invariant
//	the upkeep  the node calls steps of bounded size, such as Repair, Audit and CatchUp
//	a restart   replay.go reads the records, and settle.go decides what each job does next
//
// A step that takes pos and n visits up to n jobs from position pos on, which is 0 at first. It returns the position to continue
// from, or -1 at the end.
//
// To follow a job, read:
//
//	copies.go, holding.go      other nodes get their copies
//	recall.go, reconfirm.go    its producer gets an error, and repeats the command
//	delivery.go                into the queue, and out to a consumer
//	failures.go                back after a NACK or an expired lease, or dead
//	policy.go                  the node's defaults for a failure and for the end of the TTL
//	acks.go, pops.go           all holders forget it
//	questions.go, location.go  the holders agree on its owner
//	takeover.go, repair.go     another holder replaces a dead owner, and lost copies are replaced
//	demand.go, handover.go     it moves to a node with consumers
//	pull.go                    or to one whose consumer does not wait
//	leader.go, gather.go       it moves to the leader, if its queue is a list or has limits
//
// A new message needs a type in package wire, a handler here, and a case in receive.go.
package protocol
