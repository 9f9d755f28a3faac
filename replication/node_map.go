package replication

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/nodeset"
)

// fewNodes is up to how many nodes a NodeMap searches without hashing.
const fewNodes = 12

// NodeMap is a map from nodes to values that does not change. Each message looks up several nodes, and most clusters are so
// small that comparing the ids is faster than hashing one.
type NodeMap[V any] struct {
	All map[nodeset.ID]V
	few []nodeEntry[V] // the same, if there are few
}

type nodeEntry[V any] struct {
	id    idWords
	value V
}

// idWords is a node's id in a form that is compared without a call.
type idWords struct {
	first, second uint64
	last          uint32
}

func wordsOf(id *nodeset.ID) idWords {
	return idWords{binary.LittleEndian.Uint64(id[:]), binary.LittleEndian.Uint64(id[8:]), binary.LittleEndian.Uint32(id[16:])}
}

// NewNodeMap returns a NodeMap that takes over all, which may be nil.
func NewNodeMap[V any](all map[nodeset.ID]V) *NodeMap[V] {
	m := &NodeMap[V]{All: all}
	if len(all) <= fewNodes {
		for id, value := range all {
			m.few = append(m.few, nodeEntry[V]{wordsOf(&id), value})
		}
	}
	return m
}

// Get returns the value of a node, and whether it has one.
func (m *NodeMap[V]) Get(id *nodeset.ID) (value V, ok bool) {
	if m.few == nil {
		value, ok = m.All[*id]
		return value, ok
	}
	w := wordsOf(id)
	for i := range m.few {
		if e := &m.few[i]; e.id.first == w.first && e.id.second == w.second && e.id.last == w.last {
			return e.value, true
		}
	}
	return value, false
}
