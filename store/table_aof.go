package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// recordFlags returns the flags for the record of a job.
func (s *jobTable) recordFlags(h uint32) byte {
	j, c := s.slots.get(h), s.slots.copies(h)
	b := j.flags & flagDelivered
	if j.state != stateWaitRepl && j.state != stateDelayed {
		b |= record.QueuedOnce
	}
	if c == nil {
		return b
	}
	if j.mayBeLeased() && j.isOwn() {
		b |= record.Leased
	} else if j.mayBeLeased() {
		b |= record.LeasedElsewhere
	}
	if s.handedOver(h) {
		b |= record.Moved
	}
	if c.flags&flagSpreading != 0 {
		b |= record.Spreading
	}
	if j.state == stateAcked && c.flags&flagDeleted == 0 {
		b |= record.Done
	}
	if j.state == stateAcked && s.isWithheld(&j.id) {
		b |= record.Withheld
	}
	return b
}

// recordedState is the reverse of recordFlags. shared says that the job has copies, and backsOff what its attributes say. A record does not
// tell the states in standbyStates apart unless the job is leased; Settle does.
func recordedState(shown State, flags byte, atMostOnce, shared, backsOff bool) jobState {
	if shown != Active {
		return [...]jobState{WaitRepl: stateWaitRepl, Queued: stateQueued, Acked: stateAcked, Dead: stateDead}[shown]
	}
	delivered := flags&record.Delivered != 0
	here, elsewhere, moved := delivered || backsOff, false, false
	if shared {
		here, elsewhere, moved = flags&record.Leased != 0, flags&record.LeasedElsewhere != 0, flags&record.Moved != 0
	}
	switch {
	case moved && elsewhere:
		return copySpent
	case moved:
		return copyInTransit
	case atMostOnce && delivered:
		return stateSpent
	case here && backsOff:
		return stateBackingOff
	case flags&record.QueuedOnce == 0:
		return stateDelayed
	case atMostOnce:
	case here:
		return stateLeased
	case elsewhere && backsOff:
		return copyBackingOff
	case elsewhere:
		return copyLeased
	case shared:
		return copyQueued
	}
	return stateSetAside
}

// isWithheld reports whether other nodes must not hear of the removal of a job yet; see protocol_replacement.go.
func (s *jobTable) isWithheld(id *jobid.ID) bool {
	if len(s.replacements.withheld) == 0 {
		return false
	}
	_, is := s.replacements.withheld[*id]
	return is
}

// PutSize returns the size of the record for adding the job.
func (spec *Spec) PutSize() int {
	notes := keySize(spec.Queue, len(spec.Unique)) + kindNoteSize(spec.kind(), spec.isEndless())
	return record.PutFixed + len(spec.Queue) + len(spec.Body) + holdersSize(spec.Repl) + recordSizeOf(spec.Attributes) + notes
}

// CopySize returns the size of the record for taking a copy. Its sender and this node become holders.
func CopySize(c *wire.Copy) int {
	holders, key := holdersSize(uint16(c.Holders.Len()+2)), keySize([]byte(c.Job.Queue), len(c.Key))
	return record.PutFixed + len(c.Job.Queue) + len(c.Job.Body) + holders + recordSizeOf(c.Attributes) + key + kindNoteSize(c.Job.Kind, c.Job.Endless())
}

// RevisedSize bounds the records of a job that gets a body of so many bytes, without the name of its queue.
func RevisedSize(body int) int {
	return record.PutFixed + body + 2*StateSize + wire.MaxReason + wire.MaxGroup + record.RevisionSize
}

// holdersSize estimates what the holders of a job take in its record. The estimate depends on Repl only, so it does not
// change when the holders do.
func holdersSize(repl uint16) int {
	if repl <= 1 {
		return 0
	}
	return 2 + 2 + len(nodeset.ID{})*int(min(repl, holdersSizeMax))
}

const holdersSizeMax = 8

// MinPutSize is the least that PutSize returns.
const MinPutSize = record.PutFixed

// StateSize bounds the records of a change that adds no job, for each job that it concerns, without reasons.
const StateSize = record.StateSize + 4 + holdersSizeMax*20 + wire.AttributesSize + wire.ExtensionSize

// Attach starts recording: changes go to segment, or a later one, of an AOF that begins with the segment since. Both are
// at least 1, and segment only grows. Records from before since do not count any more.
func (s *jobTable) Attach(since, segment uint32) {
	if since != s.since {
		s.since, s.liveBytes = since, tally{}
	}
	s.segment = segment
}

// Detach stops recording.
func (s *jobTable) Detach() { s.segment = 0 }

// inAOF reports whether a record that was written to segment is still in the AOF.
func (s *jobTable) inAOF(segment uint32) bool { return segment != 0 && segment >= s.since }

// recordedHolders returns the holders of a job for its record, in the memory of into. It is nil if only this node ever held the job.
func (s *jobTable) recordedHolders(h uint32, into *record.Holders) *record.Holders {
	c := s.slots.copies(h)
	if c == nil {
		return nil
	}
	into.Sync, into.Nodes, into.Index = c.sync, s.holders(h), s.limits.Nodes
	return into
}

// journalState writes a record with the state of a job. If the AOF does not have the job yet, it writes nothing: Rewrite
// will write all of the job.
func (s *jobTable) journalState(h uint32, awaited bool, fx *Effects) {
	if s.segment == 0 || !s.inAOF(s.slots.recordedIn(h)) {
		return
	}
	j := s.slots.get(h)
	fx.Journal.Buf = record.AppendState(fx.Journal.Buf, s.recordFlags(h), &j.id, uint8(j.state.shown()), s.aofTime(j.qtime), j.counts())
	fx.Journal.end()
	fx.Journal.Awaited = fx.Journal.Awaited || awaited
}

// journalStateAndHolders is journalState for a job with new holders.
func (s *jobTable) journalStateAndHolders(h uint32, awaited bool, fx *Effects) {
	if s.journalState(h, awaited, fx); s.segment == 0 || !s.inAOF(s.slots.recordedIn(h)) {
		return
	}
	jn := &fx.Journal
	jn.Buf = record.ExtendState(jn.Buf, s.recordedHolders(h, new(record.Holders)), nil)
	jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
}

// journalStateAndAttributes is journalState for a job with new attributes.
func (s *jobTable) journalStateAndAttributes(h uint32, awaited bool, fx *Effects) {
	if s.journalState(h, awaited, fx); s.segment == 0 || !s.inAOF(s.slots.recordedIn(h)) {
		return
	}
	jn, a := &fx.Journal, s.slots.attributes(h)
	v := s.viewWithState(h, a)
	v.LeaseCounted = s.isLeaseCounted(h)
	if a.flags&attrReasonNew == 0 {
		v.Reason, v.WithoutReason = nil, true
	}
	a.flags &^= attrReasonNew
	jn.Buf = record.ExtendState(jn.Buf, s.recordedHolders(h, new(record.Holders)), &v)
	if a.flags&attrExtended != 0 {
		v.DiedAt = s.aofTime(v.DiedAt)
		jn.Buf = wire.AppendExtension(jn.Buf, &v)
	}
	jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
}

// moveRecord notes that a record of that size is in the segment to now, not in the segment in any more. 0 means that it
// is not needed.
func (s *jobTable) moveRecord(in *uint32, to uint32, size int64) {
	if s.inAOF(*in) {
		s.liveBytes.add(*in, -size)
	}
	if *in = to; to != 0 {
		s.liveBytes.add(to, size)
	}
}

// growRecord is called when the record with all of a job would have so many more bytes.
func (s *jobTable) growRecord(h uint32, bytes int64) {
	if segment := s.slots.recordedIn(h); s.inAOF(segment) {
		s.liveBytes.add(segment, bytes)
	}
}

// journalFlush writes a record that the shard, which has the hashes low to high, is empty.
func (s *jobTable) journalFlush(low, high uint16, fx *Effects) {
	s.liveBytes, s.clock.recordedIn = tally{}, 0
	for row := range s.settings.All { // they stay
		if s.inAOF(row.Segment) {
			s.liveBytes.add(row.Segment, entryRecordSize(row.Entry))
		}
	}
	if s.segment == 0 {
		return
	}
	fx.Journal.Buf = record.AppendFlush(fx.Journal.Buf, low, high)
	fx.Journal.end()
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
func (s *jobTable) Live(yield func(segment uint32, bytes int64)) {
	for i, n := range s.liveBytes.bytes {
		if n > 0 {
			yield(s.liveBytes.base+uint32(i), n)
		}
	}
}
