package clustered

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The workers note when they certainly had a job: from its arrival until they began to end it, or until its lease ended. Rates are
// judged by the tokens, which are the broker's times.

const (
	workerCount  = 9
	workerGroups = 4
	workerLease  = 1000 // the RETRY of all jobs, in milliseconds
)

// limitedQueue is a queue of the workers, and what its settings promise. 0 means no limit.
type limitedQueue struct {
	name, settings      string
	active, groupActive int
	rate, groupRate     int // in a second
	ordered             bool
}

var limitedQueues = []limitedQueue{
	{name: "active", settings: "ACTIVE 3", active: 3},
	{name: "shares", settings: "ACTIVE 5 GROUPACTIVE 2", active: 5, groupActive: 2},
	{name: "ordered", settings: "ORDERED", groupActive: 1, ordered: true},
	{name: "rate", settings: "RATE 20 1 GROUPRATE 8 1", rate: 20, groupRate: 8},
}

// numberedJob is the nth job of a group.
type numberedJob struct {
	queue    string
	group, n int
}

// delivery says that a job was with a worker at least from one Unix millisecond until just before another.
type delivery struct {
	numberedJob
	token       int64
	from, until int64
	fate        fate
}

// fate is what a worker does with a job.
type fate string

const (
	acked      fate = "ACKJOB"
	nacked     fate = "NACK FREE"
	backedOff  fate = "NACK"
	killed     fate = "killed"
	killedHeld fate = "killed with HELD"
	abandoned  fate = "lease expires"
)

// fateOf lets some jobs fail at their first delivery. A fate that takes a second is rare.
func fateOf(j numberedJob, held, first bool) fate {
	switch turn := (j.n*workerGroups + j.group) % 41; {
	case !first:
	case turn == 5:
		return backedOff
	case turn == 14:
		return abandoned
	case turn%7 == 0 && held:
		return killedHeld
	case turn == 7 || turn == 28:
		return killed
	case turn%5 == 1:
		return nacked
	}
	return acked
}

// crew is the workers, and their notes.
type crew struct {
	rng *rand.Rand

	mu         sync.Mutex
	deliveries []delivery
	tried      map[numberedJob]bool
	done       map[numberedJob]bool // a worker has begun to acknowledge it
	faults     []string
}

// isConnected reports whether a command got a reply, which may be an error.
func isConnected(_ any, err error) bool { return err == nil || respconn.IsErrorReply(err) }

// work is a worker that starts again whenever it has died or lost its node.
func (c *crew) work(ctx context.Context, t *testing.T, addr string, held bool) {
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for ; ctx.Err() == nil; <-again.C {
		if nc, err := servertest.Connect(ctx, t, addr); err == nil {
			l := respconn.New(nc, servertest.Timeout)
			for ctx.Err() == nil && c.workOnce(l, held) {
			}
			_ = l.Close()
		}
	}
}

// workOnce fetches some jobs and ends them. It reports whether the worker lives on.
func (c *crew) workOnce(l *respconn.Conn, held bool) (alive bool) {
	words := strings.Fields("GETJOB TIMEOUT 100 COUNT 3 WITHTOKEN")
	if held {
		words = append(words, "HELD")
	}
	words = append(words, "FROM")
	for _, i := range c.rng.Perm(len(limitedQueues))[:2] {
		words = append(words, limitedQueues[i].name)
	}
	reply, err := l.Do(words...)
	if err != nil {
		return false
	}
	jobs, _ := reply.([]any)
	var list []delivery
	for _, j := range jobs {
		f := j.([]any)
		list = append(list, c.begin(f[0].(string), f[2].(string), f[4].(int64), held))
	}
	alive = true
	for i, d := range list {
		alive = c.end(l, d, fmt.Sprint(jobs[i].([]any)[1], ":", d.token), held) && alive
	}
	return alive
}

// begin checks the order of a delivery, and decides its fate.
func (c *crew) begin(queue, body string, token int64, held bool) delivery {
	d := delivery{queue: queue, token: token, from: time.Now().UnixMilli(), until: token + workerLease}
	group, n, _ := strings.Cut(body, "/")
	d.group, _ = strconv.Atoi(group) // the test has written both
	d.n, _ = strconv.Atoi(n)
	c.mu.Lock()
	defer c.mu.Unlock()
	if queue == "ordered" && d.n > 0 && !c.done[numberedJob{queue, d.group, d.n - 1}] {
		c.faults = append(c.faults, fmt.Sprintf("%+v has overtaken its predecessor", d))
	}
	d.fate = fateOf(d.numberedJob, held, !c.tried[d.numberedJob])
	c.tried[d.numberedJob] = true
	return d
}

// end gives a job its fate, and reports whether the worker lives on.
func (c *crew) end(l *respconn.Conn, d delivery, id string, held bool) (alive bool) {
	connected := isConnected(l.Do("WORKING", "D-00000000-000000000000000000000000-0000")) // work that takes a round through the cluster
	command := map[fate][]string{acked: {"ACKJOB", id}, nacked: {"NACK", id, "FREE"}, backedOff: {"NACK", id}}[d.fate]
	if command != nil || held { // with HELD, the lease ends with the connection
		d.until = min(d.until, time.Now().UnixMilli())
	}
	c.mu.Lock()
	c.deliveries = append(c.deliveries, d)
	if d.fate == acked {
		c.done[d.numberedJob] = true
	}
	c.mu.Unlock()
	if connected && command != nil {
		connected = isConnected(l.Do(command...))
	}
	return connected && d.fate != killed && d.fate != killedHeld
}

func (c *crew) countDone() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.done)
}

// requireAtMost checks that no more than limit deliveries overlap.
func requireAtMost(t *testing.T, limit int, list []delivery, span func(delivery) (from, until int64), what string) {
	t.Helper()
	if limit == 0 {
		return
	}
	for _, d := range list {
		at, _ := span(d)
		out := slices.DeleteFunc(slices.Clone(list), func(o delivery) bool {
			from, until := span(o)
			return at < from || at >= until
		})
		require.LessOrEqual(t, len(out), limit, "%s: %+v", what, out)
	}
}

// check compares the notes with the settings. The workers must have ended.
func (c *crew) check(t *testing.T) {
	t.Helper()
	require.Empty(t, c.faults)
	lease := func(d delivery) (from, until int64) { return d.from, d.until }
	window := func(d delivery) (from, until int64) { return d.token, d.token + 1000 }
	for _, q := range limitedQueues {
		all := slices.DeleteFunc(slices.Clone(c.deliveries), func(d delivery) bool { return d.queue != q.name })
		requireAtMost(t, q.active, all, lease, "ACTIVE")
		requireAtMost(t, q.rate, all, window, "RATE")
		for group := range workerGroups {
			own := slices.DeleteFunc(slices.Clone(all), func(d delivery) bool { return d.group != group })
			requireAtMost(t, q.groupActive, own, lease, "GROUPACTIVE")
			requireAtMost(t, q.groupRate, own, window, "GROUPRATE")
			if q.ordered {
				for _, d := range own {
					overtook := slices.ContainsFunc(own, func(o delivery) bool { return o.n > d.n && o.token < d.token })
					require.False(t, overtook, "%+v came after a later job: %+v", d, own)
				}
			}
		}
	}
}

// addRound adds some jobs to each group, at all nodes in turn, and returns how many.
func addRound(s *testCluster, round int) (added int) {
	const each = 4
	for n := round * each; n < (round+1)*each; n++ {
		for _, q := range limitedQueues {
			for group := range workerGroups {
				s.c[(n+group)%len(s.c)].Job(q.name, fmt.Sprint(group, "/", n), "GROUP", strconv.Itoa(group), "REPLICATE", "2")
				added++
			}
		}
	}
	return added
}
