//go:build integration

package released

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/disqo/disqo/bench/torture"
)

const (
	onceQueue       = "once"               // the queue of at-most-once jobs
	upgradeRetry    = "10"                 // RETRY of the other jobs in seconds; consumers need much less
	upgradePace     = 5 * time.Millisecond // time between two jobs of a producer
	upgradeReply    = 20 * time.Second     // the most time for connecting, and for a reply
	upgradeCount    = 8                    // COUNT of a GETJOB
	upgradeRounding = 5                    // nodes count whole milliseconds, so a job may come so much too early
	upgradeGetFor   = 100                  // TIMEOUT of a GETJOB in milliseconds
)

// upgradeClient uses one node at a time. If that stops or refuses a command, it goes to the next one.
type upgradeClient struct {
	addrs    []string
	node     int
	conn     redis.Conn // nil if there is no connection
	refusals *refusals
}

// connect returns false if the node cannot be reached. The next call tries the next node.
func (c *upgradeClient) connect() bool {
	if c.conn != nil {
		return true
	}
	conn, err := redis.Dial("tcp", c.addr(), redis.DialConnectTimeout(upgradeReply), redis.DialReadTimeout(upgradeReply))
	if err != nil {
		c.node = (c.node + 1) % len(c.addrs)
		return false
	}
	c.conn = conn
	return true
}

// addr returns the address of the node that gets the next command.
func (c *upgradeClient) addr() string { return c.addrs[c.node] }

// do sends a command over the connection.
func (c *upgradeClient) do(command string, args ...any) (any, error) {
	reply, err := c.conn.Do(command, args...)
	c.refusals.note(c.addr(), command, cmp.Or[any](err, reply))
	if err != nil {
		c.close()
		c.node = (c.node + 1) % len(c.addrs)
	}
	return reply, err
}

func (c *upgradeClient) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// await connects to any node. It returns false if ctx ends first.
func (c *upgradeClient) await(ctx context.Context) bool {
	for ctx.Err() == nil {
		if c.connect() {
			return true
		}
	}
	return false
}

// work is what a client does again and again. The client is connected when it is called.
type work func(context.Context, *upgradeClient)

// load is a group of clients, and what they have seen.
type load struct {
	name                 string
	queues               []string // no node may have a job of these when all are done
	check                *torture.Checker
	history              history
	producers, consumers []work
}

// paced limits how often a producer works.
func paced(step work) work {
	return func(ctx context.Context, c *upgradeClient) {
		next := time.After(upgradePace)
		step(ctx, c)
		<-next
	}
}

// jobLoad adds plain and at-most-once jobs.
func jobLoad() *load {
	l := &load{name: "jobs", queues: []string{"plain"}, check: torture.NewChecker()}
	for _, queue := range []string{"plain", "plain", "plain", onceQueue} {
		l.producers = append(l.producers, paced(func(_ context.Context, c *upgradeClient) { l.produce(c, queue) }))
		l.consumers = append(l.consumers, func(ctx context.Context, c *upgradeClient) { l.consume(ctx, c, "FROM", queue) })
	}
	return l
}

// produce adds a job. Jobs have different numbers of copies, priorities and delays. A body is the number of the job,
// and the time before which it must not come.
func (l *load) produce(c *upgradeClient, queue string) {
	n := l.check.Send(queue == onceQueue)
	options := []any{"RETRY", "0", "REPLICATE", "1"}
	if queue != onceQueue {
		options = []any{"RETRY", upgradeRetry, "PRIORITY", n % 5}
		if copies := 1 + n%3; copies < 3 { // three is the default; a job that insists on it is refused while one of three nodes is down
			options = append(options, "REPLICATE", copies)
		}
	}
	due := time.Now()
	if n%4 == 0 && queue != onceQueue {
		delay := 1 + n%3
		options = append(options, "DELAY", delay)
		due = due.Add(time.Duration(delay) * time.Second)
	}
	if id, err := l.addJob(c, n, queue, fmt.Sprint(n, " ", due.UnixMilli()), options...); err == nil {
		l.check.Added(n, id)
	}
}

func (l *load) addJob(c *upgradeClient, n uint64, queue, body string, options ...any) (id string, err error) {
	node := c.addr()
	id, err = redis.String(c.do("ADDJOB", append([]any{queue, body, upgradeReply.Milliseconds() / 2}, options...)...))
	l.history.note(n, node, "ADDJOB", id, err)
	return id, err
}

// consume fetches jobs with these last arguments of GETJOB, and acknowledges them, with their tokens if they have any.
func (l *load) consume(ctx context.Context, c *upgradeClient, args ...any) {
	from, node := c.conn, c.addr()
	asked := l.check.Asked()
	jobs, _ := redis.Values(c.do("GETJOB", append([]any{"TIMEOUT", upgradeGetFor, "COUNT", upgradeCount}, args...)...)) // none after an error
	for _, job := range jobs {
		fields := job.([]any) // queue, id, body, and perhaps "token" and the token
		id := string(fields[1].([]byte))
		body := string(fields[2].([]byte))
		delivery := id
		if len(fields) > 3 {
			delivery = fmt.Sprint(id, ":", fields[4])
		}
		var n uint64
		var due int64
		_, err := fmt.Sscan(body, &n, &due)
		l.history.note(n, node, "GETJOB", delivery, nil)
		if early := due - time.Now().UnixMilli(); err != nil || early > upgradeRounding {
			l.check.Unexpected(id, fmt.Sprintf("has the body %q and came %d ms too early", body, early))
		} else if l.check.Delivered(asked, n, id) {
			l.acknowledge(ctx, c, from, n, delivery)
		}
	}
}

// acknowledge repeats an ACKJOB until a node answers it. Only the node that delivered the job must know it.
func (l *load) acknowledge(ctx context.Context, c *upgradeClient, from redis.Conn, n uint64, id string) {
	l.check.Acking(n)
	for c.await(ctx) {
		at, node := c.conn, c.addr()
		done, err := redis.Int(c.do("ACKJOB", id))
		l.history.note(n, node, "ACKJOB "+id, done, err)
		if err == nil {
			l.check.Acked(n, done == 1 || at != from)
			return
		}
	}
}
