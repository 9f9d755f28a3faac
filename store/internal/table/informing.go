package table

import "github.com/disqo/disqo/store/nodeset"

// When a job dies or comes back, a node informs the other holders until each has confirmed. Such a job always has attributes.

// StartInforming begins a round in which some holders know already. ScheduleInforming or StopInforming must follow.
func (s *Table) StartInforming(h uint32, know nodeset.Set) {
	s.informed[h], s.Attributes(h).informed = know, 0
}

// StopInforming ends the round of a job. Its timer must be stopped.
func (s *Table) StopInforming(h uint32) {
	s.Attributes(h).informAt = 0
	delete(s.informed, h)
}

// IsInforming reports whether some holders have yet to confirm the latest death or return of a job.
func (s *Table) IsInforming(h uint32) bool {
	_, is := s.informed[h]
	return is
}

// Informed returns the holders that know of the latest death or return of a job. It is empty unless IsInforming.
func (s *Table) Informed(h uint32) nodeset.Set { return s.informed[h] }

// SetInformed updates Informed during a round.
func (s *Table) SetInformed(h uint32, know nodeset.Set) { s.informed[h] = know }

// ScheduleInforming sets InformAt. The timer of the job must be stopped.
func (a *Attributes) ScheduleInforming(at int64) { a.informAt = at }

// InformAt returns when to tell the holders again that the job died or came back, or 0 for never.
func (a *Attributes) InformAt() int64 { return a.informAt }

// CountInformTry adds one to InformTries.
func (a *Attributes) CountInformTry() { a.informed = min(a.informed+1, triesCounted) }

// InformTries returns how often the holders were told in this round, up to 10.
func (a *Attributes) InformTries() uint8 { return a.informed }
