// Package linear checks that lists, sorted sets and MULTI are linearizable: whatever several clients see, one Redis could
// have answered by executing their commands one at a time. Each command, pipeline or transaction goes to a random node,
// also while the leader is restarted.
//
//	go test -tags integration ./server/tests/linear -run EachSetup -linear.runs 1000
//
// Without the tag it checks one node. With -linear.addr that is a server that is already running,
// such as a redis-server or another version of Disqo.
package linear
