package client

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// upgradeTime is after how long a node is asked again with an option that it did not know.
const upgradeTime = time.Minute

// fetch gets a job from the first of the queues that has one. It returns nil if none comes within fetchTime. A held job
// keeps its connection.
func (c *Client) fetch(ctx context.Context, queues []string, held bool) (j *Job, err error) {
	limit := fetchTime + c.answerTime
	err = c.try(ctx, limit, true, nil, func(ctx context.Context, n *node) error {
		// A worker that stops still reads the reply, because it has to give the job back.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		defer cancel()
		j, err = n.fetch(ctx, queues, held, !n.lacksTries.Load())
		if hasCode(err, "ERR") && strings.Contains(err.Error(), "'WITHKICKS'") {
			n.kicksFrom.Store(time.Now().Add(upgradeTime).Unix())
			j, err = n.fetch(ctx, queues, held, true)
		}
		if hasCode(err, "ERR") && strings.Contains(err.Error(), "'WITHTRIES'") {
			n.lacksTries.Store(true)
			j, err = n.fetch(ctx, queues, held, false)
		}
		return passing(err)
	})
	return j, err
}

// fetch runs one GETJOB.
func (n *node) fetch(ctx context.Context, queues []string, held, withTries bool) (*Job, error) {
	words := make([]any, 0, 9+len(queues))
	words = append(words, "GETJOB", "TIMEOUT", fetchTime.Milliseconds(), "WITHCOUNTERS", "WITHTOKEN")
	if withTries {
		words = append(words, "WITHTRIES")
	}
	if withTries && time.Now().Unix() >= n.kicksFrom.Load() {
		words = append(words, "WITHKICKS")
	}
	do := n.blocking.Do
	var conn *redis.Conn
	if held {
		conn = n.blocking.Conn()
		words, do = append(words, "HELD"), conn.Do
	}
	words = append(words, "FROM")
	for _, q := range queues {
		words = append(words, q)
	}
	reply, err := do(ctx, words...).Result()
	j := parseJob(reply)
	if j != nil {
		j.node, j.conn = n, conn
	} else if held {
		_ = conn.Close()
	}
	return j, err
}

// errElsewhere says that a node has answered, but that another one should be asked, too.
var errElsewhere = errors.New("disqo: no node that can be reached has the job")

// answer is a node's reply to a command for a delivered job.
type answer struct {
	value int64
	node  *node
	asked time.Time
}

// tell runs a command for a delivered job. It asks the node first, and then one after another until one has the job.
// Each has the time limit. The value of the answer is 0 if none has it.
func (c *Client) tell(ctx context.Context, first *node, limit time.Duration, j *Job, command string, options ...any) (a answer, err error) {
	words := append([]any{command, j.delivery()}, options...)
	without := 0 // nodes that do not have the job
	err = c.try(ctx, limit, true, first, func(ctx context.Context, n *node) error {
		a = answer{node: n, asked: time.Now()}
		a.value, err = n.redis.Do(ctx, words...).Int64()
		if none := err == nil && a.value == 0 && command != "WORKING" || hasCode(err, "NOJOB"); none && command != "ACKJOB" {
			without++
			return errElsewhere
		}
		if err == nil && n != j.node && command == "ACKJOB" {
			a.value = 1 // this node tells those that have the job
		}
		return passing(err)
	})
	switch {
	case without >= c.nodes.count():
		return answer{}, nil
	case without > 0 && classify(err) != answered:
		return answer{}, errElsewhere
	}
	return a, err
}

// fields are those of a reply to SHOW or QGET that the client needs.
type fields struct {
	numbers map[string]int64
	group   string
}

func parseFields(reply []any) fields {
	f := fields{numbers: map[string]int64{}}
	for ; len(reply) >= 2; reply = reply[2:] {
		name, _ := reply[0].(string)
		if value, ok := reply[1].(int64); ok {
			f.numbers[name] = value
		} else if name == "group" {
			f.group, _ = reply[1].(string)
		}
	}
	return f
}

// show returns the fields of SHOW FULL.
func (c *Client) show(ctx context.Context, j *Job) (shown fields, err error) {
	err = c.try(ctx, c.answerTime, true, j.node, func(ctx context.Context, n *node) error {
		reply, err := n.redis.Do(ctx, "SHOW", j.ID, "FULL").Slice()
		if errors.Is(err, redis.Nil) {
			return errElsewhere
		} else if err != nil {
			return passing(err)
		}
		shown = parseFields(reply)
		return nil
	})
	return shown, err
}
