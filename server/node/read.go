package node

import "github.com/disqo/disqo/store"

// The methods in this file change nothing.

// Get calls look with a job, which may be a finished one, under its shard's lock. The job's memory is valid only during the call. ok is false if the
// job is unknown.
func (n *Node) Get(id *store.ID, look func(*store.Job)) (ok bool) {
	n.byHash(id.Hash()).read(func(s *store.Shard) {
		var j *store.Job
		if j, ok = s.Show(id); ok {
			look(j)
		}
	})
	return ok
}

// WithheldAck is store.Shard.WithheldAck.
func (n *Node) WithheldAck(id *store.ID) (token int64, ok bool) {
	n.byHash(id.Hash()).read(func(s *store.Shard) { token, ok = s.WithheldAck(id) })
	return token, ok
}

// OrphanAck reports whether the node keeps an acknowledgement of a job that it does not know, and until when.
func (n *Node) OrphanAck(id *store.ID) (expires int64, ok bool) {
	n.byHash(id.Hash()).read(func(s *store.Shard) { expires, ok = s.OrphanAck(id) })
	return expires, ok
}

// Peek calls yield with up to count queued jobs, the next or the last to be delivered first, until yield returns false.
// yield runs under the shard's lock. If the queue changes meanwhile, a job may be shown twice or not at all.
func (n *Node) Peek(name []byte, count int, newest bool, yield func(*store.Job) bool) {
	sh := n.byQueue(name)
	for from := 0; from < count; {
		seen, want := 0, min(FetchBatch, count-from)
		sh.read(func(s *store.Shard) { seen = s.Peek(name, from, want, newest, yield) })
		if seen < want {
			return
		}
		from += seen
	}
}

// QueueLen returns how many jobs are in a queue.
func (n *Node) QueueLen(name []byte) (l int) {
	n.readSettled(n.byQueue(name), func(s *store.Shard) { l = s.Len(name) })
	return l
}

// Watch lets the end of a job be reported to Options.OnEnd. It returns at once how the job ended if that is known. ok is
// false if clients wait for too many jobs.
func (n *Node) Watch(id *store.ID) (outcome store.Outcome, ok bool) {
	n.applyUnlogged(n.byHash(id.Hash()), func(s *store.Shard, _ int64, fx *store.Effects) { outcome, ok = s.Watch(id, fx) })
	return outcome, ok
}

// HasDelivery reports whether a consumer still has the job of a delivery, which has a token.
func (n *Node) HasDelivery(id *store.ID, token int64) (has bool) {
	n.byHash(id.Hash()).read(func(s *store.Shard) { has = s.HasDelivery(id, token) })
	return has
}

// QueueStat returns the statistics of a queue. ok is false if there is no such queue.
func (n *Node) QueueStat(name []byte) (st store.QueueStat, ok bool) {
	n.byQueue(name).read(func(s *store.Shard) { st, ok = s.Stat(n.clock.Now(), name, false) })
	return st, ok
}

// PauseState returns in which directions a queue is paused.
func (n *Node) PauseState(name []byte) (p store.Pause) {
	n.byQueue(name).read(func(s *store.Shard) { p = s.PauseState(name) })
	return p
}

// Jobs returns how many jobs the node knows.
func (n *Node) Jobs() int { return n.sum((*store.Shard).Jobs) }

// Queues returns how many queues there are.
func (n *Node) Queues() int { return n.sum((*store.Shard).Queues) }

func (n *Node) sum(count func(*store.Shard) int) (total int) {
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) { total += count(s) })
	}
	return total
}

// Counts returns the numbers of jobs and events of all queues together.
func (n *Node) Counts() (sum store.Counts) {
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) {
			c := s.Counts()
			sum.Add(&c)
		})
	}
	return sum
}
