package settings

import (
	"cmp"
	"encoding/binary"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Schedule adds jobs at certain times. Package server/node/schedule knows what its text means, and runs it.
type Schedule struct {
	Name string
	Text string      // "": it was deleted
	At   unit.Millis // when the text was set, in milliseconds; 0: never
	Ran  unit.Millis // the time of its last run, or of its creation, in milliseconds of the system's clock
	Runs uint32      // the number of runs; it may wrap around

	Skips wire.Skips // a note of its own records them
}

// ScheduleOf returns the entry of a schedule. It is blank if the table has none.
func (t *Table) ScheduleOf(name string) *Schedule {
	if row := t.Find(KindSchedule, name); row != nil {
		return row.Entry.(*Schedule)
	}
	return &Schedule{Name: name}
}

// FromSchedule returns the entry that a message stands for.
func FromSchedule(m *wire.Schedule) *Schedule {
	return &Schedule{Name: string(m.Name), Text: m.Text, At: m.At, Ran: m.LastRun, Runs: m.Runs, Skips: m.Skips}
}

// Key implements Entry.
func (s *Schedule) Key() (Kind, string) { return KindSchedule, s.Name }

// Merge implements Entry. The later definition wins. With the same one, more runs win, and then the later run: two nodes
// may run a schedule at the same time. The skipped runs of a definition merge on their own, because the node with
// the most runs may not know them all.
func (s *Schedule) Merge(other Entry) (Entry, bool) {
	o := other.(*Schedule)
	definition := cmp.Or(cmp.Compare(o.At, s.At), cmp.Compare(o.Text, s.Text))
	merged := *s
	if cmp.Or(definition, int(int32(o.Runs-s.Runs)), cmp.Compare(o.Ran, s.Ran)) > 0 {
		merged = *o
	}
	if definition == 0 {
		merged.Skips = s.Skips.Later(o.Skips)
	}
	if merged == *s {
		return s, false
	}
	merged.Name = s.Name
	if merged.Text == s.Text {
		merged.Text = s.Text // others share the memory of these strings
	}
	return &merged, true
}

// WrittenAt implements Entry.
func (s *Schedule) WrittenAt() unit.Millis { return s.At }

// Ended implements Entry.
func (s *Schedule) Ended() bool { return s.Text == "" }

// Blank implements Entry.
func (s *Schedule) Blank() Entry { return &Schedule{Name: s.Name} }

// LatestPurge implements Entry.
func (s *Schedule) LatestPurge() unit.Millis { return 0 }

// MapTimes implements Entry.
func (s *Schedule) MapTimes(func(unit.Millis) unit.Millis) Entry { return s }

// Messages implements Entry.
func (s *Schedule) Messages() []wire.Message {
	if s.At == 0 {
		return nil
	}
	return []wire.Message{&wire.Schedule{Name: []byte(s.Name), Text: s.Text, At: s.At, LastRun: s.Ran, Runs: s.Runs, Skips: s.Skips}}
}

// scheduleFixed is the size of a schedule's record without name and text.
const scheduleFixed = 8 + 8 + 4 + 2

// AppendRecord implements Entry: at 8 | ran 8 | runs 4 | name length 2 | name | text.
func (s *Schedule) AppendRecord(dst []byte) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint32(le.AppendUint64(le.AppendUint64(dst, uint64(s.At)), uint64(s.Ran)), s.Runs)
	return append(append(le.AppendUint16(dst, uint16(len(s.Name))), s.Name...), s.Text...)
}

// RecordSize implements Entry.
func (s *Schedule) RecordSize() int { return scheduleFixed + len(s.Name) + len(s.Text) }

// Cost implements Entry. It includes what package server/node/schedule needs to run the schedule.
func (s *Schedule) Cost() int64 {
	if s.Ended() {
		return rowCost + 112 + memory.StringCost(len(s.Name))
	}
	return int64(rowCost + 576 + 2*(len(s.Name)+len(s.Text)))
}

// ParseSchedule reads what AppendRecord wrote.
func ParseSchedule(src []byte) (Entry, error) {
	le := binary.LittleEndian
	if len(src) < scheduleFixed || len(src) < scheduleFixed+int(le.Uint16(src[20:])) {
		return nil, wire.Corrupt("a schedule in %d bytes", len(src))
	}
	s := &Schedule{At: unit.Millis(le.Uint64(src)), Ran: unit.Millis(le.Uint64(src[8:])), Runs: le.Uint32(src[16:])}
	if !wire.ValidTime(s.At) || !wire.ValidTime(s.Ran) {
		return nil, wire.Corrupt("a schedule of %d, which ran at %d", s.At, s.Ran)
	}
	name := scheduleFixed + int(le.Uint16(src[20:]))
	s.Name = string(src[scheduleFixed:name])
	s.Text = string(src[name:])
	return s, nil
}
