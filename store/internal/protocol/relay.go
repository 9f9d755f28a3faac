package protocol

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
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
func (s *Shard) onEntry(now int64, from uint16, e settings.Entry, fx *model.Effects) {
	if merged, changed := s.Settings().Merge(e); changed {
		s.StoreEntry(merged, fx)
		s.relayEntry(now, from, merged, fx)
	}
}

// relayEntry passes on an entry that was new to this node.
func (s *Shard) relayEntry(now int64, from uint16, e settings.Entry, fx *model.Effects) {
	s.sendEntry(s.relayTargets(now, from, e), e, fx)
}

// relayTargets returns the nodes to which a new entry is passed on. There are none if this node may forget the entry at once: it would be
// new each time it came round the ring.
func (s *Shard) relayTargets(now int64, from uint16, e settings.Entry) nodeset.Set {
	kept := int64(keptForAbsent)
	if s.Pressure() != table.MemoryEnough {
		kept = arrivalTime
	}
	if s.isObsolete(now, now-kept, e) {
		return nodeset.Set{}
	}
	return s.nextInRing(s.View().Known.Minus(s.View().Gone).Without(from), relayFanout)
}

// nextInRing returns the n peers of a set whose IDs follow that of this node. The lowest ID follows the highest.
func (s *Shard) nextInRing(peers nodeset.Set, n int) (next nodeset.Set) {
	if peers.Len() <= n {
		return peers
	}
	ring := slices.SortedFunc(peers.With(nodeset.Self).Each, func(a, b uint16) int {
		idA, idB := s.Limits().Nodes.ID(a), s.Limits().Nodes.ID(b)
		return bytes.Compare(idA[:], idB[:])
	})
	self := slices.Index(ring, nodeset.Self)
	for i := range n {
		next = next.With(ring[(self+1+i)%len(ring)])
	}
	return next
}
