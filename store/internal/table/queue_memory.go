package table

import (
	"iter"
	"maps"

	"github.com/disqo/disqo/store/model"
)

// queueAccounts has the memory of each queue. Keys and finished jobs can outlive their queue, and with it its number.
type queueAccounts struct {
	jobs           []int64 // by the number of the queue
	keys, finished bytesByName
	scarceResults  [model.ScarceCopies]bytesByName // the parts of finished that are in jobs with one holder, and with two
}

func newQueueAccounts(queues int) queueAccounts {
	return queueAccounts{make([]int64, queues), bytesByName{}, bytesByName{}, [...]bytesByName{{}, {}}}
}

// bytesByName has no entries with 0.
type bytesByName map[string]int64

func (b bytesByName) add(queue string, bytes int64) {
	if sum := b[queue] + bytes; sum != 0 {
		b[queue] = sum
	} else {
		delete(b, queue)
	}
}

// AddQueueNumber makes the next number of a queue usable for jobs.
func (s *Table) AddQueueNumber() { s.byQueue.jobs = append(s.byQueue.jobs, 0) }

// charge adds bytes to Used and to the queue of a job. Negative bytes are freed.
func (s *Table) charge(j *Slot, bytes int64) {
	s.used += bytes
	s.byQueue.jobs[j.queue] += bytes
}

// chargeExtra is like charge, for a part of ExtraBytes.
func (s *Table) chargeExtra(j *Slot, bytes int64) {
	s.charge(j, bytes)
	s.extra += bytes
}

// chargeKey is like charge, for a unique key.
func (s *Table) chargeKey(queue string, bytes int64) {
	s.account(&s.usage.Keys, bytes)
	s.byQueue.keys.add(queue, bytes)
	s.touchQueue(queue)
}

// chargeFinished is like charge, for a finished job.
func (s *Table) chargeFinished(queue string, bytes int64) {
	s.account(&s.usage.Finished, bytes)
	s.byQueue.finished.add(queue, bytes)
	s.touchQueue(queue)
}

// MemoryOf returns the memory of the queue with this number and name.
func (s *Table) MemoryOf(num uint32, name string) model.QueueMemory {
	return model.QueueMemory{Name: name, Jobs: s.byQueue.jobs[num] + s.byQueue.keys[name], Finished: s.byQueue.finished[name]}
}

// MemoryOfDropped returns the memory that remains of a queue that does not exist. The result has no name.
func (s *Table) MemoryOfDropped(name []byte) model.QueueMemory {
	return model.QueueMemory{Jobs: s.byQueue.keys[string(name)], Finished: s.byQueue.finished[string(name)]}
}

// verifyQueueAccounts compares the accounts with a recount, which has the jobs already.
func (s *Table) verifyQueueAccounts(sum queueAccounts) error {
	for num, bytes := range sum.jobs {
		if bytes != s.byQueue.jobs[num] {
			return Broken("the jobs of queue %d use %d bytes, %d are accounted", num, bytes, s.byQueue.jobs[num])
		}
	}
	for queue, bytes := range s.keys.Costs {
		sum.keys.add(queue, bytes)
	}
	for _, f := range s.finished.Places() {
		if f != nil {
			sum.finished.add(f.Job.Queue, f.Cost())
		}
	}
	if !maps.Equal(sum.keys, s.byQueue.keys) || !maps.Equal(sum.finished, s.byQueue.finished) {
		return Broken("keys and finished jobs use %v and %v, accounted are %v and %v", sum.keys, sum.finished, s.byQueue.keys, s.byQueue.finished)
	}
	return nil
}

// QueuesOfResults returns the queues that have a finished job with so many holders. Above model.ScarceCopies, any finished job counts.
func (s *Table) QueuesOfResults(holders int) iter.Seq[string] {
	if holders > model.ScarceCopies {
		return maps.Keys(s.byQueue.finished)
	}
	return maps.Keys(s.byQueue.scarceResults[holders-1])
}
