package node

import (
	"github.com/disqo/disqo/server/node/schedule"
	"github.com/disqo/disqo/server/node/stats"
)

func (n *Node) ForSchedules() schedule.Node { return scheduleNode{Node: n} }

func (n *Node) ForStats() stats.Node { return statsNode{n} }
