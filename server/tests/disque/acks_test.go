//go:build integration

package disque

import (
	"slices"
	"testing"
	"time"
)

// TestUnit05Acknowledgements checks that an acknowledged job disappears from all nodes. It does not matter which node
// gets the ACKJOB. A node with a copy must confirm first, even if it is down for a while.
func TestUnit05Acknowledgements(t *testing.T) {
	u := startUnit(t)
	u.test("a single copy", func(u *unit) {
		j := u.addHere(0, u.queue(), "myjob", 0, "REPLICATE", "1")
		u.do(0, "ACKJOB", j.id)
		u.must(j, u.show(0, j.id) == nil, "the job to be gone at once")
	})
	u.test("five copies", func(u *unit) { ackFiveCopies(u, "ACKJOB") })
	u.test("five copies, fast", func(u *unit) { ackFiveCopies(u, "FASTACK") })
	u.test("at a node without a copy", func(u *unit) { ackWithoutCopy(u, "ACKJOB") })
	u.test("at a node without a copy, fast", func(u *unit) { ackWithoutCopy(u, "FASTACK") })
	u.test("while the first node is dead", ackWhileFirstNodeDead)
	u.test("at a node without a copy, while one with a copy is dead", func(u *unit) {
		ackWhileHoldersDead(u, func(owners []int) []int { return owners[:1] })
	})
	u.test("at a node without a copy, while all with a copy are dead", func(u *unit) {
		ackWhileHoldersDead(u, func(owners []int) []int { return owners })
	})
}

// ackFiveCopies acknowledges a job with five copies at the node where it was added.
func ackFiveCopies(u *unit, command string) {
	j := u.addHere(0, u.queue(), "myjob", 0, "REPLICATE", "5")
	u.must(j, u.copies(j, "active", "queued") >= 5, "five copies")
	u.do(0, command, j.id)
	u.waitGone(j)
}

// ackWithoutCopy acknowledges a job at a node that does not know it.
func ackWithoutCopy(u *unit, command string) {
	j, other := u.addNotEverywhere("REPLICATE", "5")
	u.do(other, command, j.id)
	u.waitGone(j)
}

// ackWhileFirstNodeDead acknowledges a job while the node where it was added is dead. The other nodes keep the
// acknowledgement until that node is back.
func ackWhileFirstNodeDead(u *unit) {
	j := u.addHere(0, u.queue(), "myjob", 0, "REPLICATE", "5")
	holders := u.nodesWith(j, "active", "queued")
	holder := holders[slices.IndexFunc(holders, func(i int) bool { return i != 0 })]
	u.kill(0)
	u.do(holder, "ACKJOB", j.id)
	u.eventually(j, "four nodes have the acknowledgement", func() bool { return u.copies(j, "acked") >= 4 })
	u.always(2*time.Second, j, "four nodes keep the acknowledgement", func() bool { return u.copies(j, "acked") >= 4 })
	u.start(0)
	u.waitGone(j)
	u.waitConnected()
}

// ackWhileHoldersDead acknowledges a job at a node that does not know it, while some nodes with a copy are dead. They
// come back without the job, because it was only in memory.
func ackWhileHoldersDead(u *unit, choose func(holders []int) []int) {
	j, other := u.addNotEverywhere("REPLICATE", "5")
	dead := choose(u.nodesWith(j, "active", "queued"))
	u.kill(dead...)
	u.do(other, "ACKJOB", j.id)
	u.start(dead...)
	u.waitGone(j)
	u.waitConnected()
}
