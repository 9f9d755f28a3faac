package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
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
type handles map[jobid.Handle]uint64

func (m handles) add(h jobid.Handle)      { m[h/64] |= 1 << (h % 64) }
func (m handles) has(h jobid.Handle) bool { return m[h/64]>>(h%64)&1 != 0 }

// byState reports whether a purge spares some states.
func (p *Purging) byState() bool { return p.Classes&model.Purgeable != model.Purgeable }

// ownsInClass reports whether this node has a job, or has inherited it, and the job is in one of some classes. Each holder has a dead job.
func (s *Shard) ownsInClass(h jobid.Handle, which model.Classes) bool {
	if s.isInherited(h) {
		return which&queues.InheritedClass(s.Table.Slot(h)).Of() != 0
	}
	own := s.Table.Slot(h).IsOwn()
	return (own || planted.Is(planted.PurgedCopies)) && which&s.Table.Class(h).Of() != 0
}

func (s *Shard) isInherited(h jobid.Handle) bool {
	c := s.Table.Copies(h)
	return s.Table.Slot(h).IsActive() && c != nil && c.IsSuccessor()
}

// inStateSince returns a time since which a job of this node has had its state, in milliseconds. WORKING makes it later than it is.
func (s *Shard) inStateSince(now unit.Millis, h jobid.Handle) (since unit.Millis, known bool) {
	j := s.Table.Slot(h)
	a := s.Table.Attributes(h)
	switch {
	case j.State() == jobstate.WaitRepl, j.State() == jobstate.Delayed:
		return 0, true
	case j.State() == jobstate.Dead:
		since = a.DiedAt()
		return since, since != 0 && since <= now // another node's clock may be ahead
	case j.Retry() == 0:
		return 0, j.State() == jobstate.Queued && !j.HasDelay() && !s.Table.Requeued(h)
	case j.State() == jobstate.Queued, j.State() == jobstate.Leased:
		since = j.Due() - j.RetryMillis()
		return since, since <= now
	}
	return 0, false
}

// noteUndated lets a purge that begins at once remember the jobs in its states for which inStateSince has no answer. These are mostly jobs
// that back off, and at-most-once jobs.
func (s *Shard) noteUndated(now unit.Millis, p *Purging) {
	q := s.Queues.Lookup([]byte(p.Queue))
	if q == nil || !p.byState() {
		return
	}
	p.undated = handles{}
	note := func(h jobid.Handle) bool {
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
		for h := range s.Table.Walk(model.WholeWalk()) {
			if j := s.Table.Slot(h); j.Queue() == q.Num() && j.IsActive() {
				note(h)
			}
		}
	}
}

// hadState reports whether a purge with STATE deletes a job.
func (s *Shard) hadState(now unit.Millis, h jobid.Handle, p *Purging) bool {
	if !s.ownsInClass(h, p.Classes&model.Purgeable) {
		return false
	}
	if p.undated.has(h) || planted.Is(planted.PurgeOnArrival) || planted.Is(planted.PurgedCopies) {
		return true
	}
	if since, known := s.inStateSince(now, h); !known || since > p.statesAt {
		return false
	}
	others := s.Table.Others(h)
	v := s.Table.View()
	switch {
	case p.hindsight == allJobs || others.Empty():
		return true
	case p.hindsight == unsharedJobs:
		p.spared = true
		return false
	case p.hindsight == linkedLiveJobs && s.Table.Slot(h).State() == jobstate.Dead:
		return false
	}
	return others.In(v.Responsive())
}
