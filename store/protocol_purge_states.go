package store

import "github.com/disqo/disqo/store/planted"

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
func (p *Purging) byState() bool { return p.Classes&Purgeable != Purgeable }

// ownsInClass reports whether this node has a job, or has inherited it, and the job is in one of some classes. Each holder has a dead job.
func (s *protocol) ownsInClass(h uint32, which Classes) bool {
	if s.isInherited(h) {
		return which&inheritedClass(s.slots.get(h)).Of() != 0
	}
	own := s.slots.get(h).isOwn()
	return (own || planted.Is(planted.PurgedCopies)) && which&s.class(h).Of() != 0
}

func (s *protocol) isInherited(h uint32) bool {
	c := s.slots.copies(h)
	return s.slots.get(h).isActive() && c != nil && c.flags&flagInherited != 0
}

// inStateSince returns a time since which a job of this node has had its state, in milliseconds. WORKING makes it later than it is.
func (s *protocol) inStateSince(now int64, h uint32) (since int64, known bool) {
	j, a := s.slots.get(h), s.slots.attributes(h)
	switch {
	case j.state == stateWaitRepl, j.state == stateDelayed:
		return 0, true
	case j.state == stateDead:
		since = a.view(&s.arena).DiedAt
		return since, since != 0 && since <= now // another node's clock may be ahead
	case j.retry == 0:
		return 0, j.state == stateQueued && j.flags&flagDelay == 0 && !s.requeued(h)
	case j.state == stateQueued, j.state == stateLeased:
		since = j.qtime - j.retryMillis()
		return since, since <= now
	}
	return 0, false
}

// noteUndated lets a purge that begins at once remember the jobs in its states for which inStateSince has no answer. These are mostly jobs
// that back off, and at-most-once jobs.
func (s *protocol) noteUndated(now int64, p *Purging) {
	q := s.lookup([]byte(p.Queue))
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
	if q.live && p.Classes&ClassQueued.Of() != 0 {
		q.jobs.Scan(note)
	}
	if q.dead != nil && p.Classes&ClassDead.Of() != 0 {
		q.dead.Scan(note)
	}
	if q.mayHave(p.Classes & (ClassActive.Of() | ClassDelayed.Of())) {
		s.walk(0, int(s.slots.limit()), func(h uint32) {
			if j := s.slots.get(h); j.queue == q.num && j.isActive() {
				note(h)
			}
		})
	}
}

// hadState reports whether a purge with STATE deletes a job.
func (s *protocol) hadState(now int64, h uint32, p *Purging) bool {
	if !s.ownsInClass(h, p.Classes&Purgeable) {
		return false
	}
	if p.undated.has(h) || planted.Is(planted.PurgeOnArrival) || planted.Is(planted.PurgedCopies) {
		return true
	}
	if since, known := s.inStateSince(now, h); !known || since > p.statesAt {
		return false
	}
	others, v := s.others(h), s.view
	switch {
	case p.hindsight == allJobs || others.Empty():
		return true
	case p.hindsight == unsharedJobs:
		p.spared = true
		return false
	case p.hindsight == linkedLiveJobs && s.slots.get(h).state == stateDead:
		return false
	}
	return others.In(v.responsive())
}
