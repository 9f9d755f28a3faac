package protocol

import (
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
)

// Schedules are entries of the replicated table. The store only keeps them; package server/node/schedule runs them.

// maxSchedules is how many schedules a shard may have before SetSchedule refuses new ones.
const maxSchedules = 1 << 18

// ScheduleOf returns a schedule. Its text is empty if there is none.
func (s *Shard) ScheduleOf(name string) settings.Schedule {
	return *s.Table.Settings().ScheduleOf(name)
}

// SetSchedule sets what a schedule does, or deletes it if text is empty. wall is the time of the system's clock. ok is
// false if there are too many.
func (s *Shard) SetSchedule(now unit.Millis, name, text string, wall unit.Millis, fx *model.Effects) (ok bool) {
	if s.Table.Settings().Len(settings.KindSchedule) >= maxSchedules && s.Table.Settings().Find(settings.KindSchedule, name) == nil {
		return false
	}
	s.writeEntry(&settings.Schedule{Name: name, Text: text, At: max(now, s.ScheduleOf(name).At+1), Ran: wall}, fx)
	return true
}

// AmendSchedule changes a schedule or its progress. to must win against the present entry; see its Merge method.
func (s *Shard) AmendSchedule(to settings.Schedule, fx *model.Effects) { s.writeEntry(&to, fx) }
