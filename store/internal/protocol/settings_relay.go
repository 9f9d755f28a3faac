package protocol

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
)

// The writer of an entry of the replicated table may not reach every node. So a node relays each entry that is new to it. It always
// does, because a broken link is noticed only after seconds.
//
// The nodes form a ring in the order of their IDs, and each relays to the next few. An entry is new only once, so a write costs at
// most 1+relayFanout messages for each node.

// relayFanout is how many nodes get a relayed entry. Up to five nodes, these are all but the sender, so any path will do.
const relayFanout = 3

// onEntry merges an entry of another node.
//
// Invariant: it is relayed only if it has changed the table, so relaying ends.
func (s *Shard) onEntry(now unit.Millis, from nodeset.Node, e settings.Entry, fx *model.Effects) {
	if merged, changed := s.Table.Settings().Merge(e); changed {
		s.Table.StoreEntry(merged, fx)
		s.relayEntry(now, from, merged, fx)
	}
}

// relayEntry passes on an entry that was new to this node.
func (s *Shard) relayEntry(now unit.Millis, from nodeset.Node, e settings.Entry, fx *model.Effects) {
	s.sendEntry(s.relayTargets(now, from, e), e, fx)
}

// relayTargets returns the nodes to which a new entry is passed on. There are none if this node may forget the entry at once: it would be
// new each time it came round the ring.
func (s *Shard) relayTargets(now unit.Millis, from nodeset.Node, e settings.Entry) nodeset.Set {
	kept := unit.Millis(keptForAbsent)
	if s.Table.Pressure() != model.MemoryEnough {
		kept = arrivalTime
	}
	if s.isObsolete(now, now-kept, e) {
		return nodeset.Set{}
	}
	return s.nextInRing(s.Table.View().Known.Minus(s.Table.View().Gone).Without(from), relayFanout)
}

// nextInRing returns the n peers of a set whose IDs follow that of this node. The lowest ID follows the highest.
func (s *Shard) nextInRing(peers nodeset.Set, n int) (next nodeset.Set) {
	if peers.Len() <= n {
		return peers
	}
	ring := slices.SortedFunc(peers.With(nodeset.Self).Each, func(a, b nodeset.Node) int {
		idA := s.Table.Limits().Nodes.ID(a)
		idB := s.Table.Limits().Nodes.ID(b)
		return bytes.Compare(idA[:], idB[:])
	})
	self := slices.Index(ring, nodeset.Self)
	for i := range n {
		next = next.With(ring[(self+1+i)%len(ring)])
	}
	return next
}
