// Package queuequery reads a queue whose jobs are spread over the nodes, without moving them.
//
//	query.go      the steps of a query; read it first
//	polls.go      ask the nodes, and answer (SURVEY)
//	reads.go      merge their jobs
//	versions.go   whether a queue has changed, for WATCH
//
// The open polls have a lock, under which no other is taken.
package queuequery
