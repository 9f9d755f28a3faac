package table

import (
	"cmp"

	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
)

// This file stores and records the entries of the replicated table (package settings), whatever their
// kind. A shard has the entries whose names have one of its hashes. protocol/pauses.go, protocol/purge_broadcast.go, protocol/settings_schedules.go
// and protocol/settings.go write them.

func entryRecordSize(e settings.Entry) int64 {
	size := record.NoteHead + e.RecordSize()
	if q, ok := e.(*settings.Queue); ok && q.TubePausedAt != 0 {
		size += record.TubePauseFixed + len(q.Name)
	}
	if sc, ok := e.(*settings.Schedule); ok && sc.Skips.Count > 0 {
		size += record.SkipsFixed + len(sc.Name)
	}
	return int64(size)
}

// PutEntry replaces the entry with the same key, in memory only.
func (s *Table) PutEntry(e settings.Entry) *settings.Row {
	row := s.settings.Find(e.Key())
	if row == nil {
		row = s.settings.Set(e)
	} else {
		s.releaseEntry(row)
		row.Entry = e
	}
	s.account(entryPart(&s.usage, e), e.Cost())
	if q, ok := e.(*settings.Queue); ok && q.PausedFor != 0 {
		if s.timedPauses == nil {
			s.timedPauses = tree.New(endsBefore)
		}
		s.timedPauses.Set(q)
	}
	return row
}

// releaseEntry stops counting the memory and the record of a row.
func (s *Table) releaseEntry(row *settings.Row) {
	s.MoveRecord(&row.Segment, 0, entryRecordSize(row.Entry))
	s.account(entryPart(&s.usage, row.Entry), -row.Cost())
	if q, ok := row.Entry.(*settings.Queue); ok && q.PausedFor != 0 {
		s.timedPauses.Delete(q)
		if s.timedPauses.Len() == 0 {
			s.timedPauses = nil
		}
	}
}

func endsBefore(a, b *settings.Queue) bool {
	return cmp.Or(cmp.Compare(a.PauseEnd(), b.PauseEnd()), cmp.Compare(a.Name, b.Name)) < 0
}

// StoreEntry replaces the entry with the same key, and records that.
func (s *Table) StoreEntry(e settings.Entry, fx *model.Effects) {
	s.JournalEntry(s.PutEntry(e), fx)
	switch kind, name := e.Key(); kind {
	case settings.KindSchedule:
		fx.Scheduled = append(fx.Scheduled, name)
	case settings.KindRules:
		fx.Ruled = append(fx.Ruled, name)
	}
}

// MergeEntry stores what is new in an entry.
//
// Invariant: all nodes come to the same entry, in whatever order its versions arrive.
func (s *Table) MergeEntry(e settings.Entry, fx *model.Effects) {
	if merged, changed := s.settings.Merge(e); changed {
		s.StoreEntry(merged, fx)
	}
}

// JournalEntry writes the record of a row. Its purges have times of the AOF's clock, which version 0.2 expects. The time of the
// note is that of the latest one as all nodes know it.
func (s *Table) JournalEntry(row *settings.Row, fx *model.Effects) {
	if s.segment == 0 {
		return
	}
	s.MoveRecord(&row.Segment, s.segment, entryRecordSize(row.Entry))
	fx.Journal.Buf = record.AppendEntry(fx.Journal.Buf, row.MapTimes(s.AOFTime), row.LatestPurge())
	fx.Journal.End()
	if q, ok := row.Entry.(*settings.Queue); ok && q.TubePausedAt != 0 {
		fx.Journal.Buf = record.AppendTubePause(fx.Journal.Buf, q)
		fx.Journal.End()
	}
	if sc, ok := row.Entry.(*settings.Schedule); ok && sc.Skips.Count > 0 {
		fx.Journal.Buf = record.AppendSkips(fx.Journal.Buf, sc)
		fx.Journal.End()
	}
	fx.Journal.Awaited = true
}

// rewriteSettings visits the next few rows, and writes the records again that are in segments before r.Below, as long as they fit.
func (s *Table) rewriteSettings(r *RewriteStep) (complete bool) {
	return s.settings.Step(&r.Settings, func(row *settings.Row) bool {
		if row.Segment >= r.Below {
			return true
		}
		if !r.Fits(entryRecordSize(row.Entry)) {
			return false
		}
		s.JournalEntry(row, r.Effects)
		return true
	})
}

// ReplayEntry reads the record of an entry. latestPurge is the time of its note.
//
// Invariant: a purge keeps its time, even if the node's clock was set. With another time it would be a new purge for this
// node or the others, and delete jobs that were added after it.
func (s *Table) ReplayEntry(e settings.Entry, latestPurge unit.Millis) {
	if latestPurge != 0 {
		e = shiftEntry(e, latestPurge-e.LatestPurge())
	}
	row := s.PutEntry(e)
	row.InAOFTime = latestPurge == 0
	if q, ok := e.(*settings.Queue); ok {
		row.JointPause = q.PausedFor != 0
	}
	s.MoveRecord(&row.Segment, s.segment, entryRecordSize(e))
}

// replayTubePause reads the note that follows the record of a queue's entry.
func (s *Table) replayTubePause(e settings.Entry) {
	merged, _ := s.settings.Merge(e)
	row := s.PutEntry(merged)
	s.MoveRecord(&row.Segment, s.segment, entryRecordSize(merged))
}

// replaySkips reads the note that follows the record of a schedule.
func (s *Table) replaySkips(e settings.Entry) {
	note := e.(*settings.Schedule)
	if sc := *s.settings.ScheduleOf(note.Name); !sc.Ended() {
		sc.Skips = note.Skips
		s.ReplayEntry(&sc, 0)
	}
}

// SettleEntries converts the times of the entries that version 0.2 has recorded, after the AOF was read.
func (s *Table) SettleEntries() {
	for row := range s.settings.All {
		if row.InAOFTime {
			row.Entry = shiftEntry(row.Entry, s.shift)
			row.InAOFTime = false
		}
	}
}

func shiftEntry(e settings.Entry, by unit.Millis) settings.Entry {
	return e.MapTimes(func(ms unit.Millis) unit.Millis { return min(max(1, ms+by), model.MaxTime-1) })
}

// Schedules returns the schedules of the shard in the order of their names, also deleted ones.
func (s *Table) Schedules() (list []settings.Schedule) {
	for row := range s.settings.All {
		if sc, ok := row.Entry.(*settings.Schedule); ok {
			list = append(list, *sc)
		}
	}
	return list
}

// NextPauseEnd returns when NextTimedPause ends, in this node's time.
func (s *Table) NextPauseEnd() unit.Millis {
	return s.FromClusterTime(s.NextTimedPause().PauseEnd())
}

// HasTimedPauses reports whether a queue has a pause that ends by itself.
func (s *Table) HasTimedPauses() bool { return s.timedPauses != nil }

// NextTimedPause returns the entry whose pause ends first. There must be one.
func (s *Table) NextTimedPause() *settings.Queue {
	first, _ := s.timedPauses.Min()
	return first
}

// Settings returns the entries that are valid for all nodes. Store entries only through the Table, which accounts for them.
func (s *Table) Settings() *settings.Table { return &s.settings }

// DropEntry forgets an entry that no node needs any more. It writes no record.
func (s *Table) DropEntry(row *settings.Row) {
	s.releaseEntry(row)
	s.settings.Delete(row.Entry)
}

// entryPart returns the part of a usage that counts an entry.
func entryPart(u *model.Usage, e settings.Entry) *int64 {
	if kind, _ := e.Key(); kind == settings.KindSchedule {
		return &u.Schedules
	}
	return &u.Settings
}
