//go:build linux && torture

package torture

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
)

var linearRuns = flag.Int("linear.runs", 0, "TestLinearizable: number of runs; 0: as many as possible in 5 seconds, or 2 with -short")

const (
	linearClients = 8
	linearCalls   = 1000 // of each client
	// linearLength is roughly the longest length of a queue. With long queues the checker takes too long to find the
	// order in which the jobs were added.
	linearLength = 20
	linearLimit  = 20 * time.Second
)

// recorder is a client that sends random commands, and records them with their times and replies.
type recorder struct {
	*conn
	id      int
	rng     *rand.Rand
	begun   time.Time
	queues  []*sharedQueue
	history [][]porcupine.Operation // for each queue
	ownJobs [][]ownJob              // the jobs that it added to each queue

	adds, polls, pauses int // frequency of these commands, per cent
}

// sharedQueue is what all clients know about a queue.
type sharedQueue struct {
	name   string
	number atomic.Int32 // of the last job that was added
	length atomic.Int32 // approximate
}

type ownJob struct {
	job int
	id  string
}

// randomCommand runs a random command on a queue.
func (c *recorder) randomCommand(q int) error {
	x := c.rng.IntN(100)
	under := func(share int) bool { x -= share; return x < 0 }
	own := func() (i int) { return c.rng.IntN(len(c.ownJobs[q])) }
	lane := c.queues[q]
	switch some := len(c.ownJobs[q]) > 0; {
	case lane.length.Load() < linearLength && under(c.adds):
		return c.add(q)
	case under(c.pauses):
		return c.pause(q, c.rng.IntN(8))
	case under(4):
		return c.numberCommand(q, event{what: length}, "QLEN "+lane.name)
	case some && under(3):
		i := own()
		j := c.ownJobs[q][i]
		c.ownJobs[q] = slices.Delete(c.ownJobs[q], i, i+1)
		return c.numberCommand(q, event{what: deleted, job: j.job}, "DELJOB "+j.id)
	case some && under(4):
		j := c.ownJobs[q][own()]
		return c.numberCommand(q, event{what: dequeued, job: j.job}, "DEQUEUE "+j.id)
	case some && under(4):
		j := c.ownJobs[q][own()]
		return c.numberCommand(q, event{what: enqueued, job: j.job}, "ENQUEUE "+j.id)
	case c.rng.IntN(100) < c.polls:
		return c.get(q, nothing, "NOHANG")
	}
	return c.get(q, waited, fmt.Sprint("TIMEOUT ", 1+c.rng.IntN(3)))
}

// call sends a command, and records the event that read makes from its reply.
func (c *recorder) call(q int, command string, hear func() (event, error)) error {
	called := time.Since(c.begun)
	if _, err := c.Write([]byte(command + "\r\n")); err != nil {
		return err
	}
	a, err := hear()
	returned := time.Since(c.begun)
	if err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	c.history[q] = append(c.history[q], porcupine.Operation{ClientId: c.id, Input: a, Call: int64(called), Return: int64(returned)})
	return nil
}

func (c *recorder) add(q int) error {
	job := int(c.queues[q].number.Add(1))
	return c.call(q, fmt.Sprintf("ADDJOB %s %d 0 RETRY 0 REPLICATE 1", c.queues[q].name, job), func() (event, error) {
		reply, err := c.readLine()
		switch {
		case err != nil:
		case isID(reply):
			c.ownJobs[q] = append(c.ownJobs[q], ownJob{job, reply[1:]})
			c.queues[q].length.Add(1)
		case strings.HasPrefix(reply, "-PAUSED "):
			return event{what: rejected, job: job}, nil
		default:
			err = fmt.Errorf("not an id: %q", reply)
		}
		return event{what: added, job: job}, err
	})
}

func (c *recorder) get(q int, none outcome, option string) error {
	return c.call(q, fmt.Sprintf("GETJOB %s FROM %s", option, c.queues[q].name), func() (event, error) {
		_, bodies, err := c.readJobs()
		if err != nil || len(bodies) == 0 {
			return event{what: none}, err
		}
		c.queues[q].length.Add(-1)
		job, err := strconv.Atoi(bodies[0])
		return event{what: got, job: job}, err
	})
}

// numberCommand runs a command whose reply is a number.
func (c *recorder) numberCommand(q int, a event, command string) error {
	return c.call(q, command, func() (_ event, err error) {
		reply, err := c.readLine()
		if err == nil {
			a.n, err = strconv.Atoi(strings.TrimPrefix(reply, ":"))
		}
		if a.what == length {
			c.queues[q].length.Store(int32(a.n))
		}
		return a, err
	})
}

// pause sets one of the four states of a queue, or reads the state.
func (c *recorder) pause(q, to int) error {
	a := event{what: asked}
	option := "state"
	if to < len(pauses) {
		a = event{what: paused, n: to}
		option = pauses[to]
	}
	return c.call(q, fmt.Sprintf("PAUSE %s %s", c.queues[q].name, option), func() (event, error) {
		reply, err := c.readLine()
		n := slices.Index(pauses, strings.TrimPrefix(reply, "+"))
		if err == nil && n < 0 {
			err = fmt.Errorf("not a pause: %q", reply)
		}
		if a.what == paused && n != to {
			err = fmt.Errorf("the reply to PAUSE %s is %q", option, reply)
		}
		a.n = n
		return a, err
	})
}

// drain fetches all remaining jobs.
func (c *recorder) drain(q int) error {
	if err := c.pause(q, 0); err != nil {
		return err
	}
	for {
		if err := c.get(q, nothing, "NOHANG"); err != nil {
			return err
		}
		if last := c.history[q][len(c.history[q])-1]; last.Input.(event).what == nothing {
			return nil
		}
	}
}

// record runs clients on some queues. It returns the history of each queue, in the order of the calls.
func record(t *testing.T, addr string, run int, seed uint64) [][]porcupine.Operation {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, uint64(run)))
	queues := make([]*sharedQueue, 4+rng.IntN(13))
	for q := range queues {
		queues[q] = &sharedQueue{name: fmt.Sprintf("run%d-%d", run, q)}
	}
	base := recorder{begun: time.Now(), queues: queues, adds: 30 + rng.IntN(15), polls: 60 + rng.IntN(40)}
	if run%2 == 1 {
		base.pauses = 1 + rng.IntN(8)
	}
	callers := make([]*recorder, linearClients)
	for i := range callers {
		c := base
		c.conn = dial(t, addr)
		c.id = i
		c.rng = rand.New(rand.NewPCG(rng.Uint64(), 0))
		c.history = make([][]porcupine.Operation, len(queues))
		c.ownJobs = make([][]ownJob, len(queues))
		callers[i] = &c
	}
	require.NoError(t, parallel(len(callers), func(i int) (err error) {
		c := callers[i]
		for n := 0; n < linearCalls && err == nil; n++ {
			err = c.randomCommand(c.rng.IntN(len(queues)))
		}
		return err
	}))
	all := make([][]porcupine.Operation, len(queues))
	for q := range queues {
		require.NoError(t, callers[0].drain(q))
		for _, c := range callers {
			all[q] = append(all[q], c.history[q]...)
		}
		slices.SortStableFunc(all[q], func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	}
	for _, c := range callers {
		require.NoError(t, c.Close())
	}
	return all
}

// Eight clients use the same queues at the same time. There must be an order of their commands in which a queue that is
// first in, first out gives the same replies. In every second run the queues are paused sometimes. In half of the runs
// the broker has a log.
func TestLinearizable(t *testing.T) {
	first := seed.Rand(t).Uint64()
	brokers := []*servertest.Process{start(t, "--appendonly", "no"), start(t, "--appendfsync", "always")}
	var counts [outcomes]int
	var total, overlapping, handed, longest, runs int
	var judging, slowest time.Duration
	begun := time.Now()
	more := func() bool {
		switch {
		case *linearRuns > 0:
			return runs < *linearRuns
		case testing.Short():
			return runs < 2
		}
		return runs < 2 || time.Since(begun) < 5*time.Second
	}
	for ; more(); runs++ {
		p := brokers[(runs+1)/2%2]
		for q, history := range record(t, p.Addr, runs, first) {
			judged := time.Now()
			result, why := checkHistory(history)
			require.Equal(t, porcupine.Ok, result, "run %d, queue %d: %s", runs, q, why)
			took := time.Since(judged)
			judging += took
			slowest = max(slowest, took)

			known := map[int]bool{}
			last := int64(0)
			for _, op := range history {
				a := op.Input.(event)
				counts[a.what]++
				if op.Call <= last {
					overlapping++
				}
				last = max(last, op.Return)
				if a.what == got && !known[a.job] {
					handed++
				}
				known[a.job] = true
			}
			total += len(history)
			longest = max(longest, len(history))
		}
		c := p.Dial(t)
		require.Equal(t, "+OK\r\n", c.Do("DEBUG", "FLUSHALL"))
		require.NoError(t, c.Conn.Close())
	}
	t.Logf("%d runs in %v: %d commands, up to %d on a queue, %d%% of them at the same time as another one", runs, time.Since(begun), total, longest, 100*overlapping/total)
	t.Logf("checked in %v, the slowest history in %v", judging, slowest)
	for k, n := range counts {
		t.Logf("%s: %d", outcomeNames[k], n)
		require.NotZero(t, n, outcomeNames[k])
	}
	t.Logf("jobs that went to a waiting consumer: %d", handed)
	require.NotZero(t, handed)
}
