package queueing

import (
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// The methods in this file change this node's copy of a job; commands for its owner are in package ownercall. After an error,
// usually because the AOF had no space, the job has not changed. The methods of store.Shard with the same names say more.

// AckAll acknowledges popped jobs at this node, and returns how many were known and not yet acknowledged. Neighbours in
// the same shard share one change.
// After an error, some of the jobs may be acknowledged; after store.ErrTooManyAcks, all that the node knows are.
func (qs *Queues) AckAll(jobs []jobid.ID, logged *shards.AOFPos) (acked int, err error) {
	var refused error
	for len(jobs) > 0 && err == nil {
		sh, k := qs.shards.ByHash(jobs[0].Hash()), 1
		for k < min(len(jobs), shards.FetchBatch) && qs.shards.ByHash(jobs[k].Hash()) == sh {
			k++
		}
		err = qs.shards.Apply(sh, shards.ForJobs(k), logged, func(s *store.Shard, now int64, fx *store.Effects) {
			for i := 1; i < k; i++ {
				s.Expect(&jobs[i])
			}
			for i := range jobs[:k] {
				switch ok, err := s.AckPop(now, &jobs[i], fx); {
				case ok:
					acked++
				case err != nil:
					refused = err
				}
			}
		})
		jobs = jobs[k:]
	}
	return acked, shards.FirstError(err, refused)
}

// Delete removes a job from this node only, and reports whether it was known.
func (qs *Queues) Delete(id *jobid.ID, logged *shards.AOFPos) (ok bool, err error) {
	err = qs.shards.OnJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.Delete(now, id, fx) })
	return ok, err
}

// Return takes back a delivery that never reached its consumer, and reports whether it did. lease and turn are
// NextQueue and Turn of the delivered job. If the AOF has no space, the job is queued again when its lease ends.
func (qs *Queues) Return(id *jobid.ID, lease int64, turn uint8) (ok bool) {
	_ = qs.shards.OnJob(id, &shards.AOFPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		ok = s.Return(now, id, lease, turn, fx)
	})
	return ok
}

// FreeKeptKey frees the unique key that this node keeps of a job that has ended.
func (qs *Queues) FreeKeptKey(id *jobid.ID, logged *shards.AOFPos) error {
	return qs.shards.OnJob(id, logged, func(s *store.Shard, _ int64, fx *store.Effects) { s.FreeKeptKey(id, fx) })
}
