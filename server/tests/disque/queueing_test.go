//go:build integration

package disque

import (
	"fmt"
	"strconv"
	"testing"
	"time"
)

// TestUnit03Queueing checks that one node queues a job. The job is queued again if nobody acknowledges it in time. If
// its node dies, another one queues it.
func TestUnit03Queueing(t *testing.T) {
	u := startUnit(t)
	u.test("replicas are active", func(u *unit) {
		j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3")
		u.must(j, u.copies(j, "active") >= 2, "two active copies")
	})
	u.test("first in, first out", fifo)
	u.test("MAXLEN", func(u *unit) {
		queue := u.queue()
		u.add(0, queue, "myjob", 5000, "MAXLEN", "1")
		u.fails(0, "MAXLEN", "ADDJOB", queue, "myjob", "5000", "MAXLEN", "1")
	})
	u.testParallel(map[string]func(*unit){
		"not consumed":           notConsumed,
		"not acknowledged":       notAcknowledged,
		"at most once":           atMostOnce,
		"queued by one of three": queuedByOne,
	})
	u.test("the queueing node dies", func(u *unit) {
		j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3", "RETRY", "1")
		u.must(j, len(u.nodesWith(j, "queued")) == 1, "the job to be queued at one node")
		u.kill(0)
		u.eventually(j, "another node queues the job", func() bool { return u.copies(j, "queued") > 0 })
		u.recover(0)
	})
	u.test("two of three die", func(u *unit) {
		for round := range 10 {
			twoDie(u, round)
		}
	})
}

// fifo fetches 100 jobs from one node, in the order in which they were added.
func fifo(u *unit) {
	queue := u.queue()
	for i := range 100 {
		u.add(0, queue, strconv.Itoa(i), 5000, "REPLICATE", "1", "RETRY", "0")
	}
	for i := range 100 {
		got := u.get(0, queue)
		u.must(job{}, len(got) == 3 && got[2] == strconv.Itoa(i), "job %d, not %q", i, got)
	}
}

// notConsumed checks that a job stays in its queue if nobody fetches it.
func notConsumed(u *unit) {
	j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3", "RETRY", "1")
	u.always(2500*time.Millisecond, j, "the job is queued at one node", func() bool { return len(u.nodesWith(j, "queued")) == 1 })
}

// notAcknowledged checks that a job comes back if its consumer does not acknowledge it.
func notAcknowledged(u *unit) {
	j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3", "RETRY", "1")
	u.receive(0, j)
	u.eventually(j, "the job is queued again", func() bool { return u.copies(j, "queued") > 0 })
}

// atMostOnce checks that a job with RETRY 0 does not come back.
func atMostOnce(u *unit) {
	j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "1", "RETRY", "0")
	u.receive(0, j)
	u.always(2*time.Second, j, "the job is not queued", func() bool { return len(u.nodesWith(j, "queued")) == 0 })
}

// queuedByOne checks that only one of three nodes queues a job again.
func queuedByOne(u *unit) {
	const retry = 5 * time.Second
	start := time.Now()
	j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3", "RETRY", "5")
	u.receive(0, j)
	u.must(j, len(u.nodesWith(j, "queued")) == 0, "the job not to be queued")
	u.must(j, u.copies(j, "active") >= 3, "three active copies")
	u.always(retry*4/5-time.Since(start), j, "the job is not queued", func() bool { return len(u.nodesWith(j, "queued")) == 0 })
	u.eventually(j, "the job is queued at one node after RETRY", func() bool {
		return time.Since(start) > retry+time.Second && len(u.nodesWith(j, "queued")) == 1
	})
}

// twoDie kills two random nodes when a job has three copies.
func twoDie(u *unit, round int) {
	j := u.addHere(u.rand.IntN(size), u.queue(), fmt.Sprintf("xxxyyy%d", round), 5000, "REPLICATE", "3", "RETRY", "1")
	dead := u.rand.Perm(size)[:2]
	u.kill(dead...)
	u.eventually(j, fmt.Sprintf("round %d: the job is queued after nodes %d died", round, dead), func() bool { return u.copies(j, "queued") > 0 })
	queuing := u.nodesWith(j, "queued")
	u.must(j, len(queuing) > 0, "round %d: the job to stay queued", round)
	u.receive(queuing[0], j)
	u.recover(dead...)
}
