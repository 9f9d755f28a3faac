package node

import (
	"github.com/disqo/disqo/store"
)

// The methods in this file change one job, which the caller names by its id. After an error, usually because the log
// had no space, the job has not changed. The methods of store.Shard with the same names say more.

// onJob applies a change to the shard of a job.
func (n *Node) onJob(id *store.ID, logged *LogPos, do change) error {
	return n.apply(n.byHash(id.Hash()), forJobs(1), logged, do)
}

// Ack acknowledges a job. It reports whether the job was known and not yet acknowledged. With the token of a delivery, it
// does nothing after a later one.
func (n *Node) Ack(id *store.ID, token int64, logged *LogPos) (ok bool, err error) {
	acked, err := n.AckAll([]Delivered{{*id, token}}, logged)
	return acked > 0, err
}

// Delivered is the id of a job, with the token of a delivery or 0.
type Delivered struct {
	ID    store.ID
	Token int64
}

// AckAll is Ack for many jobs, and returns how many it has acknowledged. Neighbours in the same shard share one change.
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

// FastAck removes a job from all nodes and reports whether it was known here. It notifies the other nodes once, and does
// not wait for answers. A node that does not get the message keeps the job.
func (n *Node) FastAck(id *store.ID, logged *LogPos) (ok bool, err error) {
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.FastAck(now, id, fx) })
	return ok, err
}

// Delete removes a job from this node only, and reports whether it was known.
func (n *Node) Delete(id *store.ID, logged *LogPos) (ok bool, err error) {
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.Delete(now, id, fx) })
	return ok, err
}

// Discard deletes a job at all its holders, and reports whether it did.
func (n *Node) Discard(id *store.ID, logged *LogPos) (ok bool, err error) {
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.Discard(now, id, fx) })
	return ok, err
}

// Enqueue queues an active job, and reports whether it did.
func (n *Node) Enqueue(id *store.ID, logged *LogPos) (ok bool, err error) {
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.Enqueue(now, id, fx) })
	return ok, err
}

// Dequeue takes a job out of its queue without a delivery, and reports whether it did.
func (n *Node) Dequeue(id *store.ID, logged *LogPos) (ok bool, err error) {
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.Dequeue(now, id, fx) })
	return ok, err
}

// Promote changes the priority of a job. It reports whether the job was known and not yet acknowledged.
func (n *Node) Promote(id *store.ID, priority uint32, logged *LogPos) (ok bool, err error) {
	var refused error
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		refused = s.CheckPriority(id)
		ok = refused == nil && s.Promote(id, priority, fx)
	})
	return ok, firstError(err, refused)
}

// KickJob puts a dead job back into its queue, and reports whether it was dead.
func (n *Node) KickJob(id *store.ID, logged *LogPos) (ok bool, err error) {
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) { ok = s.KickJob(now, id, fx) })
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

// Delivery says which delivery of a job a consumer's command is about. The zero value means any delivery.
type Delivery struct {
	Known bool
	Turn  uint8 // Turn of the delivered Job
	Token int64 // instead of both, if the consumer has one
}

// LatestOf returns the latest delivery of a job in a list of deliveries. It returns the zero Delivery if there is none.
func LatestOf(id *store.ID, among *store.Deliveries) Delivery {
	turn, ok := among.Latest(id)
	return Delivery{Known: ok, Turn: turn}
}

// onDelivery applies the command of a consumer to its job. It does nothing if the command comes too late: the lease of
// the delivery has ended, and another consumer has got the job. reason is a text for the log, or nil.
func (n *Node) onDelivery(id *store.ID, d Delivery, reason []byte, logged *LogPos, do change) error {
	need := forJobs(1)
	need.bytes += len(reason)
	return n.apply(n.byHash(id.Hash()), need, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		late := d.Known && s.Superseded(id, d.Turn)
		if d.Token != 0 {
			late = s.Outdated(id, d.Token)
		}
		if !late {
			do(s, now, fx)
		}
	})
}

// Working starts the lease of a job anew and returns its length in seconds. retry is 0 if another consumer has the job.
func (n *Node) Working(id *store.ID, d Delivery, logged *LogPos) (retry uint32, err error) {
	var refused error
	err = n.onDelivery(id, d, nil, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		retry, refused = s.WorkingOn(now, id, d.Token, fx)
	})
	return retry, firstError(err, refused)
}

// Nack gives a job back because its consumer failed, and reports whether it did. how may be nil.
func (n *Node) Nack(id *store.ID, d Delivery, how *store.Refusal, logged *LogPos) (ok bool, err error) {
	var reason []byte
	if how != nil {
		reason = how.Reason
	}
	var refused error
	err = n.onDelivery(id, d, reason, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		refused = s.CheckRefusal(id, how)
		ok = refused == nil && s.Nack(now, id, how, fx)
	})
	return ok, firstError(err, refused)
}

// Bury makes a job dead, and reports whether it did. reason may be empty.
func (n *Node) Bury(id *store.ID, d Delivery, reason []byte, logged *LogPos) (ok bool, err error) {
	err = n.onDelivery(id, d, reason, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		ok = s.Bury(now, id, reason, fx)
	})
	return ok, err
}
