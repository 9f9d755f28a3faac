package node

import (
	"github.com/disqo/disqo/store"
)

// The methods in this file change this node's copy of a job; commands for its owner go through Run. After an error,
// usually because the log had no space, the job has not changed. The methods of store.Shard with the same names say more.

// onJob applies a change to the shard of a job.
func (n *Node) onJob(id *store.ID, logged *LogPos, do change) error {
	return n.apply(n.byHash(id.Hash()), forJobs(1), logged, do)
}

// Delivered is the id of a job, with the token of a delivery or 0.
type Delivered struct {
	ID    store.ID
	Token int64
}

// AckAll acknowledges popped jobs at this node, and returns how many were known and not yet acknowledged. Neighbours in
// the same shard share one change.
// After an error, some of the jobs may be acknowledged; after store.ErrTooManyAcks, all that the node knows are.
func (n *Node) AckAll(jobs []Delivered, logged *LogPos) (acked int, err error) {
	var refused error
	for len(jobs) > 0 && err == nil {
		sh, k := n.byHash(jobs[0].ID.Hash()), 1
		for k < min(len(jobs), FetchBatch) && n.byHash(jobs[k].ID.Hash()) == sh {
			k++
		}
		err = n.apply(sh, forJobs(k), logged, func(s *store.Shard, now int64, fx *store.Effects) {
			for i := 1; i < k; i++ {
				s.Expect(&jobs[i].ID)
			}
			for i := range jobs[:k] {
				switch ok, err := s.AckDelivery(now, &jobs[i].ID, jobs[i].Token, fx); {
				case ok:
					acked++
				case err != nil:
					refused = err
				}
			}
		})
		jobs = jobs[k:]
	}
	return acked, firstError(err, refused)
}

// Delete removes a job from this node only, and reports whether it was known.
func (n *Node) Delete(id *store.ID, logged *LogPos) (ok bool, err error) {
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.Delete(now, id, fx) })
	return ok, err
}

// Return takes back a delivery that never reached its consumer, and reports whether it did. lease and turn are
// NextQueue and Turn of the delivered job. If the log has no space, the job is queued again when its lease ends.
func (n *Node) Return(id *store.ID, lease int64, turn uint8) (ok bool) {
	_ = n.onJob(id, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		ok = s.Return(now, id, lease, turn, fx)
	})
	return ok
}
