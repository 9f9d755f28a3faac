//go:build integration

package shards

// The tests run whole nodes, so they are outside of the package. This file shows them what else they need.

const CursorShift = cursorShift

func (ss *Shards) Unlogged() int { return ss.txLock.unlogged() }
