// Package linear checks that lists, sorted sets and MULTI are linearizable: whatever several clients see, one Redis could
// have answered by executing their commands one at a time. Each command, pipeline or transaction goes to a random node,
// also while the leader is restarted.
//
//	go test ./server/tests/linear -linear.runs 1000
//
// With -linear.addr it checks a server that is already running, such as a redis-server or another version of Disqo.
package linear
