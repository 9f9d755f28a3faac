package store

import (
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// QPURGE bcast writes the queue's entry in the replicated table. Each node deletes its own jobs.
//
// A purge of another node may take long, and the link must not wait for it. So it is noted, and done in steps later. Purges
// of the same queue and classes are merged: there are no more of them than entries at other nodes.
//
// A purge with STATE that comes late takes two passes. The second one is for the jobs that other nodes hold too. It waits until they have
// answered this node's announcements, and a restart forgets it.

// Times in milliseconds.
const (
	promptPurge = 500  // a purge that arrives later than this is late
	answerTime  = 1000 // in which other holders object to an announcement
)

// The key of a purge is its pass, its queue and its classes. So first passes never wait for second ones.
const (
	firstPass  = "1"
	secondPass = "2"
)

func purgeKey(pass, queue string, which Classes) string {
	return pass + queue + string([]byte{byte(which)})
}

// withoutState reports whether the classes of a message stand for a purge of all jobs. Later purges of the queue may have taken some of its
// classes over in the table.
func withoutState(classes Classes) bool {
	only := PurgeKeys | ClassWaiting.Of()
	return classes&only == only || classes&Purgeable == Purgeable
}

// PurgeElsewhere tells the other nodes to purge a queue too: the jobs of some classes that were created up to the time
// until, in milliseconds. Call NotePurge when this node has done it.
func (s *protocol) PurgeElsewhere(name []byte, which Classes, until int64, fx *Effects) {
	s.createAfter(until)
	s.sendAfterAOF(s.view.Known, &wire.Purge{Queue: name, Classes: uint8(which), Until: until, Fresh: true}, fx)
}

// NotePurge notes that this node has done a QPURGE that is valid for all nodes.
//
// Invariant: the table has a purge only when it is done here. So one that a restart interrupts is new when it comes again.
func (s *protocol) NotePurge(name []byte, which Classes, until int64, fx *Effects) {
	s.mergeEntry(settings.Purge(string(name), uint8(which), until), fx)
}

// purgeCost returns what Used counts for a purge that waits.
func purgeCost(key string) int64 { return named.EntryCost + 128 + 2*memory.StringCost(len(key)) }

// PurgeLater notes a QPURGE that is valid for all nodes; ContinuePurges does it. It deletes only jobs that this node
// knows now and that were created before the command. Jobs that are added later stay, unless the clocks of the nodes
// differ. A repeated purge from before emptyAt, when this node started without jobs, deletes nothing.
//
// Invariant: a purge that this node has done or noted already is not done again.
func (s *protocol) PurgeLater(now int64, from uint16, m *wire.Purge, emptyAt int64) {
	which := Classes(m.Classes & s.settings.QueueOf(string(m.Queue)).PurgedBefore(m.Until))
	if which == 0 && planted.Is(planted.GreedyPurge) {
		which, m.Until = Classes(m.Classes), s.toClusterTime(now)
	}
	if which&Purgeable != 0 && withoutState(Classes(m.Classes)) {
		which |= Purgeable
	}
	key := purgeKey(firstPass, string(m.Queue), which)
	old := s.purges.Find(key)
	switch {
	case which == 0, old != nil && old.ToldAt >= m.Until, planted.Is(planted.DroppedPurge):
		return
	case len(m.Queue) > LongName && s.pressure != MemoryEnough && !s.hasQueue(m.Queue):
		s.NoteMissed(from)
		return
	}
	told := min(now, s.fromClusterTime(m.Until))
	p := &Purging{Queue: string(m.Queue), Classes: which, ToldAt: m.Until, statesAt: told, hindsight: unsharedJobs, fresh: m.Fresh}
	if m.Fresh || m.Until >= s.toClusterTime(emptyAt) {
		p.CreatedUntil = min(s.Newest(told, false), m.Until*1e6+999_999) // the end of that millisecond
	}
	if m.Fresh && now-told <= promptPurge {
		p.hindsight = allJobs
		s.noteUndated(now, p)
		s.PurgeArrivals(now, p)
	}
	s.setPurge(key, p)
	s.createAfter(s.toClusterTime(told))
}

func (s *protocol) setPurge(key string, p *Purging) {
	if s.purges.Find(key) == nil {
		s.account(&s.usage.Other, purgeCost(key))
	}
	s.purges.Set(key, p)
}

// awaitsPurge reports whether this node has yet to do a purge of a queue. A job would escape it by moving to a node that has done it.
func (s *protocol) awaitsPurge(q *queue) bool {
	for which := Classes(0); s.purges.Len() > 0 && which <= Purgeable|PurgeKeys; which++ {
		if which&ClassQueued.Of() != 0 && s.purges.Find(purgeKey(firstPass, q.name, which)) != nil {
			return true
		}
	}
	return false
}

// createAfter makes all further jobs younger than a purge. Its time is a whole millisecond, so other nodes would delete the
// jobs that are added in the rest of it.
func (s *protocol) createAfter(ms int64) { s.lastCtime = max(s.lastCtime, (ms+1)*1e6) }

// NextPurge returns the length of the name of the queue that ContinuePurges purges next. ok is false if none is due.
func (s *protocol) NextPurge(now int64) (nameLen int, ok bool) {
	_, p, ok := s.purges.Min()
	if !ok || now < p.dueAt {
		return 0, false
	}
	return len(p.Queue), true
}

// ContinuePurges does a step of a purge that PurgeLater has noted, for up to n jobs or keys. It returns how many it has
// deleted.
func (s *protocol) ContinuePurges(now int64, n int, fx *Effects) (deleted int) {
	key, p, ok := s.purges.Min()
	if !ok || now < p.dueAt {
		return 0
	}
	if p.dueAt != 0 && !p.caughtUp {
		p.dueAt, p.caughtUp = now+answerTime, !s.catchUp.pending()
		return 0
	}
	before := p.Deleted + p.Freed
	if s.PurgeStep(now, p, n, fx) {
		s.NotePurge([]byte(p.Queue), p.Classes, p.ToldAt, fx)
		if s.dropPurge(key); p.spared {
			s.planSecondPass(now, p)
		}
		if q := s.names[p.Queue]; q != nil && q.live && q.waiters.len == 0 {
			s.serveDemand(now, q, fx) // see awaitsPurge
		}
	}
	return p.Deleted + p.Freed - before
}

func (s *protocol) planSecondPass(now int64, first *Purging) {
	p := &Purging{Queue: first.Queue, Classes: first.Classes & Purgeable, CreatedUntil: first.CreatedUntil, ToldAt: first.ToldAt, statesAt: first.statesAt}
	if p.dueAt, p.hindsight = now+answerTime, linkedLiveJobs; first.fresh {
		p.hindsight = linkedJobs
	}
	s.setPurge(purgeKey(secondPass, p.Queue, p.Classes), p)
}

func (s *protocol) dropPurge(key string) {
	s.purges.Delete(key)
	s.account(&s.usage.Other, -purgeCost(key))
}
