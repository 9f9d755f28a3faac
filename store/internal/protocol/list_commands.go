package protocol

import (
	"github.com/disqo/disqo/store/internal/pace"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// These methods do what the list commands of clients ask for.

// Push adds jobs to one list, all of them or none, and then serves its waiting consumers. With existing, it adds them
// only if a job is queued. It returns the length of the list, and for how many jobs the producer must wait.
//
// Unlike a job of Add, an element is queued before its copies exist, so all commands see the whole push at once. Only
// the answer waits: the Adder is told when an element has its copies, is gone, or no other node takes one.
func (s *Shard) Push(now unit.Millis, specs []model.Spec, existing bool, fx *model.Effects) (length, waiting int, err error) {
	name := specs[0].Queue
	if existing && s.Queues.Len(name) == 0 {
		return 0, 0, nil
	}
	if len(specs) > 1 {
		if err := s.admitAll(now, specs); err != nil {
			return 0, 0, err
		}
	}
	var q *queues.Queue
	for i := range specs {
		if s.Table.Observer() != nil {
			s.Table.Observer().Adds(specs[i])
		}
		var waits bool
		if q, waits, err = s.add(now, &specs[i], fx); err != nil {
			s.undoPush(now, specs[:i], fx)
			return 0, 0, err
		}
		if waits {
			waiting++
		}
	}
	length = q.Len()
	s.serveWaiters(now, q, fx)
	return length, waiting, nil
}

// admitAll refuses a push that fits only in part, before it adds anything. Taking elements back would leave them as finished jobs
// under KEEP, and would also delete those of another attempt at the push.
func (s *Shard) admitAll(now unit.Millis, specs []model.Spec) error {
	load := model.Load{Jobs: int64(len(specs))}
	for i := range specs {
		load.Bytes += int64(len(specs[i].Body))
	}
	return s.Queues.PreparePush(now, specs[0].Queue, load, specs[0].Unheld)
}

// undoPush removes the first elements of a push that has failed. Nobody has seen them.
func (s *Shard) undoPush(now unit.Millis, added []model.Spec, fx *model.Effects) {
	for i := range added {
		h := s.Table.Handle(&added[i].ID)
		delete(s.adders, h)
		s.discard(now, h, fx)
	}
}

// Remove deletes the job at a position of a list, which counts from the given end. The position must exist. total is how
// many jobs the command deletes. Only a very large one is paced: a steady stream of small ones must not fall behind.
func (s *Shard) Remove(now unit.Millis, name []byte, side model.Side, at, total int, fx *model.Effects) {
	q := s.Queues.Lookup(name)
	s.removeJob(now, q, q.At(side, at), total, fx)
}

// removeJob deletes one of total elements. If these are many, their holders are told at a limited pace.
func (s *Shard) removeJob(now unit.Millis, q *queues.Queue, h jobid.Handle, total int, fx *model.Effects) {
	if total > pace.Burst {
		s.purgeJob(now, h, q, model.Purgeable, fx)
		return
	}
	s.Queues.CountEvent(q, model.EventPurged)
	s.discard(now, h, fx)
}

// SetFilledBy says at which end producers add to a list; 0 leaves that to the next push or pop. It reports whether the list has queued
// jobs. If not, the next push decides in any case.
func (s *Shard) SetFilledBy(now unit.Millis, name []byte, side model.Side, fx *model.Effects) bool {
	q := s.Queues.Lookup(name)
	if q == nil {
		return false
	}
	if q.HasQueuedJobs() {
		s.Queues.DecideDirection(q, side, fx)
		if s.Table.IsRecording() && q.Tail() != 0 {
			fx.Journal.Awaited = true
		}
	} else {
		s.Queues.ForgetDirection(q, fx)
	}
	s.announceTurn(now, q, fx)
	return q.HasQueuedJobs()
}

// SetExpiry sets when a list expires, in milliseconds; 0: never. It does nothing if the list has no queued job.
func (s *Shard) SetExpiry(now unit.Millis, name []byte, at unit.Millis, fx *model.Effects) {
	if s.Queues.Len(name) > 0 {
		s.Queues.Touch(name)
		s.changeExpiry(now, s.Queues.Lookup(name), at, fx)
	}
}

// ExpireLists deletes up to n jobs of lists whose time has come, and reports whether more are due. A long list is only detached, and
// uses all of n.
func (s *Shard) ExpireLists(now unit.Millis, n int, fx *model.Effects) (more bool) {
	for ; s.Queues.NextExpiry() != 0 && s.Queues.NextExpiry() <= now && s.Table.View().Role.Decides(); n-- {
		if n <= 0 {
			s.Queues.NoteExpiryBehind(now)
			return true
		}
		switch q := s.Queues.FirstExpired(); {
		case q == nil:
		case q.IsLive() && q.Len() > s.Queues.JobsPerStep():
			s.beginExpiry(now, q, fx)
			n = 0
		default:
			s.expireNext(now, q, fx)
		}
	}
	return false
}

// expireNext looks at one job of a list whose time has come. It spares jobs that were added after that time, on the other side of
// a partition.
func (s *Shard) expireNext(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	switch h, done := s.Queues.StepExpiry(q); {
	case done:
		s.changeExpiry(now, q, 0, fx)
	case h != 0:
		s.expireJob(now, h, q, fx)
	}
}
