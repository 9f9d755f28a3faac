package shards

import (
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The methods in this file change nothing.

// Get calls look with a job, which may be a finished one, under its shard's lock. The job's memory is valid only during the call. ok is false if the
// job is unknown.
func (ss *Shards) Get(id *jobid.ID, look func(*model.Job)) (ok bool) {
	ss.ByHash(id.Hash()).Read(func(s *store.Shard) {
		var j *model.Job
		if j, ok = s.Queues.Show(id); ok {
			look(j)
		}
	})
	return ok
}

// WithheldAck returns the token with which an unknown job was acknowledged, if the other nodes must not hear of that yet.
func (ss *Shards) WithheldAck(id *jobid.ID) (token int64, ok bool) {
	ss.ByHash(id.Hash()).Read(func(s *store.Shard) { token, ok = s.WithheldAck(id) })
	return token, ok
}

// OrphanAck reports whether the node keeps an acknowledgement of a job that it does not know, and until when.
func (ss *Shards) OrphanAck(id *jobid.ID) (expires unit.Millis, ok bool) {
	ss.ByHash(id.Hash()).Read(func(s *store.Shard) { expires, ok = s.OrphanAck(id) })
	return expires, ok
}

// Peek calls yield with up to count queued jobs, the next or the last to be delivered first, until yield returns false.
// yield runs under the shard's lock. If the queue changes meanwhile, a job may be shown twice or not at all.
func (ss *Shards) Peek(name []byte, count int, newest bool, yield func(*model.Job) bool) {
	sh := ss.ByQueue(name)
	for from := 0; from < count; {
		seen := 0
		want := min(FetchBatch, count-from)
		sh.Read(func(s *store.Shard) { seen = s.Queues.Peek(name, from, want, newest, yield) })
		if seen < want {
			return
		}
		from += seen
	}
}

// QueueLen returns how many jobs are in a queue.
func (ss *Shards) QueueLen(name []byte) (l int) {
	ss.ReadSettled(ss.ByQueue(name), func(s *store.Shard) { l = s.Queues.Len(name) })
	return l
}

// BeginFetch keeps the jobs of a queue for a command that fetches from it later.
func (ss *Shards) BeginFetch(name []byte) {
	ss.ApplyUnlogged(ss.ByQueue(name), func(s *store.Shard, now unit.Millis, _ *model.Effects) { s.Queues.BeginFetch(now, name) })
}

// EndFetch releases the jobs that the command has left. If the AOF has no space, the upkeep does that later.
func (ss *Shards) EndFetch(name []byte) {
	_ = ss.Apply(ss.ByQueue(name), ForJobs(1), &AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) { s.EndFetch(now, name, fx) })
}

// Watch lets the end of a job be reported to node.Options.OnEnd. It returns at once how the job ended if that is known. ok is
// false if clients wait for too many jobs.
func (ss *Shards) Watch(id *jobid.ID) (outcome wire.Outcome, ok bool) {
	ss.ApplyUnlogged(ss.ByHash(id.Hash()), func(s *store.Shard, _ unit.Millis, fx *model.Effects) { outcome, ok = s.Watch(id, fx) })
	return outcome, ok
}

// HasDelivery reports whether a consumer still has the job of a delivery, which has a token.
func (ss *Shards) HasDelivery(id *jobid.ID, token int64) (has bool) {
	ss.ByHash(id.Hash()).Read(func(s *store.Shard) { has = s.Table.HasDelivery(id, token) })
	return has
}

// QueueStat returns the statistics of a queue. ok is false if there is no such queue.
func (ss *Shards) QueueStat(name []byte) (st model.QueueStat, ok bool) {
	ss.ByQueue(name).Read(func(s *store.Shard) { st, ok = s.Queues.Stat(ss.clock.Now(), name, model.LiveQueues) })
	return st, ok
}

// AnyQueueStat is like QueueStat, but also finds a name that has jobs and no queue yet; see ScanQueues.
func (ss *Shards) AnyQueueStat(name []byte) (st model.QueueStat, ok bool) {
	ss.ByQueue(name).Read(func(s *store.Shard) { st, ok = s.Queues.Stat(ss.clock.Now(), name, model.AllQueues) })
	return st, ok
}

// QueueTimes returns how long the jobs of a queue have waited and run. ok is false if this node has delivered none.
func (ss *Shards) QueueTimes(name []byte) (t model.Times, ok bool) {
	ss.ByQueue(name).Read(func(s *store.Shard) { t, ok = s.Queues.TimesOf(name) })
	return t, ok
}

// PauseState returns in which directions a queue is paused.
func (ss *Shards) PauseState(name []byte) (p model.Pause) {
	ss.ByQueue(name).Read(func(s *store.Shard) { p = s.Queues.PauseState(name) })
	return p
}

// Jobs returns how many jobs the node knows.
func (ss *Shards) Jobs() int { return ss.Sum((*store.Shard).Jobs) }

// Queues returns how many queues there are.
func (ss *Shards) Queues() int {
	return ss.Sum(func(s *store.Shard) int { return s.Queues.NumLive() })
}

// Sum adds up a number of each shard.
func (ss *Shards) Sum(count func(*store.Shard) int) (total int) {
	for _, sh := range ss.all {
		sh.Read(func(s *store.Shard) { total += count(s) })
	}
	return total
}

// Counts returns the numbers of jobs and events of all queues together.
func (ss *Shards) Counts() (sum model.Counts) {
	for _, sh := range ss.all {
		sh.Read(func(s *store.Shard) {
			c := s.Queues.Counts()
			sum.Add(&c)
		})
	}
	return sum
}

// ExpiresAt returns when a list expires; 0 if it does not, or is empty.
func (ss *Shards) ExpiresAt(name []byte) (at unit.Millis) {
	ss.ReadSettled(ss.ByQueue(name), func(s *store.Shard) { at = s.Queues.ExpiresAt(name) })
	return at
}

// QueueOf returns the queue of a job that this node knows.
func (ss *Shards) QueueOf(id *jobid.ID) (queue string, ok bool) {
	ss.ByHash(id.Hash()).Read(func(s *store.Shard) { queue, ok = s.Queues.QueueOf(id) })
	return queue, ok
}

// FetchBatch is how many jobs are delivered, shown or put back before the shard's lock is released for a moment.
const FetchBatch = 64

// groupsBatch is how many groups are read before the shard's lock is released for a moment.
const groupsBatch = 256

// Groups returns up to count groups of a queue, in the order of their keys from a key on.
func (ss *Shards) Groups(name []byte, from string, count int) (list []model.GroupStat) {
	for more := true; more && len(list) < count; {
		ss.ReadSettled(ss.ByQueue(name), func(s *store.Shard) {
			from, more = s.Queues.Groups(ss.clock.Now(), name, from, min(groupsBatch, count-len(list)), func(g model.GroupStat) { list = append(list, g) })
		})
	}
	return list
}

// HasQueue reports whether a queue with this name takes memory, even if commands do not see it.
func (ss *Shards) HasQueue(name []byte) (has bool) {
	ss.ByQueue(name).Read(func(s *store.Shard) { has = s.HasQueue(name) })
	return has
}

// ReadSet calls look with a sorted set under its shard's lock, or returns model.ErrWrongType. It waits like ReadQueue.
func (ss *Shards) ReadSet(name []byte, look func(*store.SortedSet)) (err error) {
	ss.ReadQueue(name, func(s *store.Shard) {
		var set *store.SortedSet
		if set, err = s.Queues.SortedSet(name); err == nil {
			look(set)
		}
	})
	return err
}

// IsSortedSet reports whether a queue is one.
func (ss *Shards) IsSortedSet(name []byte) (is bool) {
	ss.ByQueue(name).Read(func(s *store.Shard) { is = s.Queues.IsSortedSet(name) })
	return is
}

// KeepsAsDead reports whether a job will be kept as a dead one when its TTL ends. It must be called in the callback that was given the
// view of the job, where the shard's lock is held.
func (ss *Shards) KeepsAsDead(j *model.Job) bool {
	return ss.ByHash(j.ID.Hash()).store.Queues.KeepsAsDead(&j.ID)
}
