//go:build integration

package released

import (
	"context"
	"fmt"
	"strconv"

	"github.com/gomodule/redigo/redis"

	"github.com/disqo/disqo/bench/torture"
)

const (
	inbox      = "inbox"  // the list that producers push to
	outbox     = "outbox" // the list that LMOVE moves the elements to
	keyedQueue = "keyed"  // the queue of jobs with keys
)

// listLoad pushes elements to one list, moves them to another one, and pops them there. Each of the three is done with
// single commands and with MULTI.
func listLoad() *load {
	l := &load{name: "elements", queues: []string{inbox, outbox}, check: torture.NewChecker()}
	const wait = upgradeGetFor / 1000.0 // seconds
	move := []any{"LMOVE", inbox, outbox, "LEFT", "RIGHT"}
	l.producers = []work{paced(l.push), paced(l.pushInMulti), paced(l.push)}
	moves := func(_ context.Context, c *upgradeClient) {
		if moved, _ := c.do("BLMOVE", inbox, outbox, "LEFT", "RIGHT", wait); moved != nil {
			_, _ = c.multi(move, move) // without a reply too, each element must be popped once
		}
	}
	pops := func(_ context.Context, c *upgradeClient) {
		asked := l.check.Asked()
		reply, _ := redis.Values(c.do("BLPOP", outbox, wait)) // the list and the element
		if len(reply) == 0 {
			return
		}
		l.popped(asked, reply[1:])
		asked = l.check.Asked()
		reply, _ = c.multi([]any{"LPOP", outbox}, []any{"RPOP", outbox})
		l.popped(asked, reply)
	}
	l.consumers = []work{moves, moves, pops, pops}
	return l
}

func (l *load) push(_ context.Context, c *upgradeClient) {
	a := l.check.Send(false)
	b := l.check.Send(false)
	if _, err := c.do("RPUSH", inbox, a, b); err == nil {
		l.check.Added(a, "")
		l.check.Added(b, "")
	}
}

func (l *load) pushInMulti(_ context.Context, c *upgradeClient) {
	elements := []uint64{l.check.Send(false), l.check.Send(false)}
	replies, _ := c.multi([]any{"LPUSH", inbox, elements[0]}, []any{"RPUSH", outbox, elements[1]})
	for i, reply := range replies {
		if _, pushed := reply.(int64); pushed {
			l.check.Added(elements[i], "")
		}
	}
}

// popped reports the elements among these replies. A pop is a delivery and its acknowledgement.
func (l *load) popped(asked uint32, replies []any) {
	for _, reply := range replies {
		element, ok := reply.([]byte)
		if !ok {
			continue
		}
		if n, err := strconv.ParseUint(string(element), 10, 64); err != nil {
			l.check.Unexpected("", fmt.Sprintf("is the element %q", element))
		} else if l.check.Delivered(asked, n, "") {
			l.check.Acking(n)
			l.check.Acked(n, true)
		}
	}
}

// multi runs commands in a transaction, and returns their replies.
func (c *upgradeClient) multi(commands ...[]any) ([]any, error) {
	for _, command := range append([][]any{{"MULTI"}}, commands...) {
		_ = c.conn.Send(command[0].(string), command[1:]...) // EXEC reports the error
	}
	return redis.Values(c.do("EXEC"))
}

// keyLoad adds jobs with keys, and acknowledges them with tokens.
func keyLoad() *load {
	l := &load{name: "jobs with keys", queues: []string{keyedQueue}, check: torture.NewChecker()}
	consume := func(ctx context.Context, c *upgradeClient) { l.consume(ctx, c, "WITHTOKEN", "FROM", keyedQueue) }
	l.producers = []work{paced(l.addTwice), paced(l.addTwice), paced(l.addTwice)}
	l.consumers = []work{consume, consume, consume}
	return l
}

// addTwice repeats an ADDJOB with a key until it has two replies, if need be at other nodes. Both must name one job.
// It does not change nodes without need, because a node that has just started may add a second job. lasting.check asks
// all nodes.
func (l *load) addTwice(ctx context.Context, c *upgradeClient) {
	n := l.check.Send(false)
	first := ""
	for c.await(ctx) {
		id, err := l.addJob(c, n, keyedQueue, fmt.Sprint(n, " 0"), "RETRY", upgradeRetry, "UNIQUE", n, "FOR", 3600)
		switch {
		case err != nil:
		case first == "":
			first = id
			l.check.Added(n, id)
		case id != first:
			l.check.Unexpected(id, "has the key of "+first)
			return
		default:
			return
		}
	}
}
