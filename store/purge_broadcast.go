package store

import (
	"github.com/disqo/disqo/store/memory"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// QPURGE bcast writes the queue's entry in the replicated table. Each node deletes its own jobs.
//
// A purge of another node may take long, and the link must not wait for it. So it is noted, and done in steps later. Purges
// of the same queue and classes are merged: there are no more of them than entries at other nodes.

// PurgeElsewhere tells the other nodes to purge a queue too: the jobs of some classes that were created up to the time
// until, in milliseconds. Call NotePurge when this node has done it.
func (s *Shard) PurgeElsewhere(name []byte, which Classes, until int64, fx *Effects) {
	s.createAfter(until)
	s.sendAfterLog(s.view.Known, &wire.Purge{Queue: name, Classes: uint8(which), Until: until, Fresh: true}, fx)
}

// NotePurge notes that this node has done a QPURGE that is valid for all nodes.
//
// Invariant: the table has a purge only when it is done here. So one that a restart interrupts is new when it comes again.
func (s *Shard) NotePurge(name []byte, which Classes, until int64, fx *Effects) {
	s.mergeEntry(settings.Purge(string(name), uint8(which), until), fx)
}

// purgeCost returns what Used counts for a purge that waits.
func purgeCost(key string) int64 { return named.EntryCost + 112 + 2*memory.StringCost(len(key)) }

// PurgeLater notes a QPURGE that is valid for all nodes; ContinuePurges does it. It deletes only jobs that this node
// knows now and that were created before the command. Jobs that are added later stay, unless the clocks of the nodes
// differ. A repeated purge from before emptyAt, when this node started without jobs, deletes nothing.
func (s *Shard) PurgeLater(now int64, from uint16, m *wire.Purge, emptyAt int64) {
	which := Classes(m.Classes & s.settings.QueueOf(string(m.Queue)).PurgedBefore(m.Until))
	if which == 0 && planted.Is(planted.GreedyPurge) {
		which, m.Until = Classes(m.Classes), now
	}
	key := string(m.Queue) + string([]byte{byte(which)})
	old := s.purges.Find(key)
	switch {
	case which == 0, old != nil && old.ToldAt >= m.Until, planted.Is(planted.DroppedPurge):
		return
	case len(m.Queue) > LongName && s.pressure != MemoryEnough && !s.hasQueue(m.Queue):
		s.NoteMissed(from)
		return
	case old == nil:
		s.account(&s.usage.Other, purgeCost(key))
	}
	p := &Purging{Queue: string(m.Queue), Classes: which, ToldAt: m.Until}
	if m.Fresh || m.Until >= emptyAt {
		p.CreatedUntil = min(s.Newest(min(now, m.Until), false), m.Until*1e6+999_999) // the end of that millisecond
	}
	s.purges.Set(key, p)
	s.createAfter(min(now, m.Until))
}

// createAfter makes all further jobs younger than a purge. Its time is a whole millisecond, so other nodes would delete the
// jobs that are added in the rest of it.
func (s *jobTable) createAfter(ms int64) { s.lastCtime = max(s.lastCtime, (ms+1)*1e6) }

// NextPurge returns the length of the name of the queue that ContinuePurges purges next. ok is false if there is none.
func (s *Shard) NextPurge() (nameLen int, ok bool) {
	_, p, ok := s.purges.Min()
	if !ok {
		return 0, false
	}
	return len(p.Queue), true
}

// ContinuePurges does a step of a purge that PurgeLater has noted, for up to n jobs or keys. It returns how many it has
// deleted.
func (s *Shard) ContinuePurges(now int64, n int, fx *Effects) (deleted int) {
	key, p, ok := s.purges.Min()
	if !ok {
		return 0
	}
	before := p.Deleted + p.Freed
	if s.PurgeStep(now, p, n, fx) {
		s.NotePurge([]byte(p.Queue), p.Classes, p.ToldAt, fx)
		s.dropPurge(key)
	}
	return p.Deleted + p.Freed - before
}

func (s *protocol) dropPurge(key string) {
	s.purges.Delete(key)
	s.account(&s.usage.Other, -purgeCost(key))
}
