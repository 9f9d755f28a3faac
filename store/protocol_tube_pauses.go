package store

import "github.com/disqo/disqo/store/settings"

// A worker's pause-tube stops the output of a queue at all nodes for some seconds. It is independent of an operator's PAUSE: neither
// ends the other. The replicated table has it, and pauseQueue applies it.

// PauseFor begins a pause-tube, or with 0 seconds ends it. It refuses like SetPause.
func (s *protocol) PauseFor(now int64, name []byte, seconds uint32, fx *Effects) error {
	if seconds != 0 && !s.MayName(name) {
		return ErrNoMemory
	}
	if err := s.MaySet(name); err != nil {
		return err
	}
	if _, err := s.queueToPause(name, seconds != 0); err != nil {
		return err
	}
	last := s.settings.QueueOf(string(name))
	s.writeTubePause(now, last, last.NextPauseAt(s.toClusterTime(now)), seconds, fx)
	return nil
}

// writeTubePause replaces the pause-tube of an entry at all nodes.
func (s *protocol) writeTubePause(now int64, last *settings.Queue, at int64, seconds uint32, fx *Effects) {
	e := last.Pauses()
	e.TubePausedAt, e.PausedFor = at, seconds
	s.writeEntry(e, fx)
	if q := s.names[e.Name]; q != nil {
		s.pauseQueue(now, q, q.operatorPause, fx)
	}
}

// nextPauseEnd returns when endPauses has something to do. There must be a timed pause.
func (s *protocol) nextPauseEnd() int64 {
	first, _ := s.timedPauses.Min()
	return s.fromClusterTime(first.PauseEnd())
}

// endPauses ends up to n pauses whose time has come, and reports whether more are due.
//
// Invariant: all nodes write the same end, and it loses against each later pause-tube.
func (s *protocol) endPauses(now int64, n int, fx *Effects) (more bool) {
	for ; s.timedPauses != nil && s.nextPauseEnd() <= now; n-- {
		if n == 0 {
			return true
		}
		e, _ := s.timedPauses.Min()
		s.writeTubePause(now, e, e.TubePausedAt+1, 0, fx)
	}
	return false
}

// settleTubePauses applies the pauses of the table after the AOF was read. It records those of version 0.4 in the present form.
func (s *protocol) settleTubePauses(now int64, fx *Effects) {
	for row := range s.settings.Of(settings.KindQueue) {
		e := row.Entry.(*settings.Queue)
		if e.PausedFor == 0 {
			continue
		}
		q, err := s.intern([]byte(e.Name))
		if err != nil {
			continue // there is no space for the queue, so it has no job to hold back
		}
		s.makeLive(q, now)
		q.setPauses(q.operatorPause, true)
		if row.JointPause {
			row.JointPause = false
			q.setPauses(q.operatorPause&^PauseOut, true)
			s.journalQueue(q, fx)
			s.journalEntry(row, fx)
		}
	}
}
