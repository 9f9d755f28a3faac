// Package backend connects package httpapi to a running broker. Each request runs its commands in a session, so HTTP clients get the
// same checks and guarantees as RESP clients.
//
//	broker.go       Backend: logins, settings and statistics
//	call.go         the commands of a request, and what happens to its jobs if the response is lost
//	conns.go        Conns: the limit on connections, which leaves room for health checks
//	health.go       the health of this node, and that of its peers for the dashboard
//	listed.go       which queues are shown if there are too many
//	broadcasts.go   the file of queues with the RestMQ policy "broadcast"
package backend
