package protocol

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// If a node spread its copies over all peers, each write to a link would carry less in a larger cluster. So a job that will end soon
// gets its copies at the nodes that it is likely to move to, and then at this node's partners. Other jobs get random nodes, which
// keeps the memory balanced and lets all nodes share a repair.
//
// The partners are the next nodes on a circle. All nodes compute the same circle, so each is the partner of equally many. Nothing else
// depends on that agreement.

// circleLasts is after how many milliseconds the nodes get another order.
const circleLasts = 2000

// circle has the peers that take copies, beginning after this node.
type circle struct {
	period unit.Millis
	peers  nodeset.Set
	order  []nodeset.Node
}

// partners returns some peers in the order in which they should get copies.
func (s *Shard) partners(now unit.Millis, peers nodeset.Set) []nodeset.Node {
	c := &s.circle
	if period := now / circleLasts; period != c.period || !peers.In(c.peers) || !c.peers.In(peers) {
		position := func(n nodeset.Node) uint64 {
			id := s.Table.Limits().Nodes.ID(n)
			return model.Mix(binary.BigEndian.Uint64(id[:]) + uint64(period))
		}
		own := position(nodeset.Self)
		*c = circle{period, peers, slices.SortedFunc(peers.Each, func(a, b nodeset.Node) int { return cmp.Compare(position(a)-own, position(b)-own) })}
	}
	return c.order
}

// pickPartners returns up to n nodes for the copies of a new job that will end soon. If there are zones, each is in another one, in which
// no node of have is.
func (s *Shard) pickPartners(now unit.Millis, j *table.Slot, n int, have nodeset.Set) (out nodeset.Set) {
	v := s.Table.View()
	if j.HasDelay() || v.Available().Len() <= n {
		return out
	}
	takers, flows := s.Queues.JobQueue(j).Flow(now)
	if !flows {
		return out
	}
	able := v.Available().And(v.Reachable).Minus(v.Full).Minus(s.refusing(now))
	partners := s.partners(now, able)
	for ; n > 0; n-- {
		able = v.Zones.Apart(able, have.Or(out)).Minus(out)
		switch from := takers.And(able); {
		case !from.Empty():
			out = out.With(s.Table.AnyOf(from))
		case !able.Empty():
			out = out.With(partners[slices.IndexFunc(partners, able.Has)])
		}
	}
	return out
}
