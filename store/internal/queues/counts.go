package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// count adds n to the count of a job's class. Queued and dead jobs are counted for the shard only, since their
// queue knows their number. Active jobs are not counted: they are the rest.
func (s *Registry) count(h jobid.Handle, j *table.Slot, n int) {
	if n < 0 { // each change of a job begins so; insert touches for new jobs
		s.touched.touch(j.Queue())
	}
	if s.table.IsHeldBack(h, j) {
		s.countHeldBack(j.Queue(), n)
	}
	switch j.State() {
	case jobstate.Queued:
		s.counts.Jobs[model.ClassQueued] += n
	case jobstate.Dead:
		s.counts.Jobs[model.ClassDead] += n
		s.deadBodies += int64(n) * int64(j.BodyLen())
		s.countDead(h, n > 0)
	case jobstate.Leased, jobstate.Spent:
		q := s.queues[j.Queue()]
		q.leased += int32(n)
		if s.table.KindOf(h, j).IsPopped() {
			q.list.popped += int32(n)
		}
	case jobstate.Delayed, jobstate.BackingOff:
		s.queues[j.Queue()].retrying += s.table.MarkRetrying(h, n > 0 && s.table.HasFailed(h))
		fallthrough
	case jobstate.WaitRepl, jobstate.Acked:
		k := j.State().Class()
		s.counts.Jobs[k] += n
		s.queues[j.Queue()].counts.Jobs[k] += n
	case jobstate.Locating:
		s.queues[j.Queue()].locating += int32(n)
		fallthrough
	default:
		if c := s.table.Copies(h); c != nil {
			s.countStandby(h, j, c, n)
		}
	}
}

func (s *Registry) countHeldBack(queue uint32, n int) {
	s.heldBack[queue] += n
	if s.heldBack[queue] == 0 {
		delete(s.heldBack, queue)
	}
}

// countsOf returns all counts of a queue.
func (q *Queue) countsOf() model.Counts {
	c := q.counts
	if q.live {
		c.Jobs[model.ClassQueued] = q.jobs.Len()
	}
	if q.dead != nil {
		c.Jobs[model.ClassDead] = q.dead.Len()
	}
	c.FillActive(int(q.refs))
	return c
}

// Counts returns the counts of all queues of the shard.
func (s *Registry) Counts() model.Counts {
	c := s.counts
	c.FillActive(s.table.SlotsInUse())
	return c
}

// CountEvent counts an event for a queue and for the shard.
func (s *Registry) CountEvent(q *Queue, e model.Event) {
	q.counts.Events[e]++
	s.counts.Events[e]++
}

// CountJobEvent counts an event for the queue of a job and for the shard.
func (s *Registry) CountJobEvent(j *table.Slot, e model.Event) { s.CountEvent(s.queues[j.Queue()], e) }

// DeadBytes returns how much of Usage.Jobs the dead jobs take at least.
func (s *Registry) DeadBytes() int64 {
	return s.deadBodies + int64(s.counts.Jobs[model.ClassDead])*(table.JobCost+table.AttributesSize)
}

// Resting returns the number of resting copies.
func (s *Registry) Resting() int { return s.resting }

// MayHave reports whether a queue may have jobs of some classes.
func (q *Queue) MayHave(which model.Classes) bool {
	left := int(q.inherited.Queued + q.inherited.Delayed)
	for k, n := range q.countsOf().Jobs {
		if which>>k&1 != 0 {
			left += n
		}
	}
	return left > 0
}

// JobsIn returns the number of the shard's jobs in a class other than ClassActive.
func (s *Registry) JobsIn(k model.Class) int { return s.counts.Jobs[k] }
