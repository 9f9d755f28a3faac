//go:build integration

package disque

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// TestUnit02Replication checks that ADDJOB makes as many copies as the client wants, or returns an error.
func TestUnit02Replication(t *testing.T) {
	u := startUnit(t)
	u.test("one copy", func(u *unit) {
		j := u.addHere(0, "myqueue", "myjob", 5000, "REPLICATE", "1")
		u.must(j, len(j.holders) == 1, "one node in nodes-delivered")
		u.must(j, j.shown["state"] == "queued", "the job to be queued")
	})
	for copies := 1; copies <= 2; copies++ {
		u.test(fmt.Sprintf("short of memory, %d copies elsewhere", copies), func(u *unit) { addUntilMemoryFull(u, copies) })
	}
	u.test("three copies", func(u *unit) {
		j := u.addHere(0, "myqueue", "myjob", 5000, "REPLICATE", "3")
		u.must(j, len(j.holders) >= 3, "three nodes in nodes-delivered")
		u.must(j, j.shown["state"] == "queued", "the job to be queued")
		u.must(j, u.copies(j, "queued", "active") >= 3, "three copies at once")
	})
	u.test("three copies, asynchronously", func(u *unit) {
		j := u.addHere(0, "myqueue", "myjob", 5000, "REPLICATE", "3", "ASYNC")
		u.must(j, len(j.holders) >= 3, "three nodes in nodes-delivered")
		u.must(j, j.shown["state"] == "queued", "the job to be queued")
		u.eventually(j, "there are three copies", func() bool { return u.copies(j, "queued", "active") >= 3 })
	})
	u.test("more copies than nodes", func(u *unit) {
		u.fails(0, "NOREPL", "ADDJOB", "myqueue", "myjob", "5000", "REPLICATE", "100")
	})
	u.test("more copies than living nodes", func(u *unit) {
		u.kill(1, 2, 3)
		u.fails(0, "NOREPL", "ADDJOB", "myqueue", "myjob", "2000", "REPLICATE", strconv.Itoa(size-3+1))
		u.recover(1, 2, 3)
	})
	for try := range 3 {
		u.test(fmt.Sprintf("as many copies as living nodes, %d", try), func(u *unit) {
			u.kill(1, 2, 3)
			j := u.addHere(0, "myqueue", "myjob", 5000, "REPLICATE", strconv.Itoa(size-3))
			u.must(j, u.copies(j, "queued", "active") >= size-3, "a copy at each living node")
			u.recover(1, 2, 3)
		})
	}
	u.test("the job expires before there are copies enough", func(u *unit) {
		u.kill(1)
		u.fails(0, "NOREPL", "ADDJOB", "myqueue", "myjob", "15000", "REPLICATE", strconv.Itoa(size), "TTL", "1")
		u.recover(1)
	})
	u.test("a replica that comes back is asked again", replicaReturns)
}

// recover starts nodes and waits until all are connected, so that the next subtest finds a complete cluster.
func (u *unit) recover(which ...int) {
	u.t.Helper()
	u.start(which...)
	u.waitConnected()
}

// addUntilMemoryFull adds jobs until the node no longer keeps copies.
func addUntilMemoryFull(u *unit, copies int) {
	const batch, limit = 32, 100_000 // jobs
	u.ok(0, "CONFIG", "SET", "maxmemory", strconv.Itoa(3<<20))
	one := string(servertest.Command("ADDJOB", "myqueue", "myjob", "5000", "REPLICATE", strconv.Itoa(copies)))
	last := job{}
	for added := 0; ; added += batch {
		u.must(last, added < limit, "node 0 to be short of memory after %d jobs", added)
		u.client(0).Send(strings.Repeat(one, batch))
		for range batch {
			id, ok := servertest.Decode(u.t, u.client(0).Raw()).(string)
			u.must(last, ok, "job %d not to be refused", added)
			last.id = id
		}
		u.refresh(&last)
		if last.shown == nil {
			break
		}
	}
	u.eventually(last, "the job is at other nodes", func() bool { return len(u.nodesWith(last, "queued", "active")) >= copies })
	u.ok(0, "CONFIG", "SET", "maxmemory", "1gb")
	for i := range u.nodes {
		u.ok(i, "DEBUG", "FLUSHALL")
	}
}

// replicaReturns adds a job that needs a copy on each node, while one node is dead.
func replicaReturns(u *unit) {
	queue := u.queue()
	u.kill(1)
	c := u.dial(0)
	c.Send(string(servertest.Command("ADDJOB", queue, "myjob", "25000", "REPLICATE", strconv.Itoa(size))))
	for i := 2; i < size; i++ {
		u.eventually(job{}, fmt.Sprintf("node %d has the copy", i), func() bool { return len(u.scan(i, "JSCAN", "QUEUE", queue)) == 1 })
	}
	u.start(1)
	id, ok := servertest.Decode(u.t, c.Raw()).(string)
	j := job{id: id, at: 0}
	u.must(j, ok, "the job to be added once all nodes are back")
	u.refresh(&j)
	u.must(j, u.copies(j, "queued", "active") == size, "a copy at every node")
}
