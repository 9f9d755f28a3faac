package queueing

import (
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// The methods in this file change this node's copy of a job; commands for its owner are in package ownercall. After an error,
// usually because the AOF had no space, the job has not changed. The methods of store.Shard with the same names say more.

// AckAll acknowledges popped jobs at this node, and returns how many were known and not yet acknowledged. Neighbours in
// the same shard share one change.
// After an error, some of the jobs may be acknowledged; after model.ErrTooManyAcks, all that the node knows are.
func (qs *Queues) AckAll(jobs []jobid.ID, logged *shards.AOFPos) (acked int, err error) {
	var refused error
	for len(jobs) > 0 && err == nil {
		sh := qs.shards.ByHash(jobs[0].Hash())
		k := 1
		for k < min(len(jobs), shards.FetchBatch) && qs.shards.ByHash(jobs[k].Hash()) == sh {
			k++
		}
		err = qs.shards.Apply(sh, shards.ForJobs(k), logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			for i := 1; i < k; i++ {
				s.Table.Expect(&jobs[i])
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
	err = qs.shards.OnJob(id, logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) { ok = s.Delete(now, id, fx) })
	return ok, err
}

// DeleteUnfinished is Delete, but spares a job that has ended, with its result and its key.
func (qs *Queues) DeleteUnfinished(id *jobid.ID, logged *shards.AOFPos) (ok bool, err error) {
	err = qs.shards.OnJob(id, logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		ok = s.Queues.IsUnfinished(id) && s.Delete(now, id, fx)
	})
	return ok, err
}

// Return takes back a delivery that never reached its consumer, as soon as the AOF has space for that. lease and turn are
// NextQueue and Turn of the delivered job.
func (qs *Queues) Return(id jobid.ID, lease unit.Millis, turn uint8) {
	qs.shards.OnJobEventually(id, func(s *store.Shard, now unit.Millis, fx *model.Effects) { s.Return(now, &id, lease, turn, fx) })
}

// FreeKeptKey frees the unique key that this node keeps of a job that has ended.
func (qs *Queues) FreeKeptKey(id *jobid.ID, logged *shards.AOFPos) error {
	return qs.shards.OnJob(id, logged, func(s *store.Shard, _ unit.Millis, fx *model.Effects) { s.FreeKeptKey(id, fx) })
}
