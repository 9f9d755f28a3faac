//go:build integration

package disque

import (
	"fmt"
	"testing"
)

// TestUnit07Persistence checks that a job survives if all nodes are killed directly after ADDJOB, when they have a log.
func TestUnit07Persistence(t *testing.T) {
	u := startUnit(t)
	defer u.switchLogs("no")
	u.switchLogs("yes")
	for i := range u.nodes {
		u.eventually(job{}, fmt.Sprintf("the log of node %d is on", i), func() bool {
			return u.client(i).Info("persistence", "aof_state") == "on"
		})
	}
	all := make([]int, size)
	for i := range all {
		all[i] = i
	}
	for round := range 5 {
		j := u.addHere(u.rand.IntN(size), u.queue(), fmt.Sprintf("xxxyyy%d", round), 5000, "REPLICATE", "3", "RETRY", "1")
		u.kill(all...)
		u.start(all...)
		u.eventually(j, fmt.Sprintf("restart %d: the job is queued", round), func() bool { return u.copies(j, "queued") > 0 })
		queuing := u.nodesWith(j, "queued")
		u.must(j, len(queuing) > 0, "restart %d: the job to stay queued", round)
		u.receive(queuing[0], j)
	}
}

// switchLogs switches the logs of all nodes on or off, also for their next start.
func (u *unit) switchLogs(on string) {
	u.t.Helper()
	u.start()
	for i := range u.nodes {
		u.ok(i, "CONFIG", "SET", "appendonly", on)
		u.ok(i, "CONFIG", "REWRITE")
	}
}
