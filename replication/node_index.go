package replication

import (
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/store"
)

const (
	// nodesMax limits the nodes that have a number. So many members may come and go while the process runs.
	nodesMax = 1 << 15
	// othersMax limits those of them that were never members. Messages and logs may name nodes that gossip has not
	// reported yet, or that were forgotten: up to as many as a cluster can have. Invented nodes must not use up the
	// numbers of members.
	othersMax = 1 << 12
)

// NodeIndex gives each node a short number when the node is first named; see store.NodeIndex. This node has the
// number store.Self. Safe for concurrent use.
type NodeIndex struct {
	members atomic.Pointer[NodeMap[uint16]] // this node and the current members
	ids     atomic.Pointer[[]store.NodeID]  // the id of each number; published elements never change

	mu      sync.Mutex // held to replace members or ids
	numbers map[store.NodeID]uint16
	others  map[store.NodeID]struct{} // nodes that were never members
}

// NewNodeIndex returns an index that contains only this node.
func NewNodeIndex(self store.NodeID) *NodeIndex {
	x := &NodeIndex{}
	x.Reset(self)
	return x
}

// Reset forgets all nodes except this one, which may have a new id. All sets of nodes that were made before become
// invalid.
func (x *NodeIndex) Reset(self store.NodeID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.numbers, x.others = map[store.NodeID]uint16{self: store.Self}, map[store.NodeID]struct{}{}
	x.ids.Store(&[]store.NodeID{self})
	x.members.Store(NewNodeMap(map[store.NodeID]uint16{self: store.Self}))
}

// Members sets the current members of the cluster, and returns their numbers. The number is store.Self for this node
// itself, and for nodes that exceed nodesMax.
func (x *NodeIndex) Members(ids []store.NodeID) []uint16 {
	x.mu.Lock()
	defer x.mu.Unlock()
	self := (*x.ids.Load())[store.Self]
	members := map[store.NodeID]uint16{self: store.Self}
	list := make([]uint16, len(ids))
	for i, id := range ids {
		n, ok := x.numbers[id]
		if !ok {
			n, ok = x.add(id)
		}
		if ok {
			list[i], members[id] = n, n
			delete(x.others, id)
		}
	}
	x.members.Store(NewNodeMap(members))
	return list
}

// Number implements store.NodeIndex.
func (x *NodeIndex) Number(id store.NodeID) (uint16, bool) {
	if n, ok := x.members.Load().Get(id); ok {
		return n, true
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if n, ok := x.numbers[id]; ok {
		return n, true
	}
	if len(x.others) >= othersMax {
		return 0, false
	}
	n, ok := x.add(id)
	if ok {
		x.others[id] = struct{}{}
	}
	return n, ok
}

// Find returns the number of a node, if it has one.
func (x *NodeIndex) Find(id store.NodeID) (uint16, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	n, ok := x.numbers[id]
	return n, ok
}

// add gives a number to a node that has none. The caller holds mu.
func (x *NodeIndex) add(id store.NodeID) (uint16, bool) {
	was := *x.ids.Load()
	if len(was) >= nodesMax {
		return 0, false
	}
	ids := append(was, id) // appends after the published elements, which stay as they are
	x.ids.Store(&ids)
	n := uint16(len(was))
	x.numbers[id] = n
	return n, true
}

// ID implements store.NodeIndex. If no node has the number, it returns the zero id.
func (x *NodeIndex) ID(number uint16) store.NodeID {
	if ids := *x.ids.Load(); int(number) < len(ids) {
		return ids[number]
	}
	return store.NodeID{}
}
