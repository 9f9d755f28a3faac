package queues

import "github.com/disqo/disqo/store/internal/ranked"

// If one change deletes a good part of a sorted set, a single pass over its indexes is faster than a search for each member. The jobs can then
// go in the order of their slots. Between BeginSweep and EndSweep the indexes have deleted jobs, so nothing may read them. That excludes
// queues with rules, whose limiters look at the order.

const (
	// SweepJobs is how many jobs such a change deletes at most.
	SweepJobs = 1 << 18
	// sweepShare is how many members a sweep may visit for each one that it deletes.
	sweepShare = 16
)

// handleSet has a bit for each handle of the table.
type handleSet []uint64

func (s *Registry) newHandleSet() handleSet { return make(handleSet, s.HandleLimit()/64+1) }

func (set handleSet) add(h uint32)      { set[h/64] |= 1 << (h % 64) }
func (set handleSet) has(h uint32) bool { return set[h/64]&(1<<(h%64)) != 0 }

// sweepable returns the set of a Snapshot if a sweep is the faster way to delete n of its jobs, or nil.
func (s *Registry) sweepable(p *Snapshot, n int) *SortedSet {
	q := s.names[p.queue]
	if n <= cachedMembers || q == nil || !q.IsSet() || q.Rules() != nil || q.Limited() {
		return nil
	}
	if hasSuperseded := q.jobs.set.queued != q.jobs.members; hasSuperseded || q.jobs.members > n*sweepShare {
		return nil
	}
	return q.jobs.set
}

// PrepareSweep reports whether a Snapshot should be deleted in parts of SweepJobs. If so, it sorts it by handle.
func (s *Registry) PrepareSweep(p *Snapshot) bool {
	if s.sweepable(p, min(p.Len(), SweepJobs)) == nil {
		return false
	}
	jobs, limit := s.newHandleSet(), s.HandleLimit()
	for _, h := range p.jobs {
		if h < limit {
			jobs.add(h)
		}
	}
	p.jobs = p.jobs[:0]
	for h := range limit {
		if jobs.has(h) {
			p.jobs = append(p.jobs, h)
		}
	}
	return true
}

// BeginSweep is called before n jobs of a Snapshot are deleted. If it returns a set, the same change must call its EndSweep.
func (s *Registry) BeginSweep(p *Snapshot, n int) *SortedSet {
	set := s.sweepable(p, n)
	if set != nil {
		set.swept = s.newHandleSet()
	}
	return set
}

// EndSweep takes the deleted members out of the indexes.
func (set *SortedSet) EndSweep() {
	deleted := func(e ranked.Entry) bool { return set.swept.has(e.Job) }
	set.byScore.DeleteFunc(deleted)
	set.byMember.DeleteFunc(deleted)
	set.swept = nil
}
