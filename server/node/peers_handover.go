package node

import (
	"errors"
	"slices"
	"sync"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// Only consumers can empty a full cluster. So a node that takes no new copies still takes the jobs that peers hand over
// for its consumers (YOURJOB):
//
//   - If it holds a copy of the job, that needs no memory and little of the log.
//   - It takes other jobs up to maxmemory.
//   - Above maxmemory, or if its disk is full, it takes them from a small reserve.
//
// The shard refuses a job that no consumer needs, unless its sender stops. Such a job is a new copy like any other.

const (
	handoverReserveBytes = 4 << 20 // the reserve; the last job may exceed it
	handoverReserveJobs  = 4096
	handoverLeewayShare  = 4 // the reserve is at most this part of the space that a full log keeps for acknowledgements
)

// handoverReserve has the jobs that were taken from the reserve, and may not be done yet.
type handoverReserve struct {
	mu    sync.Mutex // taken before the lock of a shard
	jobs  []reservedJob
	bytes int
}

type reservedJob struct {
	id    store.ID
	bytes int
}

// takeHandover lets a shard receive a YOURJOB. It returns false if the node has no space for the job, or leaves.
func (n *Node) takeHandover(sh *shard, from uint16, e wire.Envelope, m *wire.YourJob) bool {
	if m.ForLeader && n.Leads() && (m.Job.Pushed != 0 || n.Rules().For([]byte(m.Job.Queue)).Ordered()) { // a gap would break the order
		return n.takeElement(sh, from, e, &m.Copy)
	}
	if n.Leaving() {
		return false
	}
	need := forCopy(&m.Copy)
	if n.MemoryLevel() == 0 || !m.Stopping && n.pressure() != store.MemoryExceeded {
		taken, err := n.receiveCopy(sh, from, e, need, false)
		if err == nil || !errors.As(err, new(*aof.FullError)) {
			return taken
		}
	}
	if taken, err := n.receiveCopy(sh, from, e, reservation{need.bytes - len(m.Job.Body), aof.Urgent}, true); taken || err != nil {
		return taken
	}
	return !m.Stopping && n.takeFromReserve(sh, from, e, need)
}

// takeFromReserve is takeHandover for a job that needs the reserve.
func (n *Node) takeFromReserve(sh *shard, from uint16, e wire.Envelope, need reservation) bool {
	limit := handoverReserveBytes
	if j := n.journal.Load(); j != nil {
		limit = min(limit, int(j.log.Sizes().Leeway/handoverLeewayShare))
	}
	if need.bytes <= limit {
		need.class = aof.Urgent
	}
	r := &n.handoverReserve
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.usedUp(limit) {
		r.release(n.hasFinished)
	}
	if r.usedUp(limit) {
		return false
	}
	r.jobs, r.bytes = append(r.jobs, reservedJob{e.ID, need.bytes}), r.bytes+need.bytes
	taken, _ := n.receiveCopy(sh, from, e, need, false)
	return taken
}

func (r *handoverReserve) usedUp(limit int) bool {
	return r.bytes >= limit || len(r.jobs) >= handoverReserveJobs
}

// release gives back the space of finished jobs.
func (r *handoverReserve) release(finished func(*store.ID) bool) {
	r.jobs = slices.DeleteFunc(r.jobs, func(j reservedJob) bool {
		if !finished(&j.id) {
			return false
		}
		r.bytes -= j.bytes
		return true
	})
}

// hasFinished reports whether the node does not have the body of a job any more.
func (n *Node) hasFinished(id *store.ID) bool {
	finished := true
	n.Get(id, func(j *store.Job) { finished = j.State == store.Acked || j.State == store.Finished })
	return finished
}
