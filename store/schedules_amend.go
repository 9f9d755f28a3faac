package store

// AmendSchedule replaces all that is known of a schedule that exists, for changes that keep its progress. Other nodes
// take it over if At is later. With the same At and text, they do if it has more runs, or as many and a later one.
func (s *Shard) AmendSchedule(now int64, to Schedule, fx *Effects) {
	sc := s.scheduleOf(to.Name)
	if sc.Text != to.Text {
		s.setText(sc, to.Text)
	}
	sc.At, sc.Ran, sc.Runs = to.At, to.Ran, to.Runs
	s.noteSchedule(now, sc, s.view.Known, fx)
}
