package leader

import (
	"sync"

	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// A job that the leader has delivered returns there if it does not reach its client. While the leader changes, no node may
// know of that delivery. So the client's node keeps the job's id until a leader has gathered the lists.

// returnsMax is how many ids are kept. Further jobs may have to wait for the end of their leases.
const returnsMax = 100_000

type returns struct {
	mu      sync.Mutex
	waiting []returned
}

type returned struct {
	id    jobid.ID
	lease int64
	turn  uint8
}

// GiveBack undoes a delivery of the leader that did not reach a client of this node. While there is no leader, up to returnsMax
// jobs wait for the next one.
func (l *Leader) GiveBack(id *jobid.ID, lease int64, turn uint8) {
	r, job := &l.returns, returned{*id, lease, turn}
	r.mu.Lock()
	waits := l.VacantSince() != 0 && len(r.waiting) < returnsMax
	if waits {
		r.waiting = append(r.waiting, job)
	}
	r.mu.Unlock()
	if !waits {
		l.giveBack(&job)
	}
}

func (l *Leader) giveBack(r *returned) {
	_ = l.shards.OnJob(&r.id, &shards.AOFPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		s.GiveBackToLeader(now, &r.id, r.lease, r.turn, fx)
	})
}

// giveBackWaiting returns the jobs that have waited for a leader, if there is one.
func (l *Leader) giveBackWaiting() {
	if l.VacantSince() != 0 {
		return
	}
	r := &l.returns
	r.mu.Lock()
	jobs := r.waiting
	r.waiting = nil
	r.mu.Unlock()
	for i := range jobs {
		l.giveBack(&jobs[i])
	}
}
