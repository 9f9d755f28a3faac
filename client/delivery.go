package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// upgradeTime is after how long a node is asked again with an option that it did not know.
const upgradeTime = time.Minute

// newerFields are the options of GETJOB that older nodes do not know, oldest first. The last one is only for held jobs.
var newerFields = [...]any{"WITHTRIES", "WITHKICKS", "WITHCRASHES"}

// fetch gets a job from the first of the queues that has one. It returns nil if none comes within fetchTime. A held job
// keeps its connection.
func (c *Client) fetch(ctx context.Context, queues []string, held bool) (j *Job, err error) {
	limit := fetchTime + c.answerTime
	err = c.try(ctx, limit, true, nil, func(ctx context.Context, n *node) error {
		// A worker that stops still reads the reply, because it has to give the job back.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		defer cancel()
		for range len(newerFields) + 1 {
			j, err = n.fetch(ctx, queues, held)
			if err == nil || !n.dropUnknownField(err) {
				break
			}
		}
		return passing(err)
	})
	return j, err
}

// dropUnknownField reports whether err refuses one of newerFields, and leaves that one out for a while.
func (n *node) dropUnknownField(err error) bool {
	for i, option := range newerFields {
		if hasCode(err, "ERR") && strings.Contains(err.Error(), fmt.Sprintf("'%s'", option)) {
			n.lacksUntil[i].Store(time.Now().Add(upgradeTime).Unix())
			return true
		}
	}
	return false
}

// fetch runs one GETJOB.
func (n *node) fetch(ctx context.Context, queues []string, held bool) (*Job, error) {
	words := make([]any, 0, 10+len(queues))
	words = append(words, "GETJOB", "TIMEOUT", fetchTime.Milliseconds(), "WITHCOUNTERS", "WITHTOKEN")
	now := time.Now().Unix()
	for i, option := range newerFields {
		if now < n.lacksUntil[i].Load() || option == "WITHCRASHES" && !held {
			break
		}
		words = append(words, option)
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

// tell runs a command for a delivered job, at the node first if that works. Each node has the time limit. The value of the
// answer is 0 if the job has ended, or another worker has it.
func (c *Client) tell(ctx context.Context, first *node, limit time.Duration, j *Job, words ...any) (a answer, err error) {
	err = c.try(ctx, limit, true, first, func(ctx context.Context, n *node) error {
		a = answer{node: n, asked: time.Now()}
		a.value, err = n.redis.Do(ctx, words...).Int64()
		switch {
		case err != nil && !hasCode(err, "NOJOB"):
			return passing(err)
		case a.value > 0, n == j.node, err == nil && words[0] == "WORKING":
			return nil
		case words[0] == "ACKJOB":
			a.value = 1 // this node tells those that have the job
			return nil
		}
		return errElsewhere // an older node without a copy does not pass the command on
	})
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

// show returns the fields of SHOW FULL. LOCAL keeps a broker with "command-scope cluster" from waiting for all nodes.
func (c *Client) show(ctx context.Context, j *Job) (shown fields, err error) {
	err = c.try(ctx, c.answerTime, true, j.node, func(ctx context.Context, n *node) error {
		reply, err := n.redis.Do(ctx, "SHOW", j.ID, "FULL", "LOCAL").Slice()
		if hasCode(err, "ERR") { // version 0.4 does not know the word, and does not need it
			reply, err = n.redis.Do(ctx, "SHOW", j.ID, "FULL").Slice()
		}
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
