package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
)

// A purge with STATE deletes only jobs that had one of those states when the command was given, and still have one. Only the node
// that has a job can tell: its copies look alike in most states. It may run the purge much later, so it also asks since when the job
// has its state. If it cannot tell, the job stays.

// hindsight says which jobs a node can judge.
type hindsight uint8

const (
	// allJobs: the purge began here when the command was given.
	allJobs hindsight = iota
	// unsharedJobs: it is late. Other holders may have taken a job over, buried it or put it back, and this node may not know yet.
	unsharedJobs
	// linkedJobs: the node has caught up since, with those holders that it has links to.
	linkedJobs
	// linkedLiveJobs is linkedJobs after a new link. Nothing then says when the update of a KICK has come, and other holders have purged
	// the dead jobs.
	linkedLiveJobs
)

// handles is a set of jobs of a shard, with a bit for each.
type handles map[uint32]uint64

func (m handles) add(h uint32)      { m[h/64] |= 1 << (h % 64) }
func (m handles) has(h uint32) bool { return m[h/64]>>(h%64)&1 != 0 }

// byState reports whether a purge spares some states.
func (p *Purging) byState() bool { return p.Classes&model.Purgeable != model.Purgeable }

// ownsInClass reports whether this node has a job, or has inherited it, and the job is in one of some classes. Each holder has a dead job.
func (s *Shard) ownsInClass(h uint32, which model.Classes) bool {
	if s.isInherited(h) {
		return which&queues.InheritedClass(s.Slot(h)).Of() != 0
	}
	own := s.Slot(h).IsOwn()
	return (own || planted.Is(planted.PurgedCopies)) && which&s.Class(h).Of() != 0
}

func (s *Shard) isInherited(h uint32) bool {
	c := s.Copies(h)
	return s.Slot(h).IsActive() && c != nil && c.Is(table.FlagInherited)
}

// inStateSince returns a time since which a job of this node has had its state, in milliseconds. WORKING makes it later than it is.
func (s *Shard) inStateSince(now int64, h uint32) (since int64, known bool) {
	j, a := s.Slot(h), s.Attributes(h)
	switch {
	case j.State() == table.StateWaitRepl, j.State() == table.StateDelayed:
		return 0, true
	case j.State() == table.StateDead:
		since = s.ViewOf(a).DiedAt
		return since, since != 0 && since <= now // another node's clock may be ahead
	case j.Retry() == 0:
		return 0, j.State() == table.StateQueued && !j.HasDelay() && !s.Requeued(h)
	case j.State() == table.StateQueued, j.State() == table.StateLeased:
		since = j.Due() - j.RetryMillis()
		return since, since <= now
	}
	return 0, false
}

// noteUndated lets a purge that begins at once remember the jobs in its states for which inStateSince has no answer. These are mostly jobs
// that back off, and at-most-once jobs.
func (s *Shard) noteUndated(now int64, p *Purging) {
	q := s.Lookup([]byte(p.Queue))
	if q == nil || !p.byState() {
		return
	}
	p.undated = handles{}
	note := func(h uint32) bool {
		if _, known := s.inStateSince(now, h); !known && s.ownsInClass(h, p.Classes) {
			p.undated.add(h)
		}
		return true
	}
	if p.Classes&model.ClassQueued.Of() != 0 {
		q.ScanQueued(note)
	}
	if p.Classes&model.ClassDead.Of() != 0 {
		q.ScanDead(note)
	}
	if q.MayHave(p.Classes & (model.ClassActive.Of() | model.ClassDelayed.Of())) {
		s.Walk(0, int(s.HandleLimit()), func(h uint32) {
			if j := s.Slot(h); j.Queue() == q.Num() && j.IsActive() {
				note(h)
			}
		})
	}
}

// hadState reports whether a purge with STATE deletes a job.
func (s *Shard) hadState(now int64, h uint32, p *Purging) bool {
	if !s.ownsInClass(h, p.Classes&model.Purgeable) {
		return false
	}
	if p.undated.has(h) || planted.Is(planted.PurgeOnArrival) || planted.Is(planted.PurgedCopies) {
		return true
	}
	if since, known := s.inStateSince(now, h); !known || since > p.statesAt {
		return false
	}
	others, v := s.Others(h), s.View()
	switch {
	case p.hindsight == allJobs || others.Empty():
		return true
	case p.hindsight == unsharedJobs:
		p.spared = true
		return false
	case p.hindsight == linkedLiveJobs && s.Slot(h).State() == table.StateDead:
		return false
	}
	return others.In(v.Responsive())
}
