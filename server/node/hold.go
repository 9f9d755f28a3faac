package node

import (
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/replacement"
)

// Hold is a [shards.Hold] with the Node through which its owner works.
type Hold struct {
	*shards.Hold
	inner *Node
}

// NewHold returns a Hold without shards.
func (n *Node) NewHold() *Hold {
	h := n.Shards.NewHold()
	return &Hold{h, n.through(h.Shards())}
}

// Begin is [shards.Hold.Begin] for an owner that will push g. It returns the Node to use until End.
func (h *Hold) Begin(writes bool, g queueing.Growth) (*Node, error) {
	if err := h.Hold.Begin(writes, g.AOFBytes); err != nil {
		return nil, err
	}
	return h.inner, nil
}

// With returns a Node whose changes belong to a Replacement, which may be nil.
func (n *Node) With(r *replacement.Replacement) *Node {
	if r == nil {
		return n
	}
	return n.through(n.Shards.With(r))
}

// through returns a Node whose parts use ss. Each part that a command can call in a Hold, and that changes shards or waits at their gates,
// must be here. Otherwise it would wait for its own Hold.
func (n *Node) through(ss *shards.Shards) *Node {
	return &Node{
		shared: n.shared, Shards: ss, Queues: n.Queues.Through(ss), Errands: n.Errands.Through(ss), Rules: n.Rules.Through(ss),
		Surveys: n.Surveys.Through(ss), Lookups: n.Lookups.Through(ss),
	}
}
