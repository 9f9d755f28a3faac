//go:build !invariants

package shards

// verify does nothing in normal builds. With the build tag invariants, it panics if a change has damaged the shard.
func (*Shard) verify() {}
