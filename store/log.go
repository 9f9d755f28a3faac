package store

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/wire"
)

// Journal has the records that a change writes to the log: one after the other in Buf, the i-th ending at Ends[i]. The
// owner of the Effects takes them and calls Reset.
type Journal struct {
	Buf  []byte
	Ends []int
	// Awaited says that the answer to the change must wait until the records are safe. The delivery of an at-least-once
	// job alone does not set it: if its record is lost, the job is delivered again.
	Awaited bool
}

// journalKeep is how many bytes of memory an empty Journal or Outbox keeps.
const journalKeep = 64 << 10

// Reset empties the journal.
func (j *Journal) Reset() {
	if cap(j.Buf) > journalKeep {
		j.Buf, j.Ends = nil, nil
	}
	j.Buf, j.Ends, j.Awaited = j.Buf[:0], j.Ends[:0], false
}

// Take moves the records of another journal to the end of this one.
func (j *Journal) Take(from *Journal) {
	for _, end := range from.Ends {
		j.Ends = append(j.Ends, len(j.Buf)+end)
	}
	j.Buf, j.Awaited = append(j.Buf, from.Buf...), j.Awaited || from.Awaited
	from.Reset()
}

func (j *Journal) end() { j.Ends = append(j.Ends, len(j.Buf)) }

// The first byte of a record, and what follows it. A record says what is true now, not what has changed, so reading it
// twice does no harm.
const (
	recPut   = 1 // flags 1 | job (AppendJob): replaces what is known of the job
	recState = 2 // flags 1 | id 24 | state 1 | next queue 8 | nacks 2 | redeliveries 2: the rest of the job stays as it is
	recDel   = 3 // id 24
	recQueue = 4 // pause 1 | name: the settings of a queue
	recFlush = 5 // low 2 | high 2: all jobs and settings of queues with a hash16 from low to high are gone

	// The same as put and state, for a job that other nodes hold too, or should.
	recPutSet   = 6 // flags 1 | sync 2 | holders: n 2, ids 20 each | job
	recStateSet = 7 // as state | sync 2 | holders

	// The same for a job with attributes; n may be 0.
	recPutAttributes   = 8 // flags 1 | sync 2 | holders | attributes (wire.AppendAttributes) | job
	recStateAttributes = 9 // as state | sync 2 | holders | attributes | their extension, if they need it | after a put, the group
)

// The flags in records of jobs. Those from keptElsewhere on are for jobs with other holders.
const (
	keptFlags     = flagDelivered | flagQueuedOnce
	keptFirst     = 1 << 2 // of a put: the log has no earlier record of the job, but before a del. Version 0.2 ignores it
	keptElsewhere = 1 << 3 // a consumer of another node may have the job. Version 0.2 ignores it
	keptLease     = 1 << 4 // a consumer of this node has the job
	keptMoved     = 1 << 5 // flagMoved
	keptSpreading = 1 << 6 // flagSpreading
	keptDone      = 1 << 7 // the job is acknowledged, without flagDeleted. Version 0.2 did not record how a job ended

	// In the put of a job that is not acknowledged, that bit says Spec.DefaultRepl. Version 0.3 ignores it there.
	keptDefaultRepl = keptDone
)

// recordFlags returns the flags for the record of a job.
func (s *jobTable) recordFlags(h uint32) byte {
	j, c := s.slots.get(h), s.slots.copies(h)
	b := j.flags & keptFlags
	if c == nil {
		return b
	}
	if c.leasedAt(Self) && j.state == Active {
		b |= keptLease
	} else if c.mayBeLeased(j) {
		b |= keptElsewhere
	}
	if c.flags&flagMoved != 0 {
		b |= keptMoved
	}
	if c.flags&flagSpreading != 0 {
		b |= keptSpreading
	}
	if j.state == Acked && c.flags&flagDeleted == 0 {
		b |= keptDone
	}
	return b
}

// Sizes of records in bytes; putFixed is without queue and body.
const (
	stateSize = 2 + 24 + 1 + 8 + 2 + 2
	delSize   = 1 + 24
	putFixed  = 2 + encodingHeader
	queueHead = 2
	flushSize = 1 + 2 + 2
)

// PutSize returns the size of the record for adding the job.
func (spec *Spec) PutSize() int {
	return putFixed + len(spec.Queue) + len(spec.Body) + holdersSize(spec.Repl) + recordSizeOf(spec.Attributes) + keySize(spec.Queue, len(spec.Unique))
}

// CopySize returns the size of the record for taking a copy. Its sender and this node become holders.
func CopySize(c *wire.Copy) int {
	holders, key := holdersSize(uint16(c.Holders.Len()+2)), keySize([]byte(c.Job.Queue), len(c.Key))
	return putFixed + len(c.Job.Queue) + len(c.Job.Body) + holders + recordSizeOf(c.Attributes) + key
}

// holdersSize estimates what the holders of a job take in its record. The estimate depends on Repl only, so it does not
// change when the holders do.
func holdersSize(repl uint16) int {
	if repl <= 1 {
		return 0
	}
	return 2 + 2 + len(NodeID{})*int(min(repl, holdersSizeMax))
}

const holdersSizeMax = 8

// MinPutSize is the least that PutSize returns.
const MinPutSize = putFixed

// StateSize bounds the records of a change that adds no job, for each job that it concerns, without reasons.
const StateSize = stateSize + 4 + holdersSizeMax*20 + wire.AttributesSize + wire.ExtensionSize

// putSize is what liveBytes counts for the record of a job. It changes only with the attributes and their reason.
func (s *jobTable) putSize(h uint32) int64 {
	j := s.slots.get(h)
	size := putFixed + int64(len(s.queues[j.queue].name)) + int64(j.bodyLen) + int64(holdersSize(j.repl))
	if a := s.slots.attributes(h); a != nil {
		size += a.recordSize(holdersSize(j.repl))
	}
	return size
}

// recordSize returns the size of the record that logJob writes.
func (s *jobTable) recordSize(h uint32) int64 {
	j := s.slots.get(h)
	size, holders := putFixed+len(s.queues[j.queue].name)+int(j.bodyLen), 0
	if s.slots.copies(h) != nil {
		holders = 2 + 2 + len(NodeID{})*min(s.holders(h).Len(), wire.MaxNodes)
	}
	if a := s.slots.attributes(h); a != nil {
		size += int(a.recordSize(holders))
	}
	return int64(size + holders)
}

// Attach starts logging: changes go to segment, or a later one, of a log that begins with the segment since. Both are
// at least 1, and segment only grows. Records from before since do not count any more.
func (s *jobTable) Attach(since, segment uint32) {
	if since != s.since {
		s.since, s.liveBytes = since, tally{}
	}
	s.segment = segment
}

// Detach stops logging.
func (s *jobTable) Detach() { s.segment = 0 }

// inLog reports whether a record that was written to segment is still in the log.
func (s *jobTable) inLog(segment uint32) bool { return segment != 0 && segment >= s.since }

// logJob writes a record with all of a job.
func (s *jobTable) logJob(h uint32, fx *Effects) {
	c := s.slots.copies(h)
	if s.segment == 0 || s.isExternal(h) {
		return
	}
	flags := s.recordFlags(h)
	if !s.inLog(s.slots.recordedIn(h)) && s.slots.get(h).state != Acked { // see toAcked
		flags |= keptFirst
	}
	if s.slots.hasDefaultRepl(h) && s.slots.get(h).state != Acked {
		flags |= keptDefaultRepl
	}
	s.noteRecord(h)
	jn := &fx.Journal
	a := s.slots.attributes(h)
	switch {
	case a != nil:
		jn.Buf = s.appendHolders(append(jn.Buf, recPutAttributes, flags), h, c)
		jn.Buf = s.appendNewAttributes(jn.Buf, a)
	case c != nil:
		jn.Buf = s.appendHolders(append(jn.Buf, recPutSet, flags), h, c)
	default:
		jn.Buf = append(jn.Buf, recPut, flags)
	}
	jn.Buf = AppendJob(jn.Buf, s.jobViewInLogTime(h))
	jn.end()
	jn.Awaited = true
	if a != nil && a.flags&attrExtended != 0 { // version 0.2 ignores further bytes only in a state
		s.logStateAndAttributes(h, true, fx)
		jn.Buf = append(jn.Buf, a.group(&s.arena)...)
		jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
	}
}

// noteRecord notes that the record of a job is in the present segment.
func (s *jobTable) noteRecord(h uint32) {
	size := s.putSize(h)
	if old := s.slots.recordedIn(h); s.inLog(old) {
		s.liveBytes.add(old, -size)
	}
	s.slots.setRecordedIn(h, s.segment)
	s.liveBytes.add(s.segment, size)
}

// appendNewAttributes appends attributes with their reason, and notes that the log has it.
func (s *jobTable) appendNewAttributes(dst []byte, a *attributes) []byte {
	v := a.view(&s.arena)
	a.flags &^= attrReasonNew
	return wire.AppendAttributes(dst, &v)
}

// appendHolders appends the holders of a job. c is nil if only this node ever held it.
func (s *jobTable) appendHolders(dst []byte, h uint32, c *copies) []byte {
	if c == nil {
		return append(dst, 0, 0, 0, 0)
	}
	dst = binary.LittleEndian.AppendUint16(dst, c.sync)
	return wire.AppendSet(dst, s.holders(h), s.limits.Nodes)
}

// logState writes a record with the state of a job. If the log does not have the job yet, it writes nothing: Rewrite
// will write all of the job.
func (s *jobTable) logState(h uint32, awaited bool, fx *Effects) {
	if s.segment == 0 || !s.inLog(s.slots.recordedIn(h)) {
		return
	}
	j := s.slots.get(h)
	b := append(fx.Journal.Buf, recState, s.recordFlags(h))
	b = append(b, j.id[:]...)
	b = append(b, byte(j.state))
	b = binary.LittleEndian.AppendUint64(b, uint64(s.logTime(j.qtime)))
	b = binary.LittleEndian.AppendUint16(b, j.nacks)
	fx.Journal.Buf = binary.LittleEndian.AppendUint16(b, j.redeliveries)
	fx.Journal.end()
	fx.Journal.Awaited = fx.Journal.Awaited || awaited
}

// logStateAndHolders is logState for a job with new holders.
func (s *jobTable) logStateAndHolders(h uint32, awaited bool, fx *Effects) {
	if s.logState(h, awaited, fx); s.segment == 0 || !s.inLog(s.slots.recordedIn(h)) {
		return
	}
	jn := &fx.Journal
	jn.Buf[len(jn.Buf)-stateSize] = recStateSet
	jn.Buf = s.appendHolders(jn.Buf, h, s.slots.copies(h))
	jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
}

// logStateAndAttributes is logState for a job with new attributes.
func (s *jobTable) logStateAndAttributes(h uint32, awaited bool, fx *Effects) {
	if s.logState(h, awaited, fx); s.segment == 0 || !s.inLog(s.slots.recordedIn(h)) {
		return
	}
	jn, a := &fx.Journal, s.slots.attributes(h)
	jn.Buf[len(jn.Buf)-stateSize] = recStateAttributes
	jn.Buf = s.appendHolders(jn.Buf, h, s.slots.copies(h))
	if a.flags&attrReasonNew != 0 {
		jn.Buf = s.appendNewAttributes(jn.Buf, a)
	} else {
		jn.Buf = wire.AppendAttributes(jn.Buf, s.attributesWithoutReason(h))
	}
	if a.flags&attrExtended != 0 {
		v := a.view(&s.arena)
		v.DiedAt = s.logTime(v.DiedAt)
		jn.Buf = wire.AppendExtension(jn.Buf, &v)
	}
	jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
}

// logHolders writes a record with the holders of a job.
func (s *jobTable) logHolders(h uint32, fx *Effects) {
	if s.slots.get(h).state == Acked {
		s.logJob(h, fx)
	} else {
		s.logStateAndHolders(h, false, fx)
	}
}

// logRemoved writes a record that a job is gone.
func (s *jobTable) logRemoved(h uint32, fx *Effects) {
	segment := s.slots.recordedIn(h)
	if !s.inLog(segment) {
		return
	}
	j := s.slots.get(h)
	s.liveBytes.add(segment, -s.putSize(h))
	if s.segment == 0 {
		return
	}
	fx.Journal.Buf = append(append(fx.Journal.Buf, recDel), j.id[:]...)
	fx.Journal.end()
	fx.Journal.Awaited = true
}

// logQueue writes a record with the settings of a queue.
func (s *jobTable) logQueue(q *queue, fx *Effects) {
	if s.segment == 0 {
		return
	}
	s.noteQueueRecord(q, s.segment)
	fx.Journal.Buf = append(append(fx.Journal.Buf, recQueue, byte(q.pause)), q.name...)
	fx.Journal.end()
	fx.Journal.Awaited = true
}

// noteQueueRecord notes that the record of a queue is in segment. A queue without settings needs none.
func (s *jobTable) noteQueueRecord(q *queue, segment uint32) {
	if q.pause == 0 {
		segment = 0
	}
	s.moveRecord(&q.recordedIn, segment, int64(queueHead+len(q.name)))
}

// moveRecord notes that a record of that size is in the segment to now, not in the segment in any more. 0 means that it
// is not needed.
func (s *jobTable) moveRecord(in *uint32, to uint32, size int64) {
	if s.inLog(*in) {
		s.liveBytes.add(*in, -size)
	}
	if *in = to; to != 0 {
		s.liveBytes.add(to, size)
	}
}

// logFlush writes a record that the shard, which has the hashes low to high, is empty.
func (s *jobTable) logFlush(low, high uint16, fx *Effects) {
	s.liveBytes, s.clock.recordedIn = tally{}, 0
	for row := range s.settings.All { // they stay
		if s.inLog(row.Segment) {
			s.liveBytes.add(row.Segment, entryRecordSize(row.Entry))
		}
	}
	if s.segment == 0 {
		return
	}
	b := append(fx.Journal.Buf, recFlush)
	b = binary.LittleEndian.AppendUint16(b, low)
	fx.Journal.Buf = binary.LittleEndian.AppendUint16(b, high)
	fx.Journal.end()
	fx.Journal.Awaited = true
	s.logClock(fx)
}
