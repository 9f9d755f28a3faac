package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// A retry often has a slightly longer body than its job. Handovers can take the node of the workers above maxmemory, and it would stay
// there if it refused all such retries. So there, bodies may grow by table.PartReserve in each shard. A job returns its part when it ends.

// grownBodyCost is what an entry of the reserve itself takes, in bytes.
const grownBodyCost = 64

// bodyReserve has the jobs whose bodies have grown while the node was above maxmemory.
type bodyReserve struct {
	taken map[jobid.ID]int // bytes
	total int
}

// excessGrowth returns the bytes that a new body adds to a node above maxmemory. It is 0 at any other node.
func (s *Shard) excessGrowth(h jobid.Handle, body []byte) int {
	if s.Table.Pressure() != model.MemoryExceeded {
		return 0
	}
	return max(0, len(body)-int(s.Table.Slot(h).BodyLen()))
}

// bodyReserveHas reports whether a body may grow by so many bytes.
func (s *Shard) bodyReserveHas(growth int) bool {
	r := &s.bodyReserve
	if growth == 0 || r.total+growth <= table.PartReserve {
		return true
	}
	for id, bytes := range r.taken {
		if !s.Table.Lives(&id) {
			delete(r.taken, id)
			r.total -= bytes
		}
	}
	return r.total+growth <= table.PartReserve
}

// take notes that the body of a job grows by so many bytes.
func (r *bodyReserve) take(id jobid.ID, growth int) {
	if growth == 0 {
		return
	}
	if r.taken == nil {
		r.taken = map[jobid.ID]int{}
	}
	if r.taken[id] == 0 {
		growth += grownBodyCost
	}
	r.taken[id] += growth
	r.total += growth
}
