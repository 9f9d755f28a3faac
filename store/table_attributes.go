package store

import (
	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// attributes is how a shard keeps Attributes. Jobs without any take no memory for them.
type attributes struct {
	informAt                 int64 // when to tell the holders again that the job died or came back, milliseconds; 0: never
	priority                 uint32
	backoffFirst, backoffMax uint32
	reason                   uint32 // where the arena has the extension and the group, if there are any, and the reason
	generation               uint32
	maxTries                 uint16
	tries                    uint16
	priorityChanges          uint16
	reasonLen, groupLen      uint16
	informed                 uint8 // how often informAt was moved
	flags                    uint8
}

// Flags of attributes.
const (
	attrPresent    = 1 << iota // the job has attributes: this is not an empty place
	attrDelivered              // a consumer has the job, and no node is known to have counted that delivery as failed
	attrReasonNew              // the reason is not in the AOF yet
	attrCounted                // the job is in queue.deadHere
	attrExtended               // the job has KEEP, a time of death, or a group
	attrRestsGroup             // while the job backs off, its group waits with it

)

const (
	attributesSize   = 40                                                       // bytes of attributes, and what Used counts for them
	attributesRecord = 2 + 2 + wire.AttributesSize                              // bytes in a record without other holders and without a reason
	extensionRecord  = record.StateSize + attributesRecord + wire.ExtensionSize // bytes of the state that follows a put for the extension
)

// uncounted reports whether the failure of the present delivery would be a new try. a may be nil.
func (a *attributes) uncounted() bool { return a != nil && a.flags&attrDelivered != 0 }

// isDead reports whether jobs of that generation are dead.
func isDead(generation uint32) bool { return generation&1 != 0 }

// attributes returns the attributes of a job, nil if it has none.
func (s *slots) attributes(h uint32) *attributes {
	if s.attributed == 0 {
		return nil
	}
	h--
	sl := s.slabs[h/slabSlots]
	if sl.attributes == nil {
		return nil
	}
	if a := &sl.attributes[h%slabSlots]; a.flags&attrPresent != 0 {
		return a
	}
	return nil
}

// addAttributes gives a job the default attributes, if it has none.
func (s *jobTable) addAttributes(h uint32) *attributes {
	if a := s.slots.attributes(h); a != nil {
		return a
	}
	sl := s.slots.slabs[(h-1)/slabSlots]
	if sl.attributes == nil {
		sl.attributes = new([slabSlots]attributes)
	}
	a := &sl.attributes[(h-1)%slabSlots]
	*a = attributes{flags: attrPresent, priority: wire.DefaultPriority}
	s.slots.attributed++
	s.used += attributesSize
	s.growRecord(h, attributesRecord)
	return a
}

// dropAttributes forgets the attributes of a job. Its record must not be counted in liveBytes any more.
func (s *jobTable) dropAttributes(h uint32) {
	a := s.slots.attributes(h)
	if a == nil {
		return
	}
	s.used -= int64(arena.ChunkSize(a.chunk()))
	s.arena.Release(a.reason)
	delete(s.informed, h)
	s.dropRevision(h)
	s.dropYield(h)
	s.dropFailure(h)
	s.dropHistory(h)
	s.dropScore(h)
	*a = attributes{}
	s.slots.attributed--
	s.used -= attributesSize
}

// generation returns the generation of a job.
func (s *jobTable) generation(h uint32) uint32 {
	if a := s.slots.attributes(h); a != nil {
		return a.generation
	}
	return 0
}

func (s *jobTable) priority(h uint32) uint32 {
	if a := s.slots.attributes(h); a != nil && !planted.Is(planted.NoPriority) {
		return a.priority
	}
	return wire.DefaultPriority
}

// chunk returns the bytes that attributes need in the arena.
func (a *attributes) chunk() int {
	if a.flags&attrExtended != 0 {
		return wire.ExtensionSize + int(a.groupLen) + int(a.reasonLen)
	}
	return int(a.reasonLen)
}

// recordSize returns the bytes that attributes add to the records of a job whose holders take so many.
func (a *attributes) recordSize(holders int) int64 {
	size := attributesRecord + int(a.reasonLen)
	if a.flags&attrExtended != 0 {
		size += extensionRecord + holders + int(a.groupLen)
	}
	return int64(size)
}

// setReason keeps a copy of the beginning of the reason of a failure.
func (s *jobTable) setReason(h uint32, a *attributes, text []byte) {
	v := a.view(&s.arena)
	if text = wire.CutText(text, wire.MaxReason); string(text) != string(v.Reason) {
		v.Reason = text
		s.setChunk(h, a, &v)
		a.flags |= attrReasonNew
	}
}

// setExtension sets KEEP, in seconds, and the time of death, in milliseconds.
func (s *jobTable) setExtension(h uint32, a *attributes, keep uint32, diedAt int64) {
	if v := a.view(&s.arena); v.Keep != keep || v.DiedAt != diedAt {
		v.Keep, v.DiedAt = keep, diedAt
		s.setChunk(h, a, &v)
	}
}

// setChunk gives attributes the extension, the group and the reason of v, which may be a view of them.
func (s *jobTable) setChunk(h uint32, a *attributes, v *wire.Attributes) {
	old := *a
	extended := v.Extended() || len(v.Group) > 0
	if a.reasonLen, a.groupLen, a.flags = uint16(len(v.Reason)), uint16(len(v.Group)), a.flags&^attrExtended; extended {
		a.flags |= attrExtended
	}
	var mem []byte
	a.reason, mem = s.arena.Alloc(a.chunk())
	if mem = mem[:0]; extended {
		mem = append(wire.AppendExtension(mem, v), v.Group...)
	}
	_ = append(mem, v.Reason...)
	s.arena.Release(old.reason)
	s.used += int64(arena.ChunkSize(a.chunk()) - arena.ChunkSize(old.chunk()))
	if segment := s.slots.recordedIn(h); s.inAOF(segment) {
		holders := holdersSize(s.slots.get(h).repl)
		s.liveBytes.add(segment, a.recordSize(holders)-old.recordSize(holders))
	}
}

// keepOf returns KEEP of a job, in seconds.
func (s *jobTable) keepOf(h uint32) uint32 {
	if a := s.slots.attributes(h); a != nil && a.flags&attrExtended != 0 {
		return a.view(&s.arena).Keep
	}
	return 0
}

// dropKeep makes a job one that is not kept when it ends.
func (s *jobTable) dropKeep(h uint32) {
	if s.keepOf(h) != 0 {
		s.setExtension(h, s.slots.attributes(h), 0, 0)
	}
}

// view returns the attributes as others see them. The memory of the reason belongs to the store.
func (a *attributes) view(memory *arena.Arena) wire.Attributes {
	v := wire.Attributes{
		Priority: a.priority, BackoffFirst: a.backoffFirst, BackoffMax: a.backoffMax, Generation: a.generation,
		MaxTries: a.maxTries, Tries: a.tries, PriorityChanges: a.priorityChanges,
		Reason: memory.Get(a.reason, a.chunk()),
	}
	if a.flags&attrExtended != 0 {
		_ = v.ReadExtension(v.Reason) // setChunk has written it
		v.Group, v.Reason = a.group(memory), v.Reason[wire.ExtensionSize+int(a.groupLen):]
	}
	return v
}

// group returns the key of the group, or nil. Its memory belongs to the store.
func (a *attributes) group(memory *arena.Arena) []byte {
	if a.groupLen == 0 {
		return nil
	}
	return memory.Get(a.reason, a.chunk())[wire.ExtensionSize:][:a.groupLen]
}

func (a *attributes) restsGroup() bool { return a.flags&attrRestsGroup != 0 }

func (a *attributes) setRestsGroup(on bool) {
	a.flags &^= attrRestsGroup
	if on {
		a.flags |= attrRestsGroup
	}
}

// viewWithState is attributes.view for messages and records, which have the back-off of a job among its attributes.
func (s *jobTable) viewWithState(h uint32, a *attributes) wire.Attributes {
	v := a.view(&s.arena)
	if j := s.slots.get(h); j.backsOff() {
		v.BackingOff, v.WaitsElsewhere, v.RestsGroup = j.isOwn(), !j.isOwn(), a.restsGroup()
	}
	return v
}

// attributesOf returns the attributes of a job as others see them, nil if it has none.
func (s *jobTable) attributesOf(h uint32) *wire.Attributes {
	a := s.slots.attributes(h)
	if a == nil {
		return nil
	}
	v := s.viewWithState(h, a)
	s.addNotes(h, &v)
	return &v
}

// addNotes completes a view of the attributes of a job with those that the AOF has in notes.
func (s *jobTable) addNotes(h uint32, v *wire.Attributes) {
	v.Revision, v.Yield, v.History = s.revision(h), s.slots.yield(h), s.slots.history(h)
	v.Score, v.Scored = s.slots.score(h)
}

// attributesWithoutReason is attributesOf without the reason.
func (s *jobTable) attributesWithoutReason(h uint32) *wire.Attributes {
	v := s.attributesOf(h)
	if v != nil {
		v.Reason, v.WithoutReason = nil, true
	}
	return v
}

// recordSizeOf returns the bytes that attributes take in a record.
func recordSizeOf(a *wire.Attributes) int {
	if a == nil {
		return 0
	}
	size := attributesRecord + len(a.Reason)
	if a.Extended() || len(a.Group) > 0 {
		size += extensionRecord + len(a.Group)
	}
	if a.History != nil {
		size += record.HistorySize
	}
	if a.Scored {
		size += record.ScoreSize
	}
	return size
}
