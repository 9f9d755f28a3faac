package client

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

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
func (c *Client) tell(ctx context.Context, first *node, limit time.Duration, words ...any) (answer, error) {
	return c.tellBy(ctx, first, limit, func(ctx context.Context, n *node) *redis.Cmd { return n.redis.do(ctx, words...) })
}

// tellBy is tell with a function that sends the command to a node.
func (c *Client) tellBy(ctx context.Context, first *node, limit time.Duration, send func(context.Context, *node) *redis.Cmd) (a answer, err error) {
	err = c.try(ctx, limit, true, first, func(ctx context.Context, n *node) error {
		a = answer{node: n, asked: time.Now()}
		a.value, err = send(ctx, n).Int64()
		if hasCode(err, "NOJOB") {
			return nil
		}
		return err
	})
	return a, err
}

// fields are those of a reply to SHOW or QGET that the client needs.
type fields struct {
	numbers map[string]int64
	texts   map[string]string
}

func parseFields(reply []any) fields {
	f := fields{numbers: map[string]int64{}, texts: map[string]string{}}
	for ; len(reply) >= 2; reply = reply[2:] {
		name, _ := reply[0].(string)
		switch value := reply[1].(type) {
		case int64:
			f.numbers[name] = value
		case string:
			f.texts[name] = value
		}
	}
	return f
}

// show returns the fields of SHOW FULL. LOCAL keeps the broker from waiting for all nodes.
func (c *Client) show(ctx context.Context, j *Job) (shown fields, err error) {
	defer func() { j.noteLastTry(shown) }()
	err = c.try(ctx, c.answerTime, true, j.node, func(ctx context.Context, n *node) error {
		reply, err := n.redis.do(ctx, "SHOW", j.ID, "FULL", "LOCAL").Slice()
		if errors.Is(err, redis.Nil) {
			return errElsewhere
		} else if err != nil {
			return err
		}
		shown = parseFields(reply)
		return nil
	})
	if errors.Is(err, errElsewhere) { // behind a load balancer, the client cannot choose a node that has the job
		if reply, failed := c.Do(ctx, "SHOW", j.ID, "FULL", "CLUSTER"); failed == nil {
			list, _ := reply.([]any)
			return parseFields(list), nil
		}
	}
	return shown, err
}
