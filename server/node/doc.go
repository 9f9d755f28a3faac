// Package node is a broker without client connections. It connects the jobs of this node (package store) with the log
// (package aof) and with the other nodes (package replication). Package server calls it for each command of a client.
// Packages schedule and stats run inside the node, each behind an interface that it declares.
//
// A job changes in only one way: Node.apply. Clients, timers, schedules and peers all use it.
//
// Read the files in this order:
//
//	apply.go            how a job changes: reserve, lock, change, log, send, wake
//	hold.go             how several changes become one
//	replacement.go      other nodes hear of removals only after the additions that replace them
//	journal.go          positions in the log, and the space that a change reserves there
//	node.go             what a node consists of, its start and its end
//	options.go          its options, with defaults and limits
//	types.go            names for types of other packages
//	add.go              add a job
//	jobs.go             change a job: acknowledge, give back, bury ...
//	orders.go           run a client's command for the jobs that this node owns
//	errand.go           take it to the owners of the others
//	queues.go           change a queue: fetch jobs, pause ...
//	lists.go            use a queue as a list of Redis
//	list_edit.go        change the middle of a list
//	list_keys.go        when a list expires, and whether it has changed
//	waited_queues.go    queues that exist only because consumers wait for them
//	purge.go            delete the jobs of a queue
//	wait.go             wait for a job
//	timers.go           run what is due
//	upkeep.go           the work that has no exact time
//	clock.go            the node's time, which nobody can set
//	clock_*.go          read the clocks of the operating system
//	deadline.go         wait for other nodes, in a way that a simulator can drive
//	log.go              switch the log on and off
//	log_load.go         load the log at the start
//	log_compactor.go    when old parts of the log are rewritten and deleted
//	log_rewrite.go      how they are rewritten
//	log_time.go         the time in the log
//	log_info.go         statistics of the log
//	peers.go            the other nodes
//	peers_view.go       which of them can be reached
//	peers_messages.go   send and receive messages
//	peers_catchup.go    send the replicated state over a new link, in small steps
//	peers_repair.go     replace the copies of lost peers
//	peers_drain.go      hand jobs over when the node leaves the cluster
//	peers_retire.go     hand jobs over before the process ends
//	leader.go           the election of the leader, which serves all lists
//	leader_commands.go  run a command at the leader
//	leader_returns.go   jobs that return while the leader changes
//	leader_rounds.go    the leader asks its followers
//	leader_gather.go    it gathers the elements of all lists
//	leader_answers.go   a follower answers
//	survey.go           read a queue that is spread over the nodes
//	survey_reads.go     merge their jobs
//	survey_polls.go     ask them, and answer
//	health.go           what the owner needs to find out and to act if the node cannot work
//	publish.go          pass published messages on to the other nodes
//	publish_counts.go   how many subscribers they have
//	publish_confirm.go  check dead-letter notices of nodes that let clients forge them
//	lookup.go           ask the other nodes which queue has a job
//	lookup_by_hash.go   the same for nodes that do not know LOOKUP
//	schedules.go        what package schedule needs from the node
//	stats.go            what package stats needs from the node
//	read.go             look at jobs and queues
//	scan.go             visit all jobs or queues in small steps
//	memory.go           memory levels and eviction
//	verify.go           check the data of the node
//	invariants_*.go     check it after each change, with the build tag invariants
//
// # Locks
//
// Each shard has a mutex. Only a move to another queue holds two, always in the same order. Under it, there must be no
// I/O, no wait and no log line. The log and the links take locks of their own under it, but only for a short time.
//
// Each shard also has a gate, which a Hold keeps across several changes. Gates are taken in the order of the shards, before
// their mutexes, and without a reservation in the log. Node.logMu and peers.resetMu are taken before a gate, so the owner of
// a Hold must not take them.
//
// These locks are taken before a shard's mutex: Node.logMu, peers.resetMu, and those of packages schedule and stats. These are never
// held together with it: peers.mu and compactor.mu.
package node
