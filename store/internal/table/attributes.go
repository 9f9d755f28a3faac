package table

import (
	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// Attributes is how a shard keeps Attributes. Jobs without any take no memory for them.
type Attributes struct {
	informAt                 int64 // when to tell the holders again that the job died or came back, milliseconds; 0: never
	priority                 uint32
	backoffFirst, backoffMax uint32
	reason                   uint32 // where the arena has the extension and the group, if there are any, and the reason
	generation               uint32
	maxTries                 uint16
	tries                    uint16
	priorityChanges          uint16
	reasonLen, groupLen      uint16
	informed                 uint8 // how often InformAt was moved
	flags                    uint8
}

// Flags of attributes.
const (
	attrPresent    = 1 << iota // the job has attributes: this is not an empty place
	attrDelivered              // a consumer has the job, and no node is known to have counted that delivery as failed
	attrReasonNew              // the reason is not in the AOF yet
	attrCounted                // the job is in queue.DeadHere
	attrExtended               // the job has KEEP, a time of death, or a group
	attrRestsGroup             // while the job backs off, its group waits with it

)

// AttributesSize is the size of Attributes in bytes, and what Used counts for them.
const AttributesSize = 40

// Attributes returns the attributes of a job, nil if it has none.
func (s *slots) Attributes(h uint32) *Attributes {
	if s.attributed == 0 {
		return nil
	}
	h--
	sl := s.slabs[h/SlabSlots]
	if sl.attributes == nil {
		return nil
	}
	if a := &sl.attributes[h%SlabSlots]; a.flags&attrPresent != 0 {
		return a
	}
	return nil
}

// AddAttributes gives a job the default attributes, if it has none.
func (s *Table) AddAttributes(h uint32) *Attributes {
	if a := s.Attributes(h); a != nil {
		return a
	}
	sl := s.slots.slabs[(h-1)/SlabSlots]
	if sl.attributes == nil {
		sl.attributes = new([SlabSlots]Attributes)
	}
	a := &sl.attributes[(h-1)%SlabSlots]
	*a = Attributes{flags: attrPresent, priority: wire.DefaultPriority}
	s.slots.attributed++
	s.charge(s.Slot(h), AttributesSize)
	s.growRecord(h, model.AttributesRecord)
	return a
}

// dropAttributes forgets the attributes of a job. Its record must not be counted in LiveBytes any more.
func (s *Table) dropAttributes(h uint32) {
	a := s.Attributes(h)
	if a == nil {
		return
	}
	s.charge(s.Slot(h), -AttributesSize-int64(arena.ChunkSize(a.chunk())))
	s.arena.Release(a.reason)
	delete(s.informed, h)
	s.dropRevision(h)
	s.dropYield(h)
	s.dropFailure(h)
	s.dropHistory(h)
	s.dropScore(h)
	*a = Attributes{}
	s.slots.attributed--
}

// Generation returns the generation of a job.
func (s *Table) Generation(h uint32) uint32 {
	if a := s.Attributes(h); a != nil {
		return a.generation
	}
	return 0
}

// Priority returns the priority of a job, which is the default if it has no attributes.
func (s *Table) Priority(h uint32) uint32 {
	if a := s.Attributes(h); a != nil && !planted.Is(planted.NoPriority) {
		return a.priority
	}
	return wire.DefaultPriority
}

// chunk returns the bytes that attributes need in the arena.
func (a *Attributes) chunk() int {
	if a.flags&attrExtended != 0 {
		return wire.ExtensionSize + int(a.groupLen) + int(a.reasonLen)
	}
	return int(a.reasonLen)
}

// recordSize returns the bytes that attributes add to the records of a job whose holders take so many.
func (a *Attributes) recordSize(holders int) int64 {
	size := model.AttributesRecord + int(a.reasonLen)
	if a.flags&attrExtended != 0 {
		size += model.ExtensionRecord + holders + int(a.groupLen)
	}
	return int64(size)
}

// SetReason keeps a copy of the beginning of the reason of a failure.
func (s *Table) SetReason(h uint32, a *Attributes, text []byte) {
	v := a.view(&s.arena)
	text = wire.CutText(text, wire.MaxReason)
	if string(text) != string(v.Reason) {
		v.Reason = text
		s.setChunk(h, a, &v)
		a.flags |= attrReasonNew
	}
}

// SetExtension sets KEEP, in seconds, and the time of death, in milliseconds.
func (s *Table) SetExtension(h uint32, a *Attributes, keep uint32, diedAt int64) {
	if v := a.view(&s.arena); v.Keep != keep || v.DiedAt != diedAt {
		v.Keep, v.DiedAt = keep, diedAt
		s.setChunk(h, a, &v)
	}
}

// setChunk gives attributes the extension, the group and the reason of v, which may be a view of them.
func (s *Table) setChunk(h uint32, a *Attributes, v *wire.Attributes) {
	old := *a
	extended := v.Extended() || len(v.Group) > 0
	a.reasonLen, a.groupLen, a.flags = uint16(len(v.Reason)), uint16(len(v.Group)), a.flags&^attrExtended
	if extended {
		a.flags |= attrExtended
	}
	var mem []byte
	a.reason, mem = s.arena.Alloc(a.chunk())
	mem = mem[:0]
	if extended {
		mem = append(wire.AppendExtension(mem, v), v.Group...)
	}
	_ = append(mem, v.Reason...)
	s.arena.Release(old.reason)
	s.charge(s.Slot(h), int64(arena.ChunkSize(a.chunk())-arena.ChunkSize(old.chunk())))
	if segment := s.recordedIn(h); s.InAOF(segment) {
		holders := model.HoldersSize(s.Slot(h).repl)
		s.liveBytes.add(segment, a.recordSize(holders)-old.recordSize(holders))
	}
}

// KeepOf returns KEEP of a job, in seconds.
func (s *Table) KeepOf(h uint32) uint32 {
	if a := s.Attributes(h); a != nil && a.flags&attrExtended != 0 {
		return a.view(&s.arena).Keep
	}
	return 0
}

// DropKeep makes a job one that is not kept when it ends.
func (s *Table) DropKeep(h uint32) {
	if s.KeepOf(h) != 0 {
		s.SetExtension(h, s.Attributes(h), 0, 0)
	}
}

// view returns the attributes as others see them. The memory of the reason belongs to the store.
func (a *Attributes) view(memory *arena.Arena) wire.Attributes {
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
func (a *Attributes) group(memory *arena.Arena) []byte {
	if a.groupLen == 0 {
		return nil
	}
	return memory.Get(a.reason, a.chunk())[wire.ExtensionSize:][:a.groupLen]
}

// RestsGroup reports whether the job's group waits with it while it backs off.
func (a *Attributes) RestsGroup() bool { return a.flags&attrRestsGroup != 0 }

// SetRestsGroup changes RestsGroup.
func (a *Attributes) SetRestsGroup(on bool) {
	a.flags &^= attrRestsGroup
	if on {
		a.flags |= attrRestsGroup
	}
}

// viewWithState returns the attributes for messages and records, which have the back-off of a job among them.
func (s *Table) viewWithState(h uint32, a *Attributes) wire.Attributes {
	v := a.view(&s.arena)
	if j := s.Slot(h); j.BacksOff() {
		v.BackingOff, v.WaitsElsewhere, v.RestsGroup = j.IsOwn(), !j.IsOwn(), a.RestsGroup()
	}
	return v
}

// AttributesOf returns the attributes of a job as others see them, nil if it has none.
func (s *Table) AttributesOf(h uint32) *wire.Attributes {
	a := s.Attributes(h)
	if a == nil {
		return nil
	}
	v := s.viewWithState(h, a)
	s.addNotes(h, &v)
	return &v
}

// addNotes completes a view of the attributes of a job with those that the AOF has in notes.
func (s *Table) addNotes(h uint32, v *wire.Attributes) {
	v.Revision, v.Yield, v.History = s.Revision(h), s.YieldOf(h), s.History(h)
	v.Score, v.Scored = s.ScoreOf(h)
}

// AttributesWithoutReason returns the attributes of a job for a message that leaves the receiver's reason alone, or nil.
func (s *Table) AttributesWithoutReason(h uint32) *wire.Attributes {
	v := s.AttributesOf(h)
	if v != nil {
		v.Reason, v.WithoutReason = nil, true
	}
	return v
}

// Saturate returns n + 1, or n if that is the maximum.
func Saturate(n uint16) uint16 {
	if n == ^uint16(0) {
		return n
	}
	return n + 1
}

// BacksOff reports whether the attributes of a message or record, which may be nil, are those of a job that backs off.
func BacksOff(a *wire.Attributes) bool { return a != nil && (a.BackingOff || a.WaitsElsewhere) }

// StoreAttributes gives a job the attributes of its producer, of a record or of a message. The job must be in no order or group.
func (s *Table) StoreAttributes(h uint32, from *wire.Attributes) {
	a := s.AddAttributes(h)
	if from.Scored {
		s.SetScore(h, from.Score)
	}
	switch hasGroup := len(from.Group) > 0; {
	case a.chunk() > 0:
		if hasGroup && a.groupLen == 0 {
			v := a.view(&s.arena)
			v.Group = from.Group
			s.setChunk(h, a, &v)
		}
		s.SetExtension(h, a, max(s.KeepOf(h), from.Keep), from.DiedAt) // version 0.2 leaves KEEP out
	case hasGroup || from.Extended(): // there is nothing to merge, as for each new job
		s.setChunk(h, a, &wire.Attributes{Keep: from.Keep, DiedAt: from.DiedAt, Group: from.Group})
	}
	a.priority, a.backoffFirst, a.backoffMax, a.generation = from.Priority, from.BackoffFirst, from.BackoffMax, from.Generation
	a.maxTries, a.tries, a.priorityChanges = from.MaxTries, from.Tries, from.PriorityChanges
	a.SetRestsGroup(from.RestsGroup)
	anyReason := a.reasonLen > 0 || len(from.Reason) > 0
	if !from.WithoutReason && anyReason {
		s.SetReason(h, a, from.Reason)
	}
}

// ViewOf returns attributes without notes and back-off. Its slices belong to the table, and are valid until the next change.
func (s *Table) ViewOf(a *Attributes) wire.Attributes { return a.view(&s.arena) }

// GroupKey returns the key of a job's group, or nil. It is valid until the next change.
func (s *Table) GroupKey(a *Attributes) []byte { return a.group(&s.arena) }

// HasAttributes reports whether any job has attributes.
func (s *Table) HasAttributes() bool { return s.attributed != 0 }

// HasHistoriesOrScores reports whether any job is tracked, or is a member of a sorted set.
func (s *Table) HasHistoriesOrScores() bool { return s.trailers > 0 }

// Priority returns the priority of the job. Lower values are delivered first.
func (a *Attributes) Priority() uint32 { return a.priority }

// PriorityChanges returns how often the priority was changed. Of two holders, the one with more changes is right.
func (a *Attributes) PriorityChanges() uint16 { return a.priorityChanges }

// Reprioritize changes the priority of a job that is in no order.
func (a *Attributes) Reprioritize(priority uint32, changes uint16) {
	a.priority, a.priorityChanges = priority, changes
}

// HasReason reports whether a failure of the job had a reason.
func (a *Attributes) HasReason() bool { return a.reasonLen > 0 }
