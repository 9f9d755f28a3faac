package leader

import (
	"slices"
	"sync"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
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
	lease unit.Millis
	turn  uint8
}

// GiveBack undoes a delivery of the leader that did not reach a client of this node. While there is no leader, up to returnsMax
// jobs wait for the next one.
func (l *Leader) GiveBack(id *jobid.ID, lease unit.Millis, turn uint8) {
	r := &l.returns
	job := returned{*id, lease, turn}
	r.mu.Lock()
	unserved := l.VacantSince() != 0 || l.Deferred().MayHaveJob(id)
	waits := unserved && len(r.waiting) < returnsMax
	if waits {
		r.waiting = append(r.waiting, job)
	}
	r.mu.Unlock()
	if !waits {
		l.giveBack(&job)
	}
}

func (l *Leader) giveBack(r *returned) {
	l.shards.OnJobEventually(r.id, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		s.GiveBackToLeader(now, &r.id, r.lease, r.turn, fx)
	})
}

// giveBackWaiting returns the jobs that have waited for a leader, if one serves their queues.
func (l *Leader) giveBackWaiting() {
	if l.VacantSince() != 0 {
		return
	}
	r := &l.returns
	r.mu.Lock()
	var jobs []returned
	deferred := l.Deferred()
	r.waiting = slices.DeleteFunc(r.waiting, func(job returned) bool {
		served := !deferred.MayHaveJob(&job.id)
		if served {
			jobs = append(jobs, job)
		}
		return served
	})
	if len(r.waiting) == 0 {
		r.waiting = nil
	}
	r.mu.Unlock()
	for i := range jobs {
		l.giveBack(&jobs[i])
	}
}
