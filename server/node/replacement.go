package node

import (
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/replacement"
)

// Replacement groups the changes of a command or EXEC that adds jobs and removes others. Other nodes hear of the removals only
// when the additions are safe.
type Replacement = store.Replacement

// BeginReplacement returns a Replacement, or nil if the node has no peers. Make the changes through With, and then call
// EndReplacement.
func (n *Node) BeginReplacement() *Replacement {
	if n.peers.view.Load().Known.Empty() {
		return nil
	}
	return replacement.New()
}

// With returns a Node whose changes belong to a Replacement, which may be nil.
func (n *Node) With(r *Replacement) *Node {
	if r == nil {
		return n
	}
	return &Node{state: n.state, hold: n.hold, replacement: r}
}

// EndReplacement is called after the last change of a Replacement, which may be nil, and after the end of its Hold.
func (n *Node) EndReplacement(r *Replacement) {
	if r != nil && r.Close() {
		n.release(r)
	}
}

// replacing returns the Node for a command in a Hold that replaces jobs. The Replacement ends with the Hold, unless the command
// is part of a larger one.
func (n *Node) replacing() *Node {
	if n.replacement != nil {
		return n
	}
	r, h := n.BeginReplacement(), n.hold
	h.after = append(h.after, func() { h.outer.EndReplacement(r) })
	return n.With(r)
}

// applyReplacing is applyToTwo for a change that belongs to a Replacement.
func (n *Node) applyReplacing(sh, second *shard, need reservation, logged *LogPos, do change) error {
	return n.applyChange(sh, second, need, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		fx.Replacement = n.replacement
		defer func() { fx.Replacement = nil }()
		do(s, now, fx)
	})
}

// outside returns the Node for what a change causes, which does not belong to its Replacement.
func (n *Node) outside() *Node {
	if n.replacement == nil {
		return n
	}
	return &Node{state: n.state}
}

// release lets the other holders hear of the removals of a Replacement that is safe.
func (n *Node) release(r *Replacement) {
	for ids := r.Settle(); len(ids) > 0; {
		sh, batch := n.firstBatch(ids)
		ids = ids[len(batch):]
		n.applyUnlogged(sh, func(s *store.Shard, now int64, fx *store.Effects) { s.Release(now, batch, fx) })
	}
}

// withholds reports whether the node keeps the removal of some job from its other holders.
func (n *Node) withholds() (some bool) {
	for i := 0; i < len(n.shards) && !some; i++ {
		n.shards[i].read(func(s *store.Shard) { some = s.Withholds() })
	}
	return some
}
