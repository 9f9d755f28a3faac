package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// refusing returns the nodes that take no jobs of this one now. A node that is about to stop has little time, so it asks them
// again only if no other node is left.
func (s *Shard) refusing(now unit.Millis) nodeset.Set {
	hasChoice := s.Table.View().IsStopping() && !s.Table.View().Available().Minus(s.Table.View().Full).In(s.refusers)
	if now >= s.refusedUntil && !hasChoice {
		s.refusers = nodeset.Set{}
	}
	return s.refusers
}

// noteRefusal notes that a node takes no jobs of this one for a while.
func (s *Shard) noteRefusal(now unit.Millis, from nodeset.Node) {
	s.refusers = s.refusers.With(from)
	s.refusedUntil = now + queues.RefusedPause
}
