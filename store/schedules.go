package store

import "encoding/binary"

// A schedule adds jobs at certain times. Each node keeps all schedules, in the shard of their name's hash, and repeats
// them over each new link. What the text of one means is up to package node, which also runs them.

// Schedule is a schedule as this node knows it.
type Schedule struct {
	Name string
	Text string // "": it was deleted
	At   int64  // when it was set, by the clock of the node that did that: the latest one is valid
	Ran  int64  // the time of its last run, or of its creation, in milliseconds of the system's clock
	Runs uint32 // the number of runs
}

type schedule struct {
	Schedule
	recordedIn uint32 // the log segment with its record, or a later one; 0: none
}

const (
	scheduleFixed = noteHead + 8 + 8 + 4 + 2 // bytes of its record, without name and text
	scheduleCost  = 500                      // bytes that Used counts for a schedule, besides twice its name and text
	schedulesMax  = 1 << 18                  // of a shard, beyond which SetSchedule refuses new ones
	// MaxSchedule is the maximum length of the text of a schedule, in bytes.
	MaxSchedule = 60_000
)

// SetSchedule sets what a schedule does, or deletes it if text is empty. wall is the time of the system's clock. ok is
// false if there are too many.
func (s *Shard) SetSchedule(now int64, name, text string, wall int64, fx *Effects) (ok bool) {
	if s.schedules.Len() >= schedulesMax && s.schedules.find(name) == nil {
		return false
	}
	sc := s.scheduleOf(name)
	s.setText(sc, text)
	sc.At, sc.Ran, sc.Runs = max(now, sc.At+1), wall, 0
	s.noteSchedule(now, sc, s.view.Known, fx)
	return true
}

// NoteRun notes that a schedule has run.
func (s *Shard) NoteRun(now int64, name string, ran int64, fx *Effects) {
	if sc := s.schedules.find(name); sc != nil {
		sc.Ran, sc.Runs = ran, sc.Runs+1
		s.noteSchedule(now, sc, s.view.Known, fx)
	}
}

// Schedules returns the schedules of the shard in the order of their names, also deleted ones.
func (s *jobTable) Schedules() (list []Schedule) {
	for _, sc := range s.schedules.Scan {
		list = append(list, sc.Schedule)
	}
	return list
}

// ScheduleOf returns a schedule. Its text is empty if there is none.
func (s *jobTable) ScheduleOf(name string) (sc Schedule) {
	if known := s.schedules.find(name); known != nil {
		return known.Schedule
	}
	return Schedule{Name: name}
}

// setText changes what a schedule does. Its record is not needed any more.
func (s *jobTable) setText(sc *schedule, text string) {
	s.moveRecord(&sc.recordedIn, 0, sc.recordSize())
	s.account(&s.usage.Schedules, -sc.cost())
	sc.Text = text
	s.account(&s.usage.Schedules, sc.cost())
}

// cost returns what Used counts for a schedule.
func (sc *schedule) cost() int64 {
	if sc.Text == "" {
		return namedCost + 64 + stringCost(len(sc.Name))
	}
	return int64(scheduleCost + 2*(len(sc.Name)+len(sc.Text)))
}

// scheduleOf returns a schedule. It makes a deleted one if there is none.
func (s *jobTable) scheduleOf(name string) *schedule {
	sc := s.schedules.find(name)
	if sc == nil {
		sc = &schedule{Schedule: Schedule{Name: name}}
		s.schedules.Set(name, sc)
		s.account(&s.usage.Schedules, sc.cost())
	}
	return sc
}

func (s *jobTable) dropSchedule(sc *schedule) {
	s.moveRecord(&sc.recordedIn, 0, sc.recordSize())
	s.schedules.Delete(sc.Name)
	s.account(&s.usage.Schedules, -sc.cost())
}

// noteSchedule logs a schedule that has changed, and tells it to other nodes and to package node.
func (s *protocol) noteSchedule(now int64, sc *schedule, to Set, fx *Effects) {
	s.logSchedule(sc, fx)
	s.sendSchedule(now, sc, to, fx)
	fx.Scheduled = append(fx.Scheduled, sc.Name)
}

// sendSchedule waits for the log: the other nodes count a run, so its job must survive a crash of this one.
func (s *protocol) sendSchedule(now int64, sc *schedule, to Set, fx *Effects) {
	s.send(now, to, true, &Message{
		Kind: MsgSchedule, Who: Self, Left: sc.At, Number: sc.Runs, Queue: []byte(sc.Name), Key: sc.Text, Token: sc.Ran,
	}, fx)
}

// onSchedule is called when another node tells a schedule.
func (s *protocol) onSchedule(now int64, m *Message, fx *Effects) {
	sc := s.scheduleOf(string(m.Queue))
	same := m.Left == sc.At && m.Key == sc.Text
	ran := later(m.Number, sc.Runs) || m.Number == sc.Runs && m.Token > sc.Ran // two nodes may run it at the same time
	if m.Left > sc.At || m.Left == sc.At && m.Key > sc.Text || same && ran {
		s.setText(sc, m.Key)
		sc.At, sc.Ran, sc.Runs = m.Left, m.Token, m.Number
		s.noteSchedule(now, sc, Set{}, fx)
	}
}

// endSchedules deletes all schedules, because this node has left its cluster.
func (s *protocol) endSchedules(now int64, fx *Effects) {
	for _, sc := range s.schedules.Scan {
		s.setText(sc, "")
		sc.At = 0 // in another cluster the schedule may exist
		s.noteSchedule(now, sc, Set{}, fx)
	}
}

func (sc *schedule) recordSize() int64 { return int64(scheduleFixed + len(sc.Name) + len(sc.Text)) }

// logSchedule writes the record of a schedule: at 8 | ran 8 | runs 4 | name length 2 | name | text.
func (s *jobTable) logSchedule(sc *schedule, fx *Effects) {
	if s.segment == 0 {
		return
	}
	s.moveRecord(&sc.recordedIn, s.segment, sc.recordSize())
	le, b := binary.LittleEndian, appendNote(fx.Journal.Buf, Hash16([]byte(sc.Name)), noteSchedule)
	b = le.AppendUint32(le.AppendUint64(le.AppendUint64(b, uint64(sc.At)), uint64(sc.Ran)), sc.Runs)
	b = append(le.AppendUint16(b, uint16(len(sc.Name))), sc.Name...)
	fx.Journal.Buf = append(b, sc.Text...)
	fx.Journal.end()
	fx.Journal.Awaited = true
}

// rewriteSchedules is rewriteSettings for schedules.
func (s *jobTable) rewriteSchedules(below uint32, fits func(int64) bool, fx *Effects) (done bool) {
	return s.schedules.step(&s.rewritten.schedules, func(_ string, sc *schedule) bool {
		if sc.recordedIn >= below {
			return true
		}
		if !fits(sc.recordSize()) {
			return false
		}
		s.logSchedule(sc, fx)
		return true
	})
}

// cutSchedule reads what logSchedule wrote after the head of the note.
func cutSchedule(src []byte) (sc Schedule, err error) {
	le := binary.LittleEndian
	if len(src) < scheduleFixed-noteHead || len(src) < scheduleFixed-noteHead+int(le.Uint16(src[20:])) {
		return sc, corrupt("a schedule in %d bytes", len(src))
	}
	sc.At, sc.Ran, sc.Runs = int64(le.Uint64(src)), int64(le.Uint64(src[8:])), le.Uint32(src[16:])
	if !possible(sc.At) || !possible(sc.Ran) {
		return sc, corrupt("a schedule of %d, which ran at %d", sc.At, sc.Ran)
	}
	n := int(le.Uint16(src[20:]))
	sc.Name, sc.Text = string(src[22:22+n]), string(src[22+n:])
	return sc, nil
}

func (s *jobTable) replaySchedule(read Schedule) {
	sc := s.scheduleOf(read.Name)
	s.setText(sc, read.Text)
	sc.At, sc.Ran, sc.Runs = read.At, read.Ran, read.Runs
	s.moveRecord(&sc.recordedIn, s.segment, sc.recordSize())
}
