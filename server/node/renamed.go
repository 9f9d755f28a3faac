package node

import (
	"github.com/disqo/disqo/server/schedule"
	"github.com/disqo/disqo/server/stats"
	"github.com/disqo/disqo/store"
)

// Former names, for callers that do not use the new ones yet.

// QueueFigures is stats.Queue.
type QueueFigures = stats.Queue

// ClusterQueue is ClusterStats().Queue.
func (n *Node) ClusterQueue(name []byte) (q stats.Queue, nodes int, ok bool) {
	return n.stats.Queue(name)
}

func (n *Node) receiveFigures(from store.NodeID, payload []byte) error {
	return n.stats.Receive(from, payload)
}

// Schedule is schedule.Schedule.
type Schedule = schedule.Schedule

// HasSchedule is Scheduler().Has.
func (n *Node) HasSchedule(name string) bool { return n.scheduler.Has(name) }
