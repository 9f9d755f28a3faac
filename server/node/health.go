package node

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
)

// The owner of a node decides whether it is sick. These methods give it the facts, and carry out its decision.

type (
	// StallWatch is the state of LogStall.
	StallWatch = aof.StallWatch
	// TwinAnswer is the result of AskForTwin.
	TwinAnswer = replication.TwinAnswer
)

// Results of BlockedLinks.
const (
	Inbound  = replication.Inbound
	Outbound = replication.Outbound
)

// LogStall is [aof.StallWatch.Look] for the node's log. It never waits for the disk.
func (n *Node) LogStall(w *StallWatch, elapsed time.Duration) (blocking, background time.Duration) {
	if j := n.journal.Load(); j != nil {
		return w.Look(j.log, elapsed)
	}
	return w.Look(nil, elapsed)
}

// BlockedLinks is [replication.Links.Blocked].
func (n *Node) BlockedLinks(d time.Duration) replication.Direction {
	if links, ok := n.peers.links.(*replication.Links); ok {
		return links.Blocked(d)
	}
	return replication.Neither
}

// SuspendLinks is [replication.Links.Suspend].
func (n *Node) SuspendLinks(reason string, since time.Duration) {
	if links, ok := n.peers.links.(*replication.Links); ok {
		links.Suspend(reason, since.Milliseconds())
	}
}

// ResumeLinks undoes SuspendLinks, when the node has been silent for some time. If the peers may have taken over its jobs,
// it searches for them as after a freeze. That must begin before it announces any job: otherwise a peer could give the
// job up while this node does the same.
func (n *Node) ResumeLinks(silence time.Duration) {
	if n.mayBeTakenOver(silence.Milliseconds()) {
		n.onEachShard(func(s *store.Shard, now int64, _ *store.Effects) { s.Thaw(now) })
		n.peers.takeover.needed.Store(true)
		n.lead.thawed.Store(true)
	}
	if links, ok := n.peers.links.(*replication.Links); ok {
		links.Resume()
	}
}

// AskForTwin is [replication.Links.AskForTwin].
func (n *Node) AskForTwin(ctx context.Context, nc net.Conn) (replication.TwinAnswer, error) {
	if links, ok := n.peers.links.(*replication.Links); ok {
		return links.AskForTwin(ctx, nc)
	}
	return replication.TwinAnswer{}, errors.Join(errors.ErrUnsupported, nc.Close())
}

// SuspendSchedules makes the node start no runs: its peers make them.
func (n *Node) SuspendSchedules() { n.schedulesSuspended.Store(true) }

// ResumeSchedules undoes SuspendSchedules after some time. As after a stall, the node first learns what has run.
func (n *Node) ResumeSchedules(after time.Duration) {
	n.scheduler.Stalled(after.Milliseconds(), n.Size() > 1)
	n.schedulesSuspended.Store(false)
}
