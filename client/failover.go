package client

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// request sends a command to one node.
type request func(context.Context, *node) error

// try sends a request to one node after another until one answers, or all were tried. The first one may be given. Each has
// the time limit. Without repeat, it stops when the command may have been executed.
func (c *Client) try(ctx context.Context, limit time.Duration, repeat bool, first *node, run request) error {
	c.start()
	if err := c.meetCluster(ctx, limit); err != nil {
		return err
	}
	return c.tryInOrder(ctx, limit, repeat, first, run)
}

// pauseWait is how long a call that has no other node left waits for the next attempt to connect.
const pauseWait = 100 * time.Millisecond

// tour is what a call has learned from the nodes that it has tried.
type tour struct {
	last    error
	doubt   error // ErrUnanswered, once a node may have executed the command
	reached bool  // a healthy node has replied, so avoided ones are not worth a wait
	crowded bool  // a full node has replied, so avoided ones are worth a try only if their connections work
}

// skips reports whether a call leaves a node out.
func (t *tour) skips(n candidate) bool {
	if n.health != avoided && n.resume.IsZero() {
		return false
	}
	return t.reached || t.crowded && !n.connector.proven.Load()
}

// hurries reports whether even the last node has little time for its greeting. After a full node, a configured one has the usual time.
func (t *tour) hurries(n candidate) bool { return t.reached || t.crowded && !n.configured() }

func (t *tour) note(err error) {
	problem := classify(err)
	if problem.mayHaveRun() {
		t.doubt = ErrUnanswered
	}
	t.reached = t.reached || problem == busy || problem == uncertain
	t.crowded = t.crowded || problem == full
	if t.last == nil || isReply(err) { // a reply says more than a failure to connect
		t.last = err
	}
}

// tryInOrder is try with the nodes that are known now. Those in a short pause get a second turn at the end.
func (c *Client) tryInOrder(ctx context.Context, limit time.Duration, repeat bool, first *node, run request) error {
	c.nodes.startProbes(ctx)
	var t tour
	order := c.nodes.inOrder(first)
	known := len(order)
	for i := 0; i < len(order); i++ {
		n := order[i]
		if t.skips(n) {
			continue
		}
		if i >= known && !pause(ctx, time.Until(n.resume)) {
			return join(t.doubt, context.Cause(ctx))
		}
		began := time.Now()
		others := t.hurries(n) || i < known-1
		err := c.attempt(ctx, n, limit, others, run)
		if n.reconnects(err) {
			t.note(err)
			if t.doubt != nil && !repeat {
				c.nodes.question(n.node)
				return join(t.doubt, err)
			}
			err = c.attempt(ctx, n, limit, others, run)
		}
		c.noteOutcome(ctx, n.node, err, limit, began)
		if classify(err) == answered {
			return err
		}
		t.note(err)
		if ctx.Err() != nil {
			return join(t.doubt, context.Cause(ctx))
		}
		if t.doubt != nil && !repeat {
			return join(t.doubt, err)
		}
		if skipped, ok := errors.AsType[paused](err); ok && i < known && time.Until(skipped.until) <= pauseWait {
			n.resume = skipped.until
			order = append(order, n)
		}
	}
	return join(t.doubt, t.last)
}

// noteOutcome records what the result of a request says about its node.
func (c *Client) noteOutcome(ctx context.Context, n *node, err error, limit time.Duration, began time.Time) {
	switch problem := classify(err); {
	case problem != unsent && problem != unanswered:
		c.noteAnswer(ctx, n)
	case errors.Is(ctx.Err(), context.Canceled): // that says nothing about the node
	case ctx.Err() != nil, problem == unanswered && isTimeout(err) && limit < c.answerTime:
		c.nodes.question(n) // it had little time, and may have been waiting for another node
	default:
		c.noteLost(n, err, began)
	}
}

// attempt sends a request to one node. A node that may be frozen is greeted first, and has little time for that if there are others.
func (c *Client) attempt(ctx context.Context, n candidate, limit time.Duration, others bool, run request) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if n.health == avoided || n.health == unused && others {
		greetTime := max(c.answerTime, c.nodes.greetTime)
		if others {
			greetTime = c.nodes.greetTime
		}
		if err := n.greet(ctx, greetTime); err != nil {
			return err
		}
	}
	return n.send(ctx, run)
}

// send runs a request, and keeps the node's pools open meanwhile.
func (n *node) send(ctx context.Context, run request) error {
	n.inUse.RLock()
	defer n.inUse.RUnlock()
	return run(ctx, n)
}

// greet returns an error unless the node replies within the limit. A frozen node still accepts connections.
//
// At a slow node, many greetings may wait for few connections. So an answer to another call counts too. The wait has a limit of its own,
// or each new connection would go to the call with the least time left, whose timeout would close it.
func (n *node) greet(ctx context.Context, limit time.Duration) error {
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var reply error
	answers := n.answers.Load()
	hello := func() error {
		if n.answers.Load() != answers {
			reply = nil
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		reply = n.redis.client.Do(ctx, "HELLO").Err()
		if classify(reply) == answered {
			n.answers.Add(1)
		}
		return reply
	}
	unconnected := n.send(waiting, func(ctx context.Context, n *node) error { return n.redis.use(ctx, hello) })
	if err := cmp.Or(unconnected, reply); classify(err) != answered {
		return notExecuted{err}
	}
	return nil
}

// reconnects reports whether the address gets a second chance after this error: a load balancer may have more nodes behind it.
func (n candidate) reconnects(err error) bool {
	if err == nil || !n.configured() || isReply(err) || isTimeout(err) {
		return false
	}
	problem := classify(err)
	return problem == unsent && n.health != avoided || problem == unanswered && n.health == healthy
}

// noteAnswer records that a node works. From time to time it asks the node for the others. Only the client's first list is worth the
// caller's time.
func (c *Client) noteAnswer(ctx context.Context, n *node) {
	if !c.nodes.answered(n) {
		return
	}
	update := func() {
		defer c.nodes.listed(n)
		if !c.NoDiscovery {
			c.nodes.discover(ctx, n)
		}
		c.nodes.closeIdle()
	}
	if c.listed.Swap(true) {
		c.nodes.inBackground(update)
	} else {
		update()
	}
}

// noteLost records that a request has failed, so that another node is used.
func (c *Client) noteLost(n *node, err error, began time.Time) {
	if hasCode(err, "LEAVING") {
		c.nodes.startOver(n)
	}
	var waited time.Duration
	if isTimeout(err) {
		waited = time.Since(began)
	}
	if wait, news := c.nodes.lost(n, waited); news {
		c.log().Warn("disqo: a node does not answer; using another one", "node", n.addr, "error", err, "again", wait)
	}
}
