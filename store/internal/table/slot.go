package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Flags of a slot.
const (
	flagDelivered    = record.Delivered // this node has delivered the job at some time, or has given an at-most-once job away
	flagLeaderServes = 1 << 1           // see kinds.go
	flagEndless      = 1 << 2           // the job never expires, and etime says when it was added
	flagDelay        = 1 << 3           // the arena has the four bytes of DELAY before the body

	seqShift = 4 // the bits above the flags count the deliveries, modulo 16
)

// Slot has what every job has. It contains no pointers, so that the garbage collector need not look at ten million of
// them. Times are in milliseconds, except ctime.
type Slot struct {
	id           jobid.ID
	ctime        unit.Nanos  // creation time in nanoseconds, unique in the shard; see places.go
	etime        unit.Millis // when the TTL ends
	qtime        unit.Millis // its meaning depends on the state; see jobstate.State
	queue        uint32
	body         uint32       // where the arena has delay and body
	bodyLen      uint32       // bytes
	retry        uint32       // seconds; 0: at most once
	next         jobid.Handle // timer list
	prev         jobid.Handle // timer list; for the first one the bucket, with bucketTag
	nacks        uint16
	redeliveries uint16 // additional deliveries
	repl         uint16
	state        jobstate.State
	flags        uint8
}

const slotSize = 80 // bytes; a test checks it

// ID returns the id of the job, for reading. Copy it before the job is removed.
func (j *Slot) ID() *jobid.ID { return &j.id }

// State returns what the job is doing.
func (j *Slot) State() jobstate.State { return j.state }

// Queue returns the number of the job's queue.
func (j *Slot) Queue() uint32 { return j.queue }

// Created returns the creation time, in nanoseconds of the cluster's time.
func (j *Slot) Created() unit.Nanos { return j.ctime }

// PlaceAt gives a new job another creation time. Unlike SetCreated, it leaves Expires alone.
func (j *Slot) PlaceAt(ctime unit.Nanos) { j.ctime = ctime }

// Expires returns when the TTL ends.
func (j *Slot) Expires() unit.Millis { return j.etime }

// ExpireAt moves the end of the TTL. The timer of the job must be stopped.
func (j *Slot) ExpireAt(at unit.Millis) { j.etime = at }

// Due returns when the job's delay, lease, back-off or retry clock ends. Each jobstate.State says which one it is.
func (j *Slot) Due() unit.Millis { return j.qtime }

// Retry returns RETRY in seconds. It is 0 for an at-most-once job.
func (j *Slot) Retry() uint32 { return j.retry }

// Repl returns how many nodes should hold the job.
func (j *Slot) Repl() uint16 { return j.repl }

// BodyLen returns the size of the body in bytes.
func (j *Slot) BodyLen() uint32 { return j.bodyLen }

// HasDelay reports whether the job was added with a DELAY.
func (j *Slot) HasDelay() bool { return j.flags&flagDelay != 0 }

// WasDelivered reports whether this node has delivered the job, or has given an at-most-once job away.
func (j *Slot) WasDelivered() bool { return j.flags&flagDelivered != 0 }

// DeliverySeq returns the number of the latest delivery by this node, modulo 16.
func (j *Slot) DeliverySeq() uint8 { return j.flags >> seqShift }

// NextDeliverySeq takes the claim to the next lease from all earlier consumers of this node.
func (j *Slot) NextDeliverySeq() { j.flags += 1 << seqShift }

// CountNack counts that a consumer has given the job back.
func (j *Slot) CountNack() { j.nacks = Saturate(j.nacks) }

// CountRedelivery counts that the job is queued again without a NACK.
func (j *Slot) CountRedelivery() { j.redeliveries = Saturate(j.redeliveries) }

// ResetCounts replaces the counts with those of a new generation.
func (j *Slot) ResetCounts(c wire.Counts) {
	j.nacks = c.Nacks
	j.redeliveries = c.Redeliveries
}

// Counts returns how often the job was given back, and how often it was queued again otherwise.
func (j *Slot) Counts() wire.Counts { return wire.Counts{Nacks: j.nacks, Redeliveries: j.redeliveries} }

// RaiseCounts takes over the counts of another node where they are higher.
func (j *Slot) RaiseCounts(c wire.Counts) {
	j.nacks = max(j.nacks, c.Nacks)
	j.redeliveries = max(j.redeliveries, c.Redeliveries)
}

// RetryMillis returns RETRY in milliseconds.
func (j *Slot) RetryMillis() unit.Millis { return unit.Millis(j.retry) * 1000 }

// InheritTTL lets a new job expire with the one that it replaces.
func (j *Slot) InheritTTL(old *Slot) {
	j.etime = old.etime
	j.flags |= old.flags & flagEndless
	j.SetCreated(j.ctime)
}

// TTLAfterKick returns how long a job lives at least after KICK, in milliseconds: its TTL in the minutes that its id has.
func (j *Slot) TTLAfterKick() unit.Millis { return max(1, unit.Millis(j.id.TTLMinutes())) * 60_000 }

// Version is compared to find out whether a slot still has the same job, in the same state and delivery.
type Version struct {
	ctime uint32 // its low bits
	state jobstate.State
	flags uint8
}

// Version returns the present version of a slot.
func (j *Slot) Version() Version { return Version{uint32(j.ctime), j.state, j.flags} }
