package stats

import (
	"github.com/disqo/disqo/cluster/rendezvous"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// The callers of the methods in this file hold Cluster.mu.

// table has a row for each queue of the cluster.
type table struct {
	byName  map[string]*row
	rows    []*row // nil at the free places. A row keeps its place, so a walk can release the lock
	free    []int32
	sources map[nodeset.ID]*source
	nobody  *source // collects if all members leave, and has the totals that this node no longer updates

	unsummed []*row          // those whose parts have changed
	quotas   map[string]bool // queues with a quota that have changed since TakeQuotaChanges
	fullAt   unit.Millis     // when there was last no space for a row; 0: not lately
	walk     walk
}

// row has all that this node knows about a queue.
type row struct {
	name   string
	own    Queue   // the statistics of this node
	sentTo *source // the collector that has them, or nil
	parts  []part  // those of other nodes, if this node is the collector, or was
	total  *part   // those of the cluster, or nil

	collector *source
	view      uint32 // the Cluster.view in which that is the collector
	place     int32  // in table.rows
	paused    bool   // at this node
	unsummed  bool   // it is in table.unsummed
}

// part has statistics, and which node has sent them when.
type part struct {
	from *source
	at   unit.Millis
	Queue
}

// source is a node that sends or receives statistics. repair.go explains the digests.
type source struct {
	Member
	isMember     bool
	hasAllFields bool // since its start, it has sent entries with numFields numbers
	out          writer

	ownSent     digest      // of this node's statistics that it collects
	held        digest      // of the parts and totals that came from it
	confirmedAt unit.Millis // when its digest last matched held
	needsRepeat bool        // the next walk sends it everything
	repeating   bool        // the present walk does
}

func (c *Cluster) source(id nodeset.ID) *source {
	s := c.sources[id]
	if s == nil {
		s = &source{ID: id, out: writer{send: func(payload []byte) { c.node.Send(id, payload) }}}
		c.sources[id] = s
	}
	return s
}

func (t *table) addRow(name string) *row {
	r := &row{name: name, place: int32(len(t.rows))}
	if k := len(t.free) - 1; k >= 0 {
		r.place = t.free[k]
		t.free = t.free[:k]
	} else {
		t.rows = append(t.rows, nil)
	}
	t.rows[r.place] = r
	t.byName[name] = r
	return r
}

// release removes a row if it is empty.
func (t *table) release(r *row) {
	if r.exists() || len(r.parts) > 0 || r.unsummed {
		return
	}
	delete(t.byName, r.name)
	t.rows[r.place] = nil
	t.free = append(t.free, r.place)
	if len(t.byName) == 0 { // a map does not shrink
		t.byName = map[string]*row{}
		t.rows = nil
		t.free = nil
	}
}

// exists reports whether clients see the queue.
func (r *row) exists() bool { return r.total != nil || r.paused || r.own != Queue{} }

// best returns the totals of a queue. A new queue has none yet, so then it returns the statistics of this node.
func (r *row) best() *Queue {
	if r.total != nil {
		return &r.total.Queue
	}
	return &r.own
}

// memory returns the bytes of a queue in the cluster. They are at least those of this node.
func (r *row) memory() int64 { return max(r.best().Memory, r.own.Memory) }

// shown returns what clients see of a queue.
func (r *row) shown() Queue {
	q := r.best().atLeastZero()
	q.Memory = r.memory()
	return q
}

// collectorOf returns the collector of a queue.
func (c *Cluster) collectorOf(r *row) *source {
	if len(c.collectors) == 0 || len(r.name) > model.LongName {
		return c.nobody
	}
	if r.view != c.view {
		highest := uint64(0)
		for _, s := range c.collectors {
			if w := rendezvous.Weight(r.name, s.ID[:]); w >= highest {
				highest = w
				r.collector = s
				r.view = c.view
			}
		}
	}
	return r.collector
}

// noteChange is called before and after a change of what clients see of a queue.
func (c *Cluster) noteChange(r *row) {
	c.version++
	if r.total != nil && r.total.Copies > 0 {
		c.quotas[r.name] = true
	}
}
