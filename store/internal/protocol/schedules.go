package protocol

import (
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/settings"
)

// Schedules are entries of the replicated table. The store only keeps them; package server/node/schedule runs them.

const (
	// MaxSchedule is the maximum length of the text of a schedule, in bytes.
	MaxSchedule  = 60_000
	maxSchedules = 1 << 18 // of a shard, beyond which SetSchedule refuses new ones
)

// SetSchedule sets what a schedule does, or deletes it if text is empty. wall is the time of the system's clock. ok is
// false if there are too many.
func (s *Shard) SetSchedule(now int64, name, text string, wall int64, fx *model.Effects) (ok bool) {
	if s.Settings().Len(settings.KindSchedule) >= maxSchedules && s.Settings().Find(settings.KindSchedule, name) == nil {
		return false
	}
	s.writeEntry(&settings.Schedule{Name: name, Text: text, At: max(now, s.ScheduleOf(name).At+1), Ran: wall}, fx)
	return true
}

// NoteRun notes that a schedule has run.
func (s *Shard) NoteRun(name string, ran int64, fx *model.Effects) {
	if sc := s.ScheduleOf(name); sc.At != 0 {
		sc.Ran, sc.Runs = ran, sc.Runs+1
		s.writeEntry(&sc, fx)
	}
}

// AmendSchedule changes a schedule and keeps its progress. to must win against the present entry; see its Merge method.
func (s *Shard) AmendSchedule(to settings.Schedule, fx *model.Effects) { s.writeEntry(&to, fx) }
