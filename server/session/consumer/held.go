package consumer

import (
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/consumers"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// GETJOB ... HELD delivers jobs that return to their queue when the connection ends, without using up a try. So another
// worker gets the jobs of one that dies at once, and not only after RETRY. The leases name the connection, so package consumers
// finds those that the session misses.

// heldJob is a delivery that ends with the connection.
type heldJob struct {
	id       jobid.ID
	token    int64
	atLeader bool // the leader returns it when the stream ends
	remote   bool // another node has delivered it, so this one may have no copy
}

// Hold adds a job that returns when the connection ends.
func (c *Consumer) Hold(id *jobid.ID, token int64) {
	c.held = append(c.held, heldJob{id: *id, token: token})
}

// ForgetHeld leaves the held jobs to the client's node, so that Close does not return them.
func (c *Consumer) ForgetHeld() { c.held = nil }

// heldMin is how many held jobs a session has before it first looks which of them are done.
const heldMin = 64

// PruneHeld forgets the held jobs that are done, if there are many. So the list is at most twice as long as the number of
// jobs that the client has, plus heldMin: without a copy, this node cannot tell whether a job is done, and keeps the latest ones.
// n is the node through which the current command reads shards.
func (c *Consumer) PruneHeld(n *node.Node) {
	if len(c.held) < max(heldMin, c.heldCheckAt) {
		return
	}
	kept := c.held[:0]
	for i, h := range c.held {
		recent := h.remote && i >= len(c.held)-heldMin
		if recent || n.Shards.HasDelivery(&h.id, h.token) {
			kept = append(kept, h)
		}
	}
	c.held = kept
	c.heldCheckAt = 2 * len(c.held)
	if cap(c.held) > 2*max(heldMin, c.heldCheckAt) {
		c.held = append([]heldJob(nil), c.held...)
	}
}

// StreamClosed must be called when the stream to the leader ends. If the client has crashed (gone), the leader returns the jobs that
// it has delivered. Otherwise this node does that later.
func (c *Consumer) StreamClosed(gone bool) {
	c.fromLeader = nil
	c.held = slices.DeleteFunc(c.held, func(h heldJob) bool { return h.atLeader && gone })
	for i := range c.held {
		c.held[i].atLeader = false
	}
}

// HoldsJobs reports whether the client has held jobs that are not done. They would return if the connection ended.
func (c *Consumer) HoldsJobs() bool {
	return slices.ContainsFunc(c.held, func(h heldJob) bool { return c.broker.Node.Shards.HasDelivery(&h.id, h.token) })
}

// Name returns the name of the connection in leases, which the first call chooses.
// For a forwarded session it is 0 if the client's node has sent none.
func (c *Consumer) Name() wire.Consumer {
	if c.tie.Consumer == 0 && !c.forwarded {
		c.tie.Consumer = c.broker.Node.Consumers.Open()
	}
	return c.tie.Consumer
}

// NameIfNeeded returns the name of the connection for the leader. It chooses one only for a worker, which may ask for held jobs.
func (c *Consumer) NameIfNeeded() wire.Consumer {
	if c.worker != nil {
		return c.Name()
	}
	return c.tie.Consumer
}

// AdoptName sets the name that the client's node has given the connection, and the number of its stream.
func (c *Consumer) AdoptName(name wire.Consumer, stream uint32) {
	c.tie = wire.Tie{Consumer: name, Stream: stream}
}

// Tie returns what binds the next held jobs to the connection, or nil if that has no name. place is the number of earlier
// deliveries in the stream of a forwarded session, and otherwise 0. The result is valid until the next call.
func (c *Consumer) Tie(place uint32) *wire.Tie {
	if c.Name() == 0 {
		return nil
	}
	c.tie.Place = place
	return &c.tie
}

// SendAway notes that the client is told to use another node. If it closes the connection next, it has not crashed.
func (c *Consumer) SendAway() { c.sentAway = true }

// Stayed notes that the client still writes to this node. That undoes SendAway, unless the node is leaving.
func (c *Consumer) Stayed() { c.sentAway = c.broker.Node.Self.Leaving() }

// IsSentAway reports whether SendAway is in effect.
func (c *Consumer) IsSentAway() bool { return c.sentAway }

// HowEnded returns what the end of the connection means for its jobs. A forwarded session has jobs then only if its client has crashed.
func (c *Consumer) HowEnded() consumers.End {
	switch {
	case c.broker.Stopping():
		return consumers.SentAway
	case c.forwarded:
		return consumers.Crashed
	case c.sentAway, c.broker.Sickness() != nil:
		return consumers.SentAway
	case c.broker.Node.Self.Leaving(): // the worker may have heard that over another connection
		return consumers.Excused
	}
	return consumers.Crashed
}

// endHeld returns the held jobs to their queues, unless the client was sent to another node.
func (c *Consumer) endHeld(end consumers.End) {
	if c.tie.Consumer != 0 && !c.forwarded {
		c.broker.Node.Consumers.Close(c.tie.Consumer, end, c.WorkerName())
	}
	var jobs []wire.Target
	for _, h := range c.held {
		if h.remote || c.broker.Node.Shards.HasDelivery(&h.id, h.token) {
			jobs = append(jobs, wire.Target{ID: h.id, Token: h.token})
		}
	}
	c.held = nil
	switch {
	case len(jobs) == 0:
	case end == consumers.Crashed:
		c.broker.Node.OwnerCalls.ReturnCrashed(jobs, c.WorkerName())
	case end == consumers.Excused:
		c.broker.Node.OwnerCalls.ReturnBlameless(jobs)
	}
}
