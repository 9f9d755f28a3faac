// Package beanstalk translates the protocol of beanstalkd 1.12. It owns the tubes that each connection uses and watches, and the counts
// of commands. It uses no socket: package conn passes it bytes.
//
// A tube is a queue, and its jobs are tracked jobs. A request that concerns jobs becomes a command of the client's session, which
// runs it at the leader. The job itself says which connection has reserved it, so a new leader knows that too.
//
// Read in this order:
//
//	parser.go        bytes become requests
//	conn.go          requests become commands
//	commands.go      the table of these commands; jobs.go and stats.go run them at the leader
//	replies.go       their replies become bytes
//	resume.go        a worker goes on over another connection
//	reservations.go  DEADLINE_SOON
//	service.go       what a node counts; totals.go adds that up for the cluster
package beanstalk
