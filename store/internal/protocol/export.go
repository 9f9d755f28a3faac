package protocol

import (
	"bytes"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
)

// IDWatcher hears when LMOVE, RENAME, LSET or a new score gives a job a new id, and when a transaction exchanges jobs for others. Its
// methods run within a change of a shard. exchange is that of model.Effects.
type IDWatcher interface {
	// Replaced is called before the old id is dropped. size is that of the new job's body.
	Replaced(now int64, old, successor jobid.ID, size uint32)
	// Added is called for each job that an exchange adds.
	Added(now int64, exchange uint64, id jobid.ID)
	// Removes is called at least once before an exchange removes a job.
	Removes(now int64, exchange uint64, id jobid.ID, from Exporter)
	// Leaves is called before the shard forgets a copy of a job that may live on at other nodes.
	Leaves(now int64, id jobid.ID, from Exporter)
	// Dropped is called for each job that the shard forgets.
	Dropped(now int64, id jobid.ID)
}

// Exporter is the shard that calls an IDWatcher.
type Exporter interface {
	Export(now int64, id *jobid.ID) (Exported, bool)
}

// WatchIDs gives the shard an IDWatcher.
func (s *Shard) WatchIDs(w IDWatcher) { s.idWatcher = w }

// noteReplaced says that a job of any shard takes the place of one of this shard.
func (s *Shard) noteReplaced(now int64, old, successor *jobid.ID, body []byte) {
	if s.idWatcher != nil {
		s.lastReplaced = *old
		s.idWatcher.Replaced(now, *old, *successor, uint32(len(body)))
	}
}

// noteExchanged is called before an exchange removes a job. A job that has just got a successor does not count.
func (s *Shard) noteExchanged(now int64, h uint32, fx *model.Effects) {
	if id := *s.Slot(h).ID(); id != s.lastReplaced {
		s.idWatcher.Removes(now, fx.Exchange, id, s)
	}
}

// noteDropped is called before a shard with an IDWatcher forgets a job.
func (s *Shard) noteDropped(now int64, j *table.Slot) {
	if !j.IsOwn() {
		s.idWatcher.Leaves(now, *j.ID(), s)
	}
	s.idWatcher.Dropped(now, *j.ID())
}

// Holding is what decides which holder of a job exports it.
type Holding struct {
	ID           jobid.ID
	Revision     uint64
	Generation   uint32
	Size         uint32 // of its body and other texts, in bytes
	Own          bool
	Ended        bool
	LeaderServes bool
}

// Holdings calls yield with the jobs in a range, also copies and acknowledged ones, in any order.
func (s *Shard) Holdings(r queues.Sums, yield func(queue string, held Holding)) {
	handles := s.AppendBetween(make([]uint32, 0, 512), r.Low, r.High)
	for _, h := range handles {
		j := s.Slot(h)
		if sum := j.ID().Sum(); sum < r.Low || sum > r.High {
			continue
		}
		queue := s.JobQueue(j).Name()
		held := Holding{
			ID: *j.ID(), Revision: s.Revision(h), Size: j.BodyLen() + uint32(len(queue)), Own: j.IsOwn(), Ended: s.isOver(h),
			LeaderServes: j.LeaderServes(),
		}
		if a := s.Attributes(h); a != nil {
			held.Generation = a.Generation()
			held.Size += uint32(len(s.JobView(h).WholeReason()))
		}
		yield(queue, held)
	}
}

func (s *Shard) isOver(h uint32) bool {
	j := s.Slot(h)
	return j.State() == table.StateAcked || s.IsDetached(h) || s.Finished().Find(j.ID()) != nil
}

// Exported is the view of a job, and what else an export needs. Times are this node's, in milliseconds.
type Exported struct {
	*model.Job
	Kind     jobkind.Kind
	Phase    model.State // Queued, Delayed, Dead, or Active if a consumer has it
	Due      int64       // of a delayed job
	KeyUntil int64       // the end of FOR, or 0
	Tail     model.Side  // of its list, or 0
}

// Clone returns a copy that stays valid without the shard's lock.
func (e Exported) Clone() Exported {
	job := *e.Job
	job.Body = bytes.Clone(job.Body)
	if job.Attributes != nil {
		a := *job.Attributes
		a.Reason = bytes.Clone(a.Reason)
		a.Group = bytes.Clone(a.Group)
		if a.History != nil {
			history := *a.History
			a.History = &history
		}
		job.Attributes = &a
	}
	if job.Failure != nil {
		failure := *job.Failure
		failure.Trace = bytes.Clone(failure.Trace)
		job.Failure = &failure
	}
	e.Job = &job
	return e
}

// Export returns a job that has not ended, in the state that it has at its owner as far as this node knows.
func (s *Shard) Export(now int64, id *jobid.ID) (e Exported, ok bool) {
	h := s.Handle(id)
	if h == 0 || s.isOver(h) {
		return e, false
	}
	j := s.Slot(h)
	e = Exported{Kind: s.KindOf(h, j), Phase: s.PhaseOf(h), Tail: s.JobQueue(j).Tail()}
	if e.Phase == model.Delayed || e.Phase == model.WaitRepl {
		e.Phase = model.Queued
		if due := s.DueTime(h); due > now {
			e.Phase, e.Due = model.Delayed, due
		}
	}
	e.Job = s.JobView(h)
	if key := s.Keys().Of(*id); key != nil {
		e.Key = key.Text
		if !key.HandedOver {
			e.KeyUntil = key.Until
		}
	}
	return e, true
}
