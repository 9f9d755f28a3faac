package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// After a start or a freeze, a node locates the jobs that were in its queues. This file walks through them in rounds, and
// ownership/restart.go has the rules.

const (
	locateFirst = 500    // milliseconds between the first two rounds; the time doubles up to locateMax
	locateMax   = 30_000 // milliseconds
)

// locating says how far a shard is with finding the owners of its jobs.
type locating struct {
	on     bool                         // some jobs may need another round
	thawed bool                         // it has begun with Thaw, and not with a start
	cursor model.Cursor                 // where the present round goes on
	found  bool                         // it has found such a job
	rounds uint8                        // complete rounds since the last link began
	nextAt unit.Millis                  // when the present round may go on
	denied map[jobid.Handle]nodeset.Set // the open searches
}

func (l *locating) keepOn() {
	l.on = true
	l.found = true
}

// hurry ends the pause between two rounds, because more nodes can be asked.
func (l *locating) hurry() {
	l.nextAt = 0
	l.rounds = 0
}

func (l *locating) store(h jobid.Handle, search ownership.Search) {
	switch {
	case search.Open && l.denied == nil:
		l.denied = map[jobid.Handle]nodeset.Set{h: search.Denied}
	case search.Open:
		l.denied[h] = search.Denied
	case len(l.denied) > 0:
		delete(l.denied, h)
	}
}

func (l *locating) endRound(now, jitter unit.Millis) {
	l.on = l.found
	l.found = false
	l.cursor = model.Cursor{}
	if !l.on {
		l.denied = nil
	}
	l.nextAt = now + min(locateMax, unit.Millis(locateFirst)<<l.rounds) + jitter
	l.rounds = min(l.rounds+1, 10)
}

// Locate goes on with locating, for up to n positions. more says that the round is not over.
func (s *Shard) Locate(now unit.Millis, n int, fx *model.Effects) (more bool) {
	if !s.locating.on || now < s.locating.nextAt || planted.Is(planted.NoLocating) {
		return false
	}
	for h := range s.Table.Walk(s.locating.cursor.For(n)) {
		if c := s.Table.Copies(h); c != nil && c.NeedsLocateRound(s.Table.Slot(h).State()) {
			d := s.decision(now, h)
			d.OnLocateRound()
			s.carryOut(h, &d, fx)
		}
	}
	if !s.locating.cursor.Done() {
		return true
	}
	s.locating.endRound(now, s.Table.Jitter())
	return false
}

// Thaw is called when the process has stood still for so long that the other nodes may have taken over its jobs. It must
// come before any other change. As after a restart, the jobs that others hold too leave their queues until locating has
// shown that no other node has them, and nothing is queued without asking. It writes nothing to the AOF.
//
// It covers the jobs of lists and of queues with limits, and the jobs with a RETRY of up to maxRetry milliseconds; see View.Absent.
func (s *Shard) Thaw(now, maxRetry unit.Millis) {
	if planted.Is(planted.NoThaw) {
		return
	}
	for h := range s.Table.Walk(model.WholeWalk()) {
		j := s.Table.Slot(h)
		q := s.Queues.JobQueue(j)
		covered := j.LeaderServes() || q.IsMarked() || q.Limited() || j.RetryMillis() <= maxRetry
		deliverable := j.State() == jobstate.Queued || j.IsActive()
		if covered && deliverable && j.Retry() > 0 && !s.Table.Others(h).Empty() && !s.Queues.IsDetached(h) {
			d := s.decision(now, h)
			d.OnThaw(table.StallGrace)
			s.carryOut(h, &d, nil)
		}
	}
	s.locating = locating{on: true, thawed: true}
	s.Table.RejoinUntil(now + ownership.RejoinTime)
}

// Rejoins reports whether Thaw has taken jobs out of a plain queue, and this node does not know yet whether another one has them.
func (s *Shard) Rejoins(now unit.Millis, name []byte) bool {
	q := s.Queues.Lookup(name)
	return q != nil && s.locating.thawed && q.IsLocating() && !q.Limited() && !s.Queues.IsList(now, name)
}
