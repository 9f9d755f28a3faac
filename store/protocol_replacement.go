package store

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/replacement"
)

// A command or an EXEC may add jobs in place of others that it removes. Other holders get these changes one by one, and may
// refuse the new jobs. So the removals take effect here at once, but this node withholds them from the other holders.
//
// Invariant: no other node hears of a removal until each job that replaces it has its copies, or has ended. If this node is
// lost before that, the others still have the removed jobs.

// replacements has the jobs of a shard that belong to a Replacement that is not safe yet.
type replacements struct {
	awaited  map[jobid.ID][]*replacement.Replacement // additions that lack copies
	withheld map[jobid.ID]struct{}                   // removals
}

// awaitCopies makes a Replacement, which may be nil, wait for a job that it has added.
func (s *protocol) awaitCopies(id *jobid.ID, r *replacement.Replacement, fx *Effects) {
	if r == nil {
		return
	}
	r.Await()
	s.addAwaited(id, r)
	s.reviewAddition(id, fx)
}

func (s *protocol) addAwaited(id *jobid.ID, by ...*replacement.Replacement) {
	if s.replacements.awaited == nil {
		s.replacements.awaited = map[jobid.ID][]*replacement.Replacement{}
	}
	s.replacements.awaited[*id] = append(s.replacements.awaited[*id], by...)
}

// passAwaited is called when a job gets a new id in the shard to. Those who waited for the old id wait for the new one.
func passAwaited(from, to *protocol, old, next *jobid.ID) {
	if waiting := from.replacements.awaited[*old]; waiting != nil {
		delete(from.replacements.awaited, *old)
		to.addAwaited(next, waiting...)
	}
}

// isSafe reports whether a job outlasts the loss of this node, or needs no copies.
func (s *protocol) isSafe(h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	if j.state == stateAcked {
		return !s.isWithheld(&j.id) // otherwise it has been replaced in its turn
	}
	return c == nil || s.confirmed(h).Len() >= int(min(j.repl, max(2, c.sync)))
}

// reviewAddition is called when a job may have become safe, or has ended.
func (s *protocol) reviewAddition(id *jobid.ID, fx *Effects) {
	if len(s.replacements.awaited) == 0 || s.claims.byID[*id] != nil {
		return
	}
	h := s.index.Find(id)
	if h != 0 && !s.isSafe(h) {
		return
	}
	var strict []*replacement.Replacement
	if waiting := s.replacements.awaited[*id]; waiting != nil && h != 0 && s.awaitsMoreCopies(h) {
		s.replacements.awaited[*id] = slices.DeleteFunc(waiting, func(r *replacement.Replacement) bool {
			if r.AllCopies {
				strict = append(strict, r)
			}
			return r.AllCopies
		})
	}
	if s.noteSafe(id, fx); strict != nil {
		s.addAwaited(id, strict...)
	}
}

// awaitsMoreCopies reports whether a live job has fewer copies than it wants and the cluster can hold.
func (s *protocol) awaitsMoreCopies(h uint32) bool {
	j := s.slots.get(h)
	return j.state != stateAcked && s.slots.copies(h) != nil && s.confirmed(h).Len() < min(int(j.repl), s.view.Known.Len()+1)
}

// noteCopied is called when another node has confirmed a copy. A job that was replaced meanwhile is safe, too: that node keeps
// it while its removal is withheld.
func (s *protocol) noteCopied(id *jobid.ID, fx *Effects) {
	if len(s.replacements.awaited) > 0 && s.isWithheld(id) {
		s.noteSafe(id, fx)
	}
	s.reviewAddition(id, fx)
}

func (s *protocol) noteSafe(id *jobid.ID, fx *Effects) {
	for _, r := range s.replacements.awaited[*id] {
		if r.NoteSafe() {
			fx.Safe = append(fx.Safe, r)
		}
	}
	delete(s.replacements.awaited, *id)
}

// mayPassWait reports whether those who wait for a job may wait for the Replacement that removes it. A Replacement waits only
// for later ones, so none waits for itself.
func (s *protocol) mayPassWait(id *jobid.ID) bool {
	return !slices.ContainsFunc(s.replacements.awaited[*id], func(r *replacement.Replacement) bool { return !r.Closed() })
}

// passWait is called before a job is removed that no other node holds. Those who wait for it wait for the Replacement that
// removes it, which may be nil.
func (s *protocol) passWait(id *jobid.ID, r *replacement.Replacement) {
	if r != nil && s.mayPassWait(id) {
		r.Inherit(s.replacements.awaited[*id])
		delete(s.replacements.awaited, *id)
	}
}

// withhold keeps the removal of a job from other nodes until a Replacement, which may be nil, is safe.
func (s *protocol) withhold(id *jobid.ID, r *replacement.Replacement, fx *Effects) {
	if r == nil || s.isWithheld(id) || planted.Is(planted.EarlyRemoval) {
		return
	}
	if !s.mayPassWait(id) {
		s.noteSafe(id, fx)
	}
	s.addWithheld(id)
	r.Withhold(*id)
}

func (s *protocol) addWithheld(id *jobid.ID) {
	if s.replacements.withheld == nil {
		s.replacements.withheld = map[jobid.ID]struct{}{}
	}
	s.replacements.withheld[*id] = struct{}{}
}

// ResumeReplacement is called for each shard after Settle, if any of them withholds a removal. The AOF does not say which jobs replace
// it, so all such removals wait for all jobs that this node is still copying.
func (s *protocol) ResumeReplacement(r *replacement.Replacement, fx *Effects) {
	for _, id := range slices.SortedFunc(maps.Keys(s.replacements.withheld), jobid.Compare) {
		r.Withhold(id)
	}
	s.walk(0, int(s.slots.limit()), func(h uint32) {
		if c := s.slots.copies(h); c != nil && c.flags&flagSpreading != 0 {
			s.awaitCopies(&s.slots.get(h).id, r, fx)
		}
	})
}

// Release lets the timers tell other nodes of removals whose Replacement is safe. It writes nothing to the AOF.
func (s *protocol) Release(now int64, ids []jobid.ID, fx *Effects) {
	for i := range ids {
		id := &ids[i]
		delete(s.replacements.withheld, *id)
		if h := s.index.Find(id); h != 0 && s.slots.get(h).state == stateAcked {
			c := s.slots.copies(h)
			s.reschedule(h, func() { c.actAt, c.tries, c.waits = now, 0, c.waits|waitsAfterRelease })
			if s.view.Ending {
				s.entrustAcked(now, h, fx)
			}
		} else if o := s.orphanAcks[*id]; o != nil {
			o.ptime, s.orphanNext = now, now
			if s.view.Ending {
				s.entrustAck(id, o.ack, fx)
			}
		}
		s.reviewAddition(id, fx)
	}
	if len(s.replacements.withheld) == 0 {
		s.replacements.withheld = nil // a map does not shrink
	}
}

// WithheldAck returns the token with which a job was acknowledged that this node does not know, if that is withheld.
func (s *protocol) WithheldAck(id *jobid.ID) (token int64, ok bool) {
	if o := s.orphanAcks[*id]; o != nil && s.isWithheld(id) {
		return o.token, true
	}
	return 0, false
}

// Withholds reports whether the removal of some job is withheld.
func (s *protocol) Withholds() bool { return len(s.replacements.withheld) > 0 }
