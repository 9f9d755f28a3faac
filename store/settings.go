package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// MaySet reports whether a client may say PAUSE bcast or QPURGE bcast for a queue: the error is ErrTooManySettings or
// ErrNoMemory. See [protocol.Shard.MaySet].
func (s *Shard) MaySet(name []byte) error { return s.layers.MaySet(name) }

// SetPause sets the pause of a queue. See [protocol.Shard.SetPause].
func (s *Shard) SetPause(now int64, name []byte, p Pause, bcast bool, fx *Effects) error {
	return s.layers.SetPause(now, name, p, bcast, fx)
}

// BeginPurge returns the purge of a client of this node. See [protocol.Shard.BeginPurge].
func (s *Shard) BeginPurge(now int64, name []byte, which Classes) *Purging {
	return s.layers.BeginPurge(now, name, which)
}

// DatePurge returns the date for a purge that begins later. See [protocol.Shard.DatePurge].
func (s *Shard) DatePurge(now int64) PurgeDate { return s.layers.DatePurge(now) }

// PurgeStep goes on with a purge for up to n jobs or keys, and reports whether it is done.
func (s *Shard) PurgeStep(now int64, p *Purging, n int, fx *Effects) (done bool) {
	return s.layers.PurgeStep(now, p, n, fx)
}

// PurgeArrivals extends a purge that all nodes are just beginning to the jobs on their way here.
func (s *Shard) PurgeArrivals(now int64, p *Purging) { s.layers.PurgeArrivals(now, p) }

// PurgeElsewhere tells the other nodes to purge a queue too: the jobs of some classes that were created up to the time
// until, in milliseconds. See [protocol.Shard.PurgeElsewhere].
func (s *Shard) PurgeElsewhere(name []byte, which Classes, until int64, fx *Effects) {
	s.layers.PurgeElsewhere(name, which, until, fx)
}

// NotePurge notes that this node has done a QPURGE that is valid for all nodes. See [protocol.Shard.NotePurge].
func (s *Shard) NotePurge(name []byte, which Classes, until int64, fx *Effects) {
	s.layers.NotePurge(name, which, until, fx)
}

// PurgeLater notes a QPURGE that is valid for all nodes; ContinuePurges does it. See [protocol.Shard.PurgeLater].
func (s *Shard) PurgeLater(now int64, from uint16, m *wire.Purge, emptyAt int64, fx *Effects) {
	s.layers.PurgeLater(now, from, m, emptyAt, fx)
}

// NextPurge returns the length of the name of the queue that ContinuePurges purges next. See [protocol.Shard.NextPurge].
func (s *Shard) NextPurge(now int64) (nameLen int, ok bool) { return s.layers.NextPurge(now) }

// CurrentPurge returns the purge that ContinuePurges works on next, or nil. The caller must not change it.
func (s *Shard) CurrentPurge() *Purging { return s.layers.CurrentPurge() }

// ContinuePurges does a step of a purge that PurgeLater has noted, for up to n jobs or keys. See [protocol.Shard.ContinuePurges].
func (s *Shard) ContinuePurges(now int64, n int, fx *Effects) (deleted int) {
	return s.layers.ContinuePurges(now, n, fx)
}

// SetRulesEntry sets the text of an entry for all nodes, or deletes the entry if text is empty. See [protocol.Shard.SetRulesEntry].
func (s *Shard) SetRulesEntry(now int64, name, text string, fx *Effects) error {
	return s.layers.SetRulesEntry(now, name, text, fx)
}

// RulesText returns the text of an entry, "" if there is none.
func (s *Shard) RulesText(name string) string { return s.layers.RulesText(name) }

// RulesEntries returns the names of all entries that are not deleted.
func (s *Shard) RulesEntries() (names []string) { return s.layers.RulesEntries() }

// SendRules sends nodes an entry, without waiting for its turn in CatchUp.
func (s *Shard) SendRules(to nodeset.Set, name string, fx *Effects) { s.layers.SendRules(to, name, fx) }

// PauseFor begins a pause-tube, or with 0 seconds ends it. See [protocol.Shard.PauseFor].
func (s *Shard) PauseFor(now int64, name []byte, seconds uint32, fx *Effects) error {
	return s.layers.PauseFor(now, name, seconds, fx)
}

// SetRulebook applies a book that differs from the last one only within a scope. See [queues.Registry.SetRulebook].
func (s *Shard) SetRulebook(now int64, book Rulebook, changed Scope) (limited []Waiter) {
	return s.layers.SetRulebook(now, book, changed)
}

// AppendChangedQuotas appends the names of the queues with a quota that have changed in this round of ReadStats or the one before.
func (s *Shard) AppendChangedQuotas(names []string) []string {
	return s.layers.AppendChangedQuotas(names)
}

// TakePeak returns how many jobs of a queue this node holds, and the most that it has held since the last call.
// See [queues.Registry.TakePeak].
func (s *Shard) TakePeak(name []byte) (held, peak, imported int64) { return s.layers.TakePeak(name) }

// Schedules returns the schedules of the shard in the order of their names, also deleted ones.
func (s *Shard) Schedules() (list []settings.Schedule) { return s.layers.Schedules() }

// ScheduleOf returns a schedule. See [table.Table.ScheduleOf].
func (s *Shard) ScheduleOf(name string) settings.Schedule { return s.layers.ScheduleOf(name) }

// SetSchedule sets what a schedule does, or deletes it if text is empty. See [protocol.Shard.SetSchedule].
func (s *Shard) SetSchedule(now int64, name, text string, wall int64, fx *Effects) (ok bool) {
	return s.layers.SetSchedule(now, name, text, wall, fx)
}

// NoteRun notes that a schedule has run.
func (s *Shard) NoteRun(name string, ran int64, fx *Effects) { s.layers.NoteRun(name, ran, fx) }

// AmendSchedule changes a schedule and keeps its progress. See [protocol.Shard.AmendSchedule].
func (s *Shard) AmendSchedule(to settings.Schedule, fx *Effects) { s.layers.AmendSchedule(to, fx) }

// PurgeOwn goes on with a purge for up to n jobs. See [protocol.OwnPurge].
func (s *Shard) PurgeOwn(now int64, name []byte, p *OwnPurge, n int, fx *Effects) {
	s.layers.PurgeOwn(now, name, p, n, fx)
}
