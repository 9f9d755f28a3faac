package table

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// A put is the record with all of a job. The table counts the newest put of each job as live bytes of its segment.

// recordSize returns the size of the record that JournalJob writes.
func (s *Table) recordSize(h jobid.Handle) int64 {
	j := s.Slot(h)
	size := record.PutFixed + len(s.queueName(j.queue)) + int(j.bodyLen)
	holders := 0
	if s.Copies(h) != nil {
		holders = 2 + 2 + len(nodeset.ID{})*min(s.Holders(h).Len(), wire.MaxNodes)
	}
	if a := s.Attributes(h); a != nil {
		size += int(a.recordSize(holders) + s.notesSize(h))
	}
	return int64(size+holders) + s.headStartSize(h)
}

// JournalJob writes a record with all of a job.
func (s *Table) JournalJob(h jobid.Handle, fx *model.Effects) {
	if s.segment == 0 || s.IsExternal(h) {
		return
	}
	flags := s.RecordFlags(h)
	if !s.InAOF(s.recordedIn(h)) && s.Slot(h).state != jobstate.Acked { // see ToAcked
		flags |= record.First
	}
	if s.hasDefaultRepl(h) && s.Slot(h).state != jobstate.Acked {
		flags |= record.DefaultRepl
	}
	s.NoteRecord(h)
	jn := &fx.Journal
	j := s.Slot(h)
	a := s.Attributes(h)
	job := record.Job{Kind: s.KindOf(h, j)}
	var attributes *wire.Attributes
	s.describe(j, &job)
	if a != nil {
		attributes = new(s.viewWithState(h, a))
		attributes.LeaseCounted = s.IsLeaseCounted(h)
		a.flags &^= attrReasonNew
	}
	jn.Buf = record.AppendPut(jn.Buf, flags, &job, s.queueName(j.queue), s.recordedHolders(h, new(record.Holders)), attributes)
	jn.End()
	jn.Awaited = true
	if s.encodedHeadStart(h) != 0 {
		s.JournalHeadStart(h, fx)
	}
	if a == nil {
		return
	}
	s.JournalYield(h, fx)
	s.JournalFailure(h, fx)
	s.JournalHistory(h, fx)
	s.journalScore(h, fx)
	s.journalRevision(h, fx)
	if a.isExtended() { // version 0.2 ignores further bytes only in a state
		s.JournalStateAndAttributes(h, Awaited, fx)
		jn.Buf = append(jn.Buf, a.group(&s.arena)...)
		jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
	}
}

// describe fills in what a put says about a job, with times of the AOF's clock.
func (s *Table) describe(j *Slot, v *record.Job) {
	v.ID = j.id
	v.Body = s.arena.Get(j.body, j.chunk())
	v.State = uint8(j.state.Shown())
	v.Retry = j.retry
	v.Repl = j.repl
	v.Nacks = j.nacks
	v.Redeliveries = j.redeliveries
	v.Created = j.ctime
	v.Expires = j.etime
	v.NextQueue = s.AOFTime(j.qtime)
	if j.flags&flagDelay != 0 {
		v.Delay = binary.LittleEndian.Uint32(v.Body)
		v.Body = v.Body[delayBytes:]
	}
	if s.shift != 0 && !s.keepsExpiry(j) {
		v.Created = max(0, j.ctime-s.creationShift())
		v.Expires = s.AOFTime(j.etime)
	}
}

// NoteRecord notes that the record of a job is in the present segment.
func (s *Table) NoteRecord(h jobid.Handle) {
	size := s.putSize(h)
	if old := s.recordedIn(h); s.InAOF(old) {
		s.liveBytes.add(old, -size)
	}
	s.setRecordedIn(h, s.segment)
	s.liveBytes.add(s.segment, size)
}

// JournalHolders writes a record with the holders of a job.
func (s *Table) JournalHolders(h jobid.Handle, fx *model.Effects) {
	if s.Slot(h).state == jobstate.Acked {
		s.JournalJob(h, fx)
	} else {
		s.JournalStateAndHolders(h, NotAwaited, fx)
	}
}

// JournalRemoved writes a record that a job is gone.
func (s *Table) JournalRemoved(h jobid.Handle, fx *model.Effects) {
	segment := s.recordedIn(h)
	if !s.InAOF(segment) {
		return
	}
	j := s.Slot(h)
	s.liveBytes.add(segment, -s.putSize(h))
	if s.segment == 0 {
		return
	}
	fx.Journal.Buf = record.AppendDel(fx.Journal.Buf, &j.id)
	fx.Journal.End()
	fx.Journal.Awaited = true
}

// putSize is what LiveBytes counts for the record of a job. It changes only with the attributes, their reason and the notes.
func (s *Table) putSize(h jobid.Handle) int64 {
	j := s.Slot(h)
	size := record.PutFixed + int64(len(s.queueName(j.queue))) + int64(j.bodyLen) + int64(model.HoldersSize(j.repl))
	if a := s.Attributes(h); a != nil {
		size += a.recordSize(model.HoldersSize(j.repl)) + s.notesSize(h)
	}
	return size + s.headStartSize(h)
}

// notesSize returns the size of the notes that follow the put of a job with attributes, and of its reason.
func (s *Table) notesSize(h jobid.Handle) int64 {
	return s.revisionRecordSize(h) + s.yieldRecordSize(h) + s.historyRecordSize(h) + s.scoreRecordSize(h) + s.failureRecordSize(h)
}

// ReleaseRecord notes that the put of a job is no longer needed, and reports whether the AOF had one.
func (s *Table) ReleaseRecord(h jobid.Handle) bool {
	segment := s.recordedIn(h)
	if !s.InAOF(segment) {
		return false
	}
	s.liveBytes.add(segment, -s.putSize(h))
	s.setRecordedIn(h, 0)
	return true
}
