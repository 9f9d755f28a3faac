// Package session is the conversation with one client. It executes commands and collects the replies. It does not
// depend on sockets, and it does not know what each command does.
//
// A [Session] never blocks. If a command has to wait (GETJOB for a job, or ADDJOB for copies), [Session.Halt] returns
// true, and the connection calls [Session.Settle] when it is woken.
//
// Read session.go and exec.go first. The other files are:
//
//	replies.go        the replies that are not sent yet
//	deliveries.go     jobs in replies that may not arrive
//	worker.go         tells the broker which queues and jobs the client has
//	commands.go       finds and counts commands; unknown.go refuses the others
//	databases.go      SELECT
//	starting.go       commands that wait for the settings of queues after a start
//	inquiry.go        the requests of the CLUSTER forms
//	held.go           GETJOB HELD
//	waitjob.go        WAITJOB
//	translation.go   clients of other protocols
//	tracking.go       CLIENT TRACKING
//	waiting.go        GETJOB
//	turns.go          a GETJOB for both plain queues and those of the leader
//	copies.go         ADDJOB
//	pipeline.go       which commands run while earlier ones wait for copies
//	fence.go          keep their removals from other nodes meanwhile
//	owners.go         ACKJOB, NACK and the other commands that run at the owners of their jobs
//	lists.go          LPUSH, BRPOP, LMOVE and the like
//	transaction.go    MULTI and EXEC
//	atomic.go         makes a list command atomic, or those of an EXEC
//	watch.go          WATCH
//	routes.go         asks package route where a command or transaction runs
//	requests.go       commands that wait for the leader
//	surveys.go        reads of queues that are no lists
//	forwarding.go     send them to the leader, and pass its replies on
//	deferred.go       run local commands between them
//	timeouts.go       answer them in time if the leader does not
//	repeats.go        repeat them if the leader fails
//	guest.go          run them at the leader
//	presence.go       keep jobs from consumers at silent nodes
//	pushes.go         what clients get without a command for it: MONITOR, and messages of channels
//	subscriptions.go  SUBSCRIBE and UNSUBSCRIBE
//	rights.go         which user may run which command
//	job_rights.go     which user may use the id of a job
//	memory.go         what the client holds, and refusals for maxmemory-clients
//	buffers.go        memory for large replies
package session
