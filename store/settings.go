package store

import (
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// This file logs, sends, repeats and expires the entries of the replicated table (package settings), whatever their
// kind. A shard has the entries whose names have one of its hashes. pauses.go, purge_broadcast.go, schedules.go
// and rules.go write them.

// entryNotes has the kind of note that records each kind of entry.
var entryNotes = [...]byte{settings.KindQueue: noteSetting, settings.KindSchedule: noteSchedule, settings.KindRules: noteRules}

func entryRecordSize(e settings.Entry) int64 { return int64(noteHead + e.RecordSize()) }

// entryPart returns the part of a usage that counts an entry.
func (u *Usage) entryPart(e settings.Entry) *int64 {
	if kind, _ := e.Key(); kind == settings.KindSchedule {
		return &u.Schedules
	}
	return &u.Settings
}

// putEntry replaces the entry with the same key, in memory only.
func (s *jobTable) putEntry(e settings.Entry) *settings.Row {
	row := s.settings.Find(e.Key())
	if row == nil {
		row = s.settings.Set(e)
	} else {
		s.releaseEntry(row)
		row.Entry = e
	}
	s.account(s.usage.entryPart(e), e.Cost())
	return row
}

// releaseEntry stops counting the memory and the record of a row.
func (s *jobTable) releaseEntry(row *settings.Row) {
	s.moveRecord(&row.Segment, 0, entryRecordSize(row.Entry))
	s.account(s.usage.entryPart(row.Entry), -row.Cost())
}

// storeEntry replaces the entry with the same key, and logs that.
func (s *jobTable) storeEntry(e settings.Entry, fx *Effects) {
	s.logEntry(s.putEntry(e), fx)
	switch kind, name := e.Key(); kind {
	case settings.KindSchedule:
		fx.Scheduled = append(fx.Scheduled, name)
	case settings.KindRules:
		fx.Ruled = append(fx.Ruled, name)
	}
}

// mergeEntry stores what is new in an entry.
func (s *jobTable) mergeEntry(e settings.Entry, fx *Effects) {
	if merged, changed := s.settings.Merge(e); changed {
		s.storeEntry(merged, fx)
	}
}

// writeEntry merges an entry that this node has made, and sends it to all others. That includes nodes whose link does not
// answer: they get no new link if they recover in time.
func (s *protocol) writeEntry(e settings.Entry, fx *Effects) {
	s.mergeEntry(e, fx)
	if !e.Ended() || !planted.Is(planted.UnsentEntry) {
		s.sendEntry(s.view.Known, e, fx)
	}
}

// sendEntry sends an entry when this node's log has it: others delete jobs or count a run because of it. Pauses and rules do
// not wait, so that they reach the others before their client gets the reply.
func (s *protocol) sendEntry(to Set, e settings.Entry, fx *Effects) {
	for _, m := range e.Messages() {
		switch m.(type) {
		case *wire.Pause:
			s.send(to, m, fx)
		case *wire.Rules:
			s.send(to.And(s.view.Current), m, fx)
		default:
			s.sendAfterLog(to, m, fx)
		}
	}
}

// recentEntry is how long an entry counts as recent, in milliseconds.
const recentEntry = 600_000

// resendEntries goes on with sending the table to nodes with a new link. Recent entries go to all nodes, because the link
// that has changed may be that of their writer, which was lost before it had reached everybody.
func (s *protocol) resendEntries(now int64, to Set, at *settings.Cursor, fx *Effects) (done bool) {
	return s.settings.Step(at, func(row *settings.Row) bool {
		switch {
		case len(fx.Outbox.Buf) >= maxOutbox:
			return false
		case planted.Is(planted.SilentPause):
		case now-row.WrittenAt() <= recentEntry:
			s.sendEntry(to.Or(s.view.Linked), row.Entry, fx)
		default:
			s.sendEntry(to, row.Entry, fx)
		}
		return true
	})
}

// clearEntries makes all entries blank, because this node has left its cluster. expireEntries forgets them.
func (s *protocol) clearEntries(fx *Effects) {
	for row := range s.settings.All {
		s.storeEntry(row.Blank(), fx)
	}
	s.expiry.nextAt = 0
}

// logEntry writes the record of a row. Its purges have times of the log's clock, which version 0.2 expects. The time of the
// note is that of the latest one as all nodes know it.
func (s *jobTable) logEntry(row *settings.Row, fx *Effects) {
	if s.segment == 0 {
		return
	}
	s.moveRecord(&row.Segment, s.segment, entryRecordSize(row.Entry))
	kind, name := row.Key()
	head := appendTimedNote(fx.Journal.Buf, Hash16([]byte(name)), entryNotes[kind], row.LatestPurge())
	fx.Journal.Buf = row.MapTimes(s.logTime).AppendRecord(head)
	fx.Journal.end()
	fx.Journal.Awaited = true
}

// rewriteEntries goes on with writing the records again that are in segments before below, as long as they fit.
func (s *jobTable) rewriteEntries(below uint32, fits func(int64) bool, fx *Effects) (done bool) {
	return s.settings.Step(&s.rewritten, func(row *settings.Row) bool {
		if row.Segment >= below {
			return true
		}
		if !fits(entryRecordSize(row.Entry)) {
			return false
		}
		s.logEntry(row, fx)
		return true
	})
}

// replayEntry reads the record of an entry. latestPurge is the time of its note.
//
// Invariant: a purge keeps its time, even if the node's clock was set. With another time it would be a new purge for this
// node or the others, and delete jobs that were added after it.
func (s *jobTable) replayEntry(e settings.Entry, latestPurge int64) {
	if latestPurge != 0 {
		e = shiftEntry(e, latestPurge-e.LatestPurge())
	}
	row := s.putEntry(e)
	row.InLogTime = latestPurge == 0
	s.moveRecord(&row.Segment, s.segment, entryRecordSize(e))
}

// settleEntries converts the times of the entries that version 0.2 has logged, after the log was read.
func (s *jobTable) settleEntries() {
	for row := range s.settings.All {
		if row.InLogTime {
			row.Entry, row.InLogTime = shiftEntry(row.Entry, s.shift), false
		}
	}
}

func shiftEntry(e settings.Entry, by int64) settings.Entry {
	return e.MapTimes(func(ms int64) int64 { return min(max(1, ms+by), maxTime-1) })
}

// Entries that have ended are kept for nodes that have not received them. All times are in milliseconds.
const (
	keptForAbsent = 7 * 24 * 3600_000 // a node that was away for longer does not get them
	arrivalTime   = 10_000            // after it a message has arrived, or its link has failed
	membersKnown  = 1000              // after its start, a node knows its peers
	expiryPause   = 60_000            // between two searches for old entries, unless memory is short
)

// entryExpiry says how far the search for old entries is.
type entryExpiry struct {
	at       settings.Cursor
	nextAt   int64 // when the next search begins
	absentAt int64 // when some member was last away or behind; 0 before the first search
}

// allMembersCurrent reports whether each member has a link, and was sent the whole table over it.
func (s *protocol) allMembersCurrent() bool {
	v := s.view
	return v.Known.Empty() || v.Known.In(v.Linked.Or(v.Leavers)) && !s.catchUp.pending()
}

// expireEntries goes on with forgetting entries that have ended. If memory is short, it does not keep them for nodes that
// may join later: it forgets those that all members have.
func (s *protocol) expireEntries(now int64) {
	e := &s.expiry
	if e.absentAt == 0 || !s.allMembersCurrent() {
		e.absentAt = now
	}
	before := now - keptForAbsent
	switch {
	case s.pressure == MemoryEnough:
	case s.view.Known.Empty() && now-e.absentAt > membersKnown:
		before, e.nextAt = maxTime, now
	case now-e.absentAt > arrivalTime:
		before, e.nextAt = now-arrivalTime, now
	}
	if now < e.nextAt {
		return
	}
	done := s.settings.Step(&e.at, func(row *settings.Row) bool {
		if row.Ended() && row.WrittenAt() < before {
			s.releaseEntry(row)
			s.settings.Delete(row.Entry)
		}
		return true
	})
	if done {
		e.at, e.nextAt = settings.Cursor{}, now+expiryPause
	}
}
