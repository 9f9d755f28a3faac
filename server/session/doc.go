// Package session is the conversation with one client. It admits commands, decides where and when they run, and keeps their
// replies in order. It does not use sockets, and the handlers of most commands are in package command.
//
// # Parts
//
// A [Session] consists of parts that own their state. Each is a package below this one:
//
//	access      Session.Access      the user, its permissions, and the database
//	output      Session.Out         unsent replies, the slots of those that wait, and the jobs in them
//	consumer    Session.Consumer    the client's queues, latest deliveries and held jobs
//	subscriber  Session.Subscriber  MONITOR, messages of channels, and CLIENT TRACKING
//	table       Session.Commands    the names and statistics of commands, shared by all sessions
//
// Four more parts are types of this package. Only their own methods touch their fields, and their files begin with what they guarantee:
//
//	execution.go  Session.Exec      runs an EXEC
//	atomic.go     Session.atomic    holds the lists of a command that needs several changes
//	requests.go   Session.Requests  commands that need the leader or data of other nodes
//	owners.go     Session.Owners    commands that run at the owners of their jobs
//
// Package route decides at which node a command runs.
//
// # Waiting
//
// A command that waits for a job, for copies or for the leader does not block the goroutine. It leaves an [output.Pending], and the
// connection calls [Session.Settle] when it is woken or at [Session.Deadline]. [Session.Halt] says whether further commands may run
// meanwhile. pending.go says how to add a kind of wait.
//
// [Session.WaitLogged] blocks until the AOF is safe. These block until other nodes answer or a timeout passes:
//
//   - a [FanOut], as for commands with the CLUSTER option
//   - looking up the queue of a job for a user who is limited to some queues
//   - a command for the owners of jobs, if it is in an EXEC or CLIENT REPLY suppresses its reply
//   - an EXEC, for the transaction lock, and for the copies of its additions if it must delete jobs after them
//   - SUBSCRIBE and UNSUBSCRIBE, so that other nodes count the subscriber correctly
//
// # Files
//
// Read session.go, execute.go and pending.go first. Every command also passes through some of these:
//
//	commands.go       what the session knows about a command; unknown.go refuses other names
//	scope.go          whether a command covers this node or the cluster
//	job_rights.go     permissions for jobs that other nodes hold
//	memory.go         what the client holds, and refusals for maxmemory-clients
//	translation.go    clients of other protocols
//	audit.go          logs commands that delete in bulk, pause or reconfigure
//
// Commands that wait:
//
//	getjob.go         GETJOB; worker.go ties its jobs to the connection
//	lists.go          LPUSH, BRPOP, LMOVE and the like
//	waiting.go        the wait of GETJOB and blocking pops
//	skipping.go       lets them skip queues that are busy or ungathered
//	waitjob.go        WAITJOB
//	ranges.go         the wait of a large range for memory
//	copies.go         the wait of ADDJOB and pushes for their copies
//	owners.go         ACKJOB, NACK and the other commands that run at the owners of their jobs
//	pipeline.go       which commands run while earlier ones wait; fence.go withholds their removals
//	fanout.go         commands that ask all nodes
//	flush.go          waits for the messages between them
//	pull.go           gets their jobs for GETJOB NOHANG
//	subscriptions.go  SUBSCRIBE, UNSUBSCRIBE and MONITOR
//
// Transactions:
//
//	transaction.go    MULTI queues commands; queued.go stores them
//	watch.go          WATCH
//	execution.go      EXEC runs them; read this first
//	list_span.go      the part of an EXEC that runs in the transaction lock
//	replacement.go    withholds its removals until its additions are safe
//	atomic.go         the transaction lock
//	stalls.go         refuses list commands after the leader has stood still
//	positions.go      keeps a long EXEC from pausing between a read and a removal by position
//	additions.go      admits the additions of an EXEC together, after a dry run by package forecast
//	deletions.go      runs DELJOB and QPURGE for the cluster after the additions of their EXEC
//
// Requests, which are commands that need the leader or data of other nodes:
//
//	routes.go         asks package route where a command or transaction runs
//	requests.go       the line of requests; attempt.go has the context in which one runs
//	ungathered.go     requests that wait because a new leader still gathers their queues
//	starting.go       requests that wait for the settings of queues after a start
//	queries.go        reads of queues that are no lists; key_listing.go finds the lists of other nodes
//	gathering.go      the leader collects the jobs that a request needs
//	forwarding.go     sends requests to the leader
//	replies.go        passes its replies on
//	relay.go          passes a large range on in pieces
//	turns.go          splits a GETJOB for both plain queues and those of the leader
//	deferred.go       runs local commands between requests
//	timeouts.go       answers requests in time if the leader does not
//	repeats.go        repeats requests if the leader fails
//	forwarded.go      runs requests at the leader
//	presence.go       keeps jobs from consumers at unreachable nodes
package session
