package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// RecordFlags returns the flags for the record of a job.
func (s *Table) RecordFlags(h jobid.Handle) byte {
	j := s.Slot(h)
	c := s.Copies(h)
	b := j.flags & flagDelivered
	if j.state != jobstate.WaitRepl && j.state != jobstate.Delayed {
		b |= record.QueuedOnce
	}
	if c == nil {
		return b
	}
	if j.MayBeLeased() && j.IsOwn() && !s.IsAdopted(h) { // or two nodes could start with the same lease
		b |= record.Leased
	} else if j.MayBeLeased() {
		b |= record.LeasedElsewhere
	}
	if s.HandedOver(h) {
		b |= record.Moved
	}
	if c.flags&FlagSpreading != 0 {
		b |= record.Spreading
	}
	if j.state == jobstate.Acked && c.flags&FlagDeleted == 0 {
		b |= record.Done
	}
	if j.state == jobstate.Acked && s.IsWithheld(&j.id) {
		b |= record.Withheld
	}
	return b
}

// recordedState is the reverse of RecordFlags. shared says that the job has copies, and BacksOff what its attributes say. A record does not
// tell the states in jobstate.AnyStandby apart unless the job is leased; Settle does.
func recordedState(shown model.State, flags byte, atMostOnce, shared, backsOff bool) jobstate.State {
	if shown != model.Active {
		return [...]jobstate.State{model.WaitRepl: jobstate.WaitRepl, model.Queued: jobstate.Queued, model.Acked: jobstate.Acked, model.Dead: jobstate.Dead}[shown]
	}
	delivered := flags&record.Delivered != 0
	here := delivered || backsOff
	elsewhere := false
	moved := false
	if shared {
		here = flags&record.Leased != 0
		elsewhere = flags&record.LeasedElsewhere != 0
		moved = flags&record.Moved != 0
	}
	switch {
	case moved && elsewhere:
		return jobstate.CopySpent
	case moved:
		return jobstate.CopyInTransit
	case atMostOnce && delivered:
		return jobstate.Spent
	case here && backsOff:
		return jobstate.BackingOff
	case flags&record.QueuedOnce == 0:
		return jobstate.Delayed
	case atMostOnce:
	case here:
		return jobstate.Leased
	case elsewhere && backsOff:
		return jobstate.CopyBackingOff
	case elsewhere:
		return jobstate.CopyLeased
	case shared:
		return jobstate.CopyQueued
	}
	return jobstate.SetAside
}

// Attach starts recording: changes go to segment, or a later one, of an AOF that begins with the segment since. Both are
// at least 1, and segment only grows. Records from before since do not count any more.
func (s *Table) Attach(since, segment uint32) {
	if since != s.since {
		s.since = since
		s.liveBytes = tally{}
	}
	s.segment = segment
}

// Detach stops recording.
func (s *Table) Detach() { s.segment = 0 }

// InAOF reports whether a record that was written to segment is still in the AOF.
func (s *Table) InAOF(segment uint32) bool { return segment != 0 && segment >= s.since }

// recordedHolders returns the holders of a job for its record, in the memory of into. It is nil if only this node ever held the job.
func (s *Table) recordedHolders(h jobid.Handle, into *record.Holders) *record.Holders {
	c := s.Copies(h)
	if c == nil {
		return nil
	}
	into.Sync = c.Sync()
	into.Nodes = s.Holders(h)
	into.Index = s.limits.Nodes
	return into
}

// The values of the argument awaited.
const (
	Awaited    = true
	NotAwaited = false
)

// JournalState writes a record with the state of a job. If the AOF does not have the job yet, it writes nothing: Rewrite
// will write all of the job.
func (s *Table) JournalState(h jobid.Handle, awaited bool, fx *model.Effects) {
	if s.segment == 0 || !s.InAOF(s.recordedIn(h)) {
		return
	}
	j := s.Slot(h)
	fx.Journal.Buf = record.AppendState(fx.Journal.Buf, s.RecordFlags(h), &j.id, uint8(j.state.Shown()), s.AOFTime(j.qtime), j.Counts())
	fx.Journal.End()
	fx.Journal.Awaited = fx.Journal.Awaited || awaited
}

// JournalStateAndHolders writes a record with the state and the holders of a job, if the AOF has the job.
func (s *Table) JournalStateAndHolders(h jobid.Handle, awaited bool, fx *model.Effects) {
	s.JournalState(h, awaited, fx)
	if s.segment == 0 || !s.InAOF(s.recordedIn(h)) {
		return
	}
	jn := &fx.Journal
	jn.Buf = record.ExtendState(jn.Buf, s.recordedHolders(h, new(record.Holders)), nil)
	jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
}

// JournalStateAndAttributes writes a record with the state, holders and attributes of a job, if the AOF has the job.
func (s *Table) JournalStateAndAttributes(h jobid.Handle, awaited bool, fx *model.Effects) {
	s.journalLoss(h, fx)
	s.JournalState(h, awaited, fx)
	if s.segment == 0 || !s.InAOF(s.recordedIn(h)) {
		return
	}
	jn := &fx.Journal
	a := s.Attributes(h)
	v := s.viewWithState(h, a)
	v.LeaseCounted = s.IsLeaseCounted(h)
	if a.flags&attrReasonNew == 0 {
		v.OmitReason()
	}
	a.flags &^= attrReasonNew
	jn.Buf = record.ExtendState(jn.Buf, s.recordedHolders(h, new(record.Holders)), &v)
	if a.isExtended() {
		v.DiedAt = s.AOFTime(v.DiedAt)
		jn.Buf = wire.AppendExtension(jn.Buf, &v)
	}
	jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
}

// MoveRecord notes that a record of that size is in the segment to now, not in the segment in any more. 0 means that it
// is not needed.
func (s *Table) MoveRecord(in *uint32, to uint32, size int64) {
	if s.InAOF(*in) {
		s.liveBytes.add(*in, -size)
	}
	*in = to
	if to != 0 {
		s.liveBytes.add(to, size)
	}
}

// growRecord is called when the record with all of a job would have so many more bytes.
func (s *Table) growRecord(h jobid.Handle, bytes int64) {
	if segment := s.recordedIn(h); s.InAOF(segment) {
		s.liveBytes.add(segment, bytes)
	}
}

// JournalFlush writes a record that the shard, which has the hashes low to high, is empty.
func (s *Table) JournalFlush(low, high uint16, fx *model.Effects) {
	s.liveBytes = tally{}
	s.clock.recordedIn = 0
	for row := range s.settings.All { // they stay
		if s.InAOF(row.Segment) {
			s.liveBytes.add(row.Segment, entryRecordSize(row.Entry))
		}
	}
	if s.segment == 0 {
		return
	}
	fx.Journal.Buf = record.AppendFlush(fx.Journal.Buf, low, high)
	fx.Journal.End()
	fx.Journal.Awaited = true
	s.journalClock(fx)
}

// tally counts bytes by segment.
type tally struct {
	base  uint32 // the segment of bytes[0]
	bytes []int64
}

// add adds n bytes to a segment.
func (t *tally) add(segment uint32, n int64) {
	if len(t.bytes) == 0 {
		t.base = segment
	}
	for segment < t.base {
		t.bytes = append([]int64{0}, t.bytes...)
		t.base--
	}
	for int(segment-t.base) >= len(t.bytes) {
		t.bytes = append(t.bytes, 0)
	}
	t.bytes[segment-t.base] += n
	for len(t.bytes) > 1 && t.bytes[0] == 0 {
		t.bytes = t.bytes[1:]
		t.base++
	}
}

// Live calls yield for each segment with records that are needed: the newest record with all of a job or queue. bytes
// are without frames.
func (s *Table) Live(yield func(segment uint32, bytes int64)) {
	for i, n := range s.liveBytes.bytes {
		if n > 0 {
			yield(s.liveBytes.base+uint32(i), n)
		}
	}
}

// FirstSegment returns the segment with which the AOF begins.
func (s *Table) FirstSegment() uint32 { return s.since }

// IsRecording reports whether changes are written to the AOF.
func (s *Table) IsRecording() bool { return s.segment != 0 }

// Segment returns the segment that is being written or read, or 0.
func (s *Table) Segment() uint32 { return s.segment }

// WithoutRecords runs a change that the AOF must not get.
func (s *Table) WithoutRecords(change func()) {
	segment := s.segment
	s.segment = 0
	change()
	s.segment = segment
}
