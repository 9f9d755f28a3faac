// Package intake passes the messages of peers to the shards. It decides whether the node has memory and space in the AOF for what they
// bring. Package store handles or refuses them.
//
//	intake.go     the space that each message needs; read it first
//	handover.go   a full node still takes jobs for its consumers
//
// The lock of the reserve in handover.go is taken before that of a shard.
package intake
