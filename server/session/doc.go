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
//	commands.go       the table of commands
//	waiting.go        GETJOB
//	turns.go          a GETJOB for both plain queues and those of the leader
//	copies.go         ADDJOB
//	owners.go         ACKJOB, NACK and the other commands that run at the owners of their jobs
//	lists.go          LPUSH, BRPOP, LMOVE and the like
//	transaction.go    MULTI and EXEC
//	atomic.go         makes a list command atomic, or those of an EXEC
//	watch.go          WATCH
//	routes.go         which commands run at the leader
//	requests.go       commands that wait for the leader
//	surveys.go        reads of queues that are no lists
//	forwarding.go     send them to the leader, and pass its replies on
//	guest.go          run them at the leader
//	stream_format.go  the messages between the two
//	pushes.go         what clients get without a command for it: MONITOR, and messages of channels
//	subscriptions.go  SUBSCRIBE and UNSUBSCRIBE
//	rights.go         which user may run which command
//	job_rights.go     which user may use the id of a job
//	memory.go         what the client holds, and refusals for maxmemory-clients
//	errors.go         error replies
//	buffers.go        memory for large replies
package session
