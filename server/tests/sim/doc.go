// Package sim simulates whole clusters under faults, and tests that they keep their promises to clients. The seed
// decides everything that happens, so each failure can be repeated:
//
//	go test ./server/tests/sim                                                 # a few seeds
//	go test ./server/tests/sim -run '^TestSeed$' -v -sim.seed 42               # one seed
//	go test ./server/tests/sim -run '^TestSeed$' -v -sim.seed 42 -sim.job 3    # the history of its third job
//
// All nodes run in one goroutine. These parts are real: server/node with its timers and its recovery, the store, the
// messages between nodes, the log, and the sessions of clients. These are simulated: the clocks, the network, the disks
// (aof/memfs), the news of dead nodes that gossip would bring, the clients, and the kernel that kills and freezes processes.
//
// From the seed comes a plan: a list of steps, which are commands of clients and faults. The seed also decides how
// frequent each kind of fault is, so some seeds have many kills and no partitions, and others the opposite. This is
// called swarm testing (Groce and others, ISSTA 2012). After each event the nodes check their invariants. At the end
// all faults stop, and the simulator checks what clients were promised.
//
// Each check has a name, with which its failure begins. The comment of the function or constant that has the name says what must hold:
//
//	git grep -W '"NAME"' -- server/tests/sim ':!*_test.go'
//
// These failures have no entry in the counts of checks:
//
//	"panic"      the product or the simulator has panicked
//	"invariant"  Shards.Verify has found an inconsistent store after an event
//	"recovery"   a node cannot load its log after a crash
//	"drain"      jobs or acknowledgements remain although consumers have had time to finish them all
//	"endless"    events cause each other without the time advancing
//	"start", "close", "log"  a node cannot start, stop, or switch its log off
//	"links"      the nodes do not connect to each other after a restart
//	"scale"      a step of a measurement in scale.go has failed
//
// A check may be skipped only with an exemption (type excuse). Most exemptions are faults: one counts if it touched a holder of
// the job, a link between two holders or a message about the job, and only until it is repaired. Each run prints how many checks it
// made, and how many each exemption skipped.
//
// The report of a failure has only the steps that cause it. They are found by delta debugging (Zeller and Hildebrandt,
// TSE 2002).
//
// Read the files in this order:
//
//	sim.go        Run, the main loop of a simulation
//	plan.go       the steps, and how a seed draws them
//	clients.go    runs the steps that are commands
//	job.go        what must be true of a job, and the check of each delivery
//	bodies.go     NACK BODY and TTL, and the check that a delivery has the latest body
//	checks.go     counts the checks and their exemptions
//	excuses.go    which faults have touched a job, and when they were repaired
//	holders.go    which nodes have a job, and which have lost it
//	producers.go  ADDJOB and pushes
//	consumers.go  GETJOB and pops, and what consumers do with their jobs
//	requests.go   sends the commands that name jobs to any node, and checks their replies
//	observer.go   notes where and when commands take effect
//	commands.go   PAUSE and reads
//	leases.go     the check that no job is delivered while a consumer has it
//	ties.go       the check that each lease has a consumer
//	tokens.go     the checks of tokens
//	unique.go     jobs with a key
//	replace.go    jobs that replace others by their keys
//	moves.go      LMOVE
//	sessions.go   runs real sessions for the clients
//	coroutines.go lets them wait for other nodes
//	list_clients.go  programs that use lists during the faults
//	limits.go     the checks of RATE, ACTIVE and ORDERED
//	limit_clients.go the producers and workers of such queues
//	limit_probes.go  the same while the leader changes, and turns of groups
//	leaders.go    the checks that the nodes agree on a leader
//	dead.go       jobs that fail: NACK, BURY, KICK
//	expiry.go     what the end of its TTL does to a job
//	purges.go     QPURGE
//	purge_states.go QPURGE STATE
//	backlogs.go   reads of queues that are no lists
//	outcomes.go   WAITJOB
//	schedules.go  a schedule and its runs
//	channels.go   PUBLISH
//	proc.go       a process with its clock, its disk and its node
//	network.go    partitions, gossip, and the links of a node
//	link.go       one link: connecting, and messages that are late or lost
//	batches.go    gives the messages that have arrived to a node
//	bandwidth.go  links on which messages queue up
//	traffic.go    the checks that bound the bytes sent and the memory
//	faults.go     causes faults and ends them
//	crashes.go    kills, stops and freezes processes
//	partial.go    resets, proxies, broken links and stalls
//	living.go     the checks that a living node keeps its jobs
//	majority.go   chooses cluster-require-majority, and has the checks of the majority rule
//	voters.go     the check that no node drops out of that rule
//	majority_probe.go a partition under that rule, while nodes join and leave
//	end.go        the checks after the last fault
//	probes.go     checks that need an empty cluster
//	takeover.go   the checks of what becomes of a failed node's jobs
//	list_model.go the lists of one Redis
//	list_probes.go   compares the replies of the cluster with it
//	list_failover.go the same when nodes or the network fail
//	list_steps.go    a command that goes in steps races with readers or a crash
//	list_losses.go   an EXEC races with a crash, or an expiry time changes during a partition
//	repair.go     the check that lost copies are replaced
//	removed.go    lets a node return that was forgotten for good
//	zones.go      the checks that copies are in different zones, and the loss of a zone
//	promises.go   the check that a confirmed copy survives a crash
//	single_copy.go the check that a job with a single copy survives a power loss
//	waits.go      the check that no consumer waits while another node has a job
//	starvation.go the check that busy consumers get the older and more urgent jobs of another node
//	calm.go       the checks that a job moves once in a large cluster, and that no worker is idle beside it
//	revived.go    the check that acknowledged jobs stay away
//	statistics.go the check that all nodes agree on the statistics
//	model.go      compares a cluster without faults with a single node
//	model_commands.go draws its commands from the catalog
//	model_replies.go  removes from replies what may differ
//	unrestricted.go   any commands from all clients at once, while a node fails
//	model_losses.go   the check that those commands lose no job
//	production.go     a stricter comparison, of commands that name no scope
//	production_probes.go the job defaults, and the replies while a node is unreachable
//	production_down.go   that comparison while one node is down
//	answers.go       compares exports and counts with the confirmed jobs
//	answers_faults.go the faults and changes meanwhile
//	settings.go      queue defaults, quotas, limited users and databases during the faults
//	tenants.go       exact counts by state, quotas and results while a node is gone, and afterwards
//	operator.go      replaces, adds, drains and forgets nodes, and trusts only CLUSTER CANSTOP
//	operator_faults.go  the faults during those changes, and the check that a living majority works
//	operator_clients.go the checks that those changes lose nothing, and leave no command unanswered
//	outdated.go      the check that CLUSTER CANSTOP counts no copy that has missed a body or a result
//	membership.go    how the news of those changes spreads
//	resize.go        grows and shrinks a cluster across three nodes, and checks its voters
//	resize_clients.go   the checks that no job is refused meanwhile, or confirmed with a single copy
//	resize_cuts.go   the partitions meanwhile, and the check that a minority cannot secede
//	full.go          fills a cluster with each kind of queue, and checks that workers drain it
//	full_workers.go  those queues and workers
//	set_clients.go   programs that use a sorted set during the faults
//	set_model.go     the sorted set of the list probes
//	set_probes.go    new scores during a crash or a partition
//	tube_conn.go     a connection that speaks the protocol of beanstalkd
//	tube_clients.go  draws its requests, and sends them during the faults
//	tube_model.go    compares their replies with those of a single node, also after the loss of the leader
//	history.go    writes the history of one job
//	shrink.go     the report of a failure
//	events.go     the queue of future events
//	many.go       simulates many seeds at a time
//	scale.go      measures what jobs cost in large clusters
package sim
