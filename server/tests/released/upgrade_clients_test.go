package released

import (
	"context"
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"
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
	addrs []string
	node  int
	conn  redis.Conn // nil if there is no connection
}

// connect returns false if the node cannot be reached. The next call tries the next node.
func (c *upgradeClient) connect() bool {
	if c.conn != nil {
		return true
	}
	conn, err := redis.Dial("tcp", c.addrs[c.node], redis.DialConnectTimeout(upgradeReply), redis.DialReadTimeout(upgradeReply))
	if err != nil {
		c.node = (c.node + 1) % len(c.addrs)
		return false
	}
	c.conn = conn
	return true
}

// do sends a command over the connection.
func (c *upgradeClient) do(command string, args ...any) (any, error) {
	reply, err := c.conn.Do(command, args...)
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

// produce adds jobs with different numbers of copies, priorities and delays. A body is the number of the job, and the
// time before which it must not come.
func (u *upgrade) produce(ctx context.Context, c *upgradeClient, queue string) {
	tick := time.NewTicker(upgradePace)
	defer tick.Stop()
	for ctx.Err() == nil {
		if !c.connect() {
			continue
		}
		n := u.check.Send(queue == onceQueue)
		options := []any{"RETRY", "0", "REPLICATE", "1"}
		if queue != onceQueue {
			options = []any{"RETRY", upgradeRetry, "REPLICATE", 1 + n%3, "PRIORITY", n % 5}
		}
		due := time.Now()
		if n%4 == 0 && queue != onceQueue { // 0.1.0 can lose such a job when it stops: see docs/cluster.md
			delay := 1 + n%5
			options = append(options, "DELAY", delay)
			due = due.Add(time.Duration(delay) * time.Second)
		}
		id, err := redis.String(c.do("ADDJOB", append([]any{queue, fmt.Sprint(n, " ", due.UnixMilli()), upgradeReply.Milliseconds() / 2}, options...)...))
		if err == nil {
			u.check.Added(n, id)
		}
		<-tick.C
	}
}

// consume fetches and acknowledges jobs. If a node stops before it answers an ACKJOB, the next node gets it again.
func (u *upgrade) consume(ctx context.Context, c *upgradeClient, queue string) {
	for ctx.Err() == nil {
		if !c.connect() {
			continue
		}
		from, asked := c.conn, u.check.Asked()
		jobs, _ := redis.Values(c.do("GETJOB", "TIMEOUT", upgradeGetFor, "COUNT", upgradeCount, "FROM", queue)) // none after an error
		for _, job := range jobs {
			fields, _ := redis.Strings(job, nil) // queue, id, body
			var n uint64
			var due int64
			_, err := fmt.Sscan(fields[2], &n, &due)
			if early := due - time.Now().UnixMilli(); err != nil || early > upgradeRounding {
				u.check.Unexpected(fields[1], fmt.Sprintf("has the body %q and came %d ms too early", fields[2], early))
			} else if u.check.Delivered(asked, n, fields[1]) {
				u.acknowledge(ctx, c, from, n, fields[1])
			}
		}
	}
}

// acknowledge repeats an ACKJOB until a node answers it. Only the node that delivered the job must know it.
func (u *upgrade) acknowledge(ctx context.Context, c *upgradeClient, from redis.Conn, n uint64, id string) {
	u.check.Acking(n)
	for ctx.Err() == nil {
		if !c.connect() {
			continue
		}
		at := c.conn
		if done, err := redis.Int(c.do("ACKJOB", id)); err == nil {
			u.check.Acked(n, done == 1 || at != from)
			return
		}
	}
}
