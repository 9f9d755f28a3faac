package store

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// These records need the name of a queue. table_aof.go has those that need only the job.

// putSize is what liveBytes counts for the record of a job. It changes only with the attributes, their reason and the notes.
func (s *queueTable) putSize(h uint32) int64 {
	j := s.slots.get(h)
	size := record.PutFixed + int64(len(s.queues[j.queue].name)) + int64(j.bodyLen) + int64(holdersSize(j.repl))
	if j.leaderServes() {
		size += s.kindRecordSize(h, j)
	}
	if a := s.slots.attributes(h); a != nil {
		size += a.recordSize(holdersSize(j.repl)) + s.notesSize(h)
	}
	return size
}

// notesSize returns the size of the notes that follow the put of a job with attributes.
func (s *queueTable) notesSize(h uint32) int64 {
	return s.revisionRecordSize(h) + s.yieldRecordSize(h) + s.historyRecordSize(h) + s.scoreRecordSize(h) + int64(FailureSize(s.failure(h)))
}

// recordSize returns the size of the record that journalJob writes.
func (s *queueTable) recordSize(h uint32) int64 {
	j := s.slots.get(h)
	size, holders := record.PutFixed+len(s.queues[j.queue].name)+int(j.bodyLen), 0
	if s.slots.copies(h) != nil {
		holders = 2 + 2 + len(nodeset.ID{})*min(s.holders(h).Len(), wire.MaxNodes)
	}
	if a := s.slots.attributes(h); a != nil {
		size += int(a.recordSize(holders) + s.notesSize(h))
	}
	return int64(size+holders) + s.kindRecordSize(h, j)
}

// journalJob writes a record with all of a job.
func (s *queueTable) journalJob(h uint32, fx *Effects) {
	if s.segment == 0 || s.isExternal(h) {
		return
	}
	flags := s.recordFlags(h)
	if !s.inAOF(s.slots.recordedIn(h)) && s.slots.get(h).state != stateAcked { // see toAcked
		flags |= record.First
	}
	if s.slots.hasDefaultRepl(h) && s.slots.get(h).state != stateAcked {
		flags |= record.DefaultRepl
	}
	s.noteRecord(h)
	jn, j, a := &fx.Journal, s.slots.get(h), s.slots.attributes(h)
	var job record.Job
	var attributes *wire.Attributes
	if s.describe(j, &job); a != nil {
		attributes = new(s.viewWithState(h, a))
		attributes.LeaseCounted = s.isLeaseCounted(h)
		a.flags &^= attrReasonNew
	}
	jn.Buf = record.AppendPut(jn.Buf, flags, &job, s.queues[j.queue].name, s.recordedHolders(h, new(record.Holders)), attributes)
	jn.end()
	jn.Awaited = true
	if j.leaderServes() {
		s.journalKind(h, j, fx)
	}
	if a == nil {
		return
	}
	s.journalYield(h, fx)
	s.journalFailure(h, fx)
	s.journalHistory(h, fx)
	s.journalScore(h, fx)
	if s.journalRevision(h, fx); a.flags&attrExtended != 0 { // version 0.2 ignores further bytes only in a state
		s.journalStateAndAttributes(h, true, fx)
		jn.Buf = append(jn.Buf, a.group(&s.arena)...)
		jn.Ends[len(jn.Ends)-1] = len(jn.Buf)
	}
}

// describe fills in what a put says about a job, with times of the AOF's clock.
func (s *queueTable) describe(j *slot, v *record.Job) {
	v.ID, v.Body, v.State = j.id, s.arena.Get(j.body, j.chunk()), uint8(j.state.shown())
	v.Retry, v.Repl, v.Nacks, v.Redeliveries = j.retry, j.repl, j.nacks, j.redeliveries
	v.Created, v.Expires, v.NextQueue = j.ctime, j.etime, s.aofTime(j.qtime)
	if j.flags&flagDelay != 0 {
		v.Delay, v.Body = binary.LittleEndian.Uint32(v.Body), v.Body[delayBytes:]
	}
	if s.shift != 0 && !s.keepsExpiry(j) {
		v.Created, v.Expires = max(0, j.ctime-s.creationShift()), s.aofTime(j.etime)
	}
}

// noteRecord notes that the record of a job is in the present segment.
func (s *queueTable) noteRecord(h uint32) {
	size := s.putSize(h)
	if old := s.slots.recordedIn(h); s.inAOF(old) {
		s.liveBytes.add(old, -size)
	}
	s.slots.setRecordedIn(h, s.segment)
	s.liveBytes.add(s.segment, size)
}

// journalHolders writes a record with the holders of a job.
func (s *queueTable) journalHolders(h uint32, fx *Effects) {
	if s.slots.get(h).state == stateAcked {
		s.journalJob(h, fx)
	} else {
		s.journalStateAndHolders(h, false, fx)
	}
}

// journalRemoved writes a record that a job is gone.
func (s *queueTable) journalRemoved(h uint32, fx *Effects) {
	segment := s.slots.recordedIn(h)
	if !s.inAOF(segment) {
		return
	}
	j := s.slots.get(h)
	s.liveBytes.add(segment, -s.putSize(h))
	if s.segment == 0 {
		return
	}
	fx.Journal.Buf = record.AppendDel(fx.Journal.Buf, &j.id)
	fx.Journal.end()
	fx.Journal.Awaited = true
}

// journalQueue writes a record with the settings of a queue.
func (s *queueTable) journalQueue(q *queue, fx *Effects) {
	if s.segment == 0 {
		return
	}
	s.noteQueueRecord(q, s.segment)
	fx.Journal.Buf = record.AppendQueue(fx.Journal.Buf, q.name, uint8(q.operatorPause))
	fx.Journal.end()
	fx.Journal.Awaited = true
}

// noteQueueRecord notes that the record of a queue is in segment. A queue without settings needs none.
func (s *queueTable) noteQueueRecord(q *queue, segment uint32) {
	if q.operatorPause == 0 {
		segment = 0
	}
	s.moveRecord(&q.recordedIn, segment, int64(record.QueueFixed+len(q.name)))
}
