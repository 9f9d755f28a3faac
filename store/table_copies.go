package store

import (
	"github.com/disqo/disqo/store/nodeset"
)

// copies has what a shard knows about a job on other nodes: which nodes hold it, and at which node it is queued or
// leased. A job that only this node ever held has none.
type copies struct {
	// Two bits for each node, by number; jobTable.wide has the nodes from 64 on. A node with either bit may hold the job.
	// With only the second one, a copy was sent to it; see jobTable.sent.
	holders uint64
	pending uint64 // the nodes that do not count as copies; see jobTable.pending

	actAt     int64  // when the protocol has something to do for the job, milliseconds; 0: never
	until     int64  // until when the location is valid, if it is that of another node; of an acknowledged job: since when it is
	node      uint16 // the node that has the job, if the location is known
	sync      uint16 // the number of copies that ADDJOB waits for
	number    uint32 // of the latest announcement that this node made or heard
	flags     uint16
	location  location // what the latest announcement has said
	tries     uint8    // how often actAt was moved
	asked     asked    // how far the holders were asked whether the job may be queued here
	handovers uint8    // how often this node has handed the job over
	waits     uint8    // why the job waits; see the constants
	gaveTo    uint8    // the node that this one has handed the job or its copy over to; see noteGiven
}

// severalNodes is the value of gaveTo for more than one node, or for a number that does not fit.
const severalNodes = 255

// noteGiven notes that this node sends the job to a node. No answer says for certain when it has arrived.
func (c *copies) noteGiven(to uint16) {
	if c.gaveToOtherThan(to) {
		to = severalNodes
	}
	c.gaveTo = uint8(min(to, severalNodes))
}

// gaveToOtherThan reports whether this node may have sent the job to another node than this.
func (c *copies) gaveToOtherThan(node uint16) bool {
	return c.gaveTo == severalNodes || c.gaveTo != 0 && uint16(c.gaveTo) != node
}

// handedOverTo reports whether this node has handed the job over, and last knew it in the queue of a node.
func (c *copies) handedOverTo(node uint16) bool { return c.handovers > 0 && c.queuedAt(node) }

// location says where a job is: in the queue of a node, or leased to a consumer of that node. An announcement (QUEUED,
// LEASED, WORKING) tells other nodes. See "Which node has the job" in PROTOCOL.md.
type location uint8

const (
	locationUnknown location = iota
	locationQueued
	locationLeased
)

// asked says how far this node is with asking the other holders, before it queues its own copy.
type asked uint8

const (
	askedNobody asked = iota
	resting           // the retry clock has ended, but the job only waits at another node; see protocol_audit.go
	awaitsDelay       // the job is ownerless, and gets in line when its delay ends; see protocol_takeover.go
	inLine            // it is ownerless, and waits for its turn
	askedOne          // the node that is known to have the job; sometimes all
	deferred          // another node asked too and goes first; all are to be asked again
	askedAll
	askNever // this node need not ask
)

// Flags of copies.
const (
	flagPresent     = 1 << iota // the job has copies: this is not an empty place
	flagSpreading               // this node makes copies until enough nodes hold the job
	flagExternal                // this node holds no copy itself
	flagDraining                // another node was asked to take over this node's copy
	flagWide                    // jobTable.wide has more holders
	flagHandingOver             // given away by a node that stops, and not yet answered; see Retire
	flagUnlocated               // since its start or freeze, this node has not heard who owns the job
	flagRepairing               // with flagSpreading: a copy was lost; see protocol_repair.go
	flagDeleted                 // of an acknowledged job: it was deleted or moved to another queue, not done
	flagUntraced                // of an acknowledged at-most-once job: it may be at a node that is not among its holders
	flagLeaseIntact             // the lease of the latest delivery by this node has not run out here
	flagUnclaimed               // the job waits at another node, and no consumer is known to have had it since
	flagOwnerless               // no owner is known, and the job is not due yet; see protocol_heirs.go
	flagUntold                  // it is in takeover.untold
	flagInherited               // the job is ownerless, and this node counts it for the cluster
)

// The bits of copies.waits.
const (
	waitsInStop       = 1 << iota // acknowledged: this node waits for the holders before it stops
	waitsBeyondTTL                // acknowledged: its TTL was extended; see expire
	waitsAfterRelease             // acknowledged: its removal was withheld, and its timer has not run since Release
	waitsWithheld                 // acknowledged, while the AOF is read: its removal was withheld
	waitsForStart                 // in WaitRepl: it had its copies while View.Starting was set

	deferralShift = iota // the bits above count the deferrals
)

// deferrals returns how often this node has let another one go first, since it began to ask.
func (c *copies) deferrals() uint8 { return c.waits >> deferralShift }

func (c *copies) setDeferrals(n uint8) { c.waits = c.waits&(1<<deferralShift-1) | n<<deferralShift }

// flagsOfStandby has the flags that end when this node has the job, or hears anew where it is.
const flagsOfStandby = flagUnclaimed | flagInherited

// flagsUnsettled has the flags which say that a job is being copied or handed over, or that its owner is unknown.
const flagsUnsettled = flagSpreading | flagExternal | flagDraining | flagHandingOver | flagUnlocated | flagRepairing

// copiesSize is the size of copies in bytes, and what Used counts for them.
const copiesSize = 48

// wide has the holders and pending nodes with the numbers from 64 on.
type wide struct{ holders, pending, sent *nodeset.High }

// copies returns what is known about the other holders of a job, nil if it never had any.
func (s *slots) copies(h uint32) *copies {
	h--
	sl := s.slabs[h/slabSlots]
	if sl.copies == nil {
		return nil
	}
	if c := &sl.copies[h%slabSlots]; c.flags&flagPresent != 0 {
		return c
	}
	return nil
}

// addCopies gives a job copies, if it has none. This node is the only holder then.
func (s *jobTable) addCopies(h uint32) *copies {
	if c := s.slots.copies(h); c != nil {
		return c
	}
	sl := s.slots.slabs[(h-1)/slabSlots]
	if sl.copies == nil {
		sl.copies = new([slabSlots]copies)
	}
	c := &sl.copies[(h-1)%slabSlots]
	*c = copies{flags: flagPresent, holders: 1 << nodeset.Self, asked: askNever}
	switch j := s.slots.get(h); {
	case j.state == stateQueued:
		c.location = locationQueued
	case j.mayBeLeased() && j.isOwn():
		c.location = locationLeased
	}
	s.used += copiesSize
	return c
}

// dropCopies forgets the other holders of a job.
func (s *jobTable) dropCopies(h uint32) {
	c := s.slots.copies(h)
	if c == nil {
		return
	}
	if c.flags&flagWide != 0 {
		delete(s.wide, h)
	}
	if len(s.untold) > 0 {
		delete(s.untold, h)
	}
	*c = copies{}
	s.used -= copiesSize
}

// holders returns the nodes that may hold a job. All of them must hear of its acknowledgement.
func (s *jobTable) holders(h uint32) nodeset.Set {
	c := s.slots.copies(h)
	if c == nil {
		return nodeset.FromParts(1<<nodeset.Self, nil)
	}
	return nodeset.FromParts(c.holders|c.pending, s.wideOf(h, c).holders)
}

// isExternal reports whether this node only looks for holders of a new job, and keeps no copy itself.
func (s *jobTable) isExternal(h uint32) bool {
	c := s.slots.copies(h)
	return c != nil && c.flags&flagExternal != 0
}

// others returns the holders of a job without this node.
func (s *jobTable) others(h uint32) nodeset.Set { return s.holders(h).Without(nodeset.Self) }

// pending returns the holders of a job that have not confirmed. They were asked to hold a copy, or said that they have
// none, but one may be on its way. Of an acknowledged job, they may not know that it is acknowledged.
func (s *jobTable) pending(h uint32) nodeset.Set {
	c := s.slots.copies(h)
	if c == nil {
		return nodeset.Set{}
	}
	return nodeset.FromParts(c.pending, s.wideOf(h, c).pending)
}

// confirmed returns the holders of a job that are not pending.
func (s *jobTable) confirmed(h uint32) nodeset.Set { return s.holders(h).Minus(s.pending(h)) }

// sent returns the pending holders of a job whose answer to a copy is still to come; see protocol_sending.go.
func (s *jobTable) sent(h uint32) nodeset.Set {
	c := s.slots.copies(h)
	if c == nil {
		return nodeset.Set{}
	}
	return nodeset.FromParts(c.pending&^c.holders, s.wideOf(h, c).sent)
}

// setSent sets what sent returns. It ignores nodes that are not pending.
func (s *jobTable) setSent(h uint32, to nodeset.Set) {
	c := s.slots.copies(h)
	if c == nil {
		return
	}
	low, _ := to.Parts()
	c.holders = (c.holders | c.pending) &^ (low & c.pending)
	if c.flags&flagWide != 0 {
		w := s.wide[h]
		_, w.sent = to.And(s.pending(h)).Parts()
		s.wide[h] = w
	}
}

// wideOf returns the holders of a job with high numbers. Few jobs have any, and looking into the map takes time.
func (s *jobTable) wideOf(h uint32, c *copies) wide {
	if c.flags&flagWide == 0 {
		return wide{}
	}
	return s.wide[h]
}

func (s *jobTable) setWide(h uint32, c *copies, w wide) {
	if w.holders == nil {
		if c.flags&flagWide != 0 {
			delete(s.wide, h)
			c.flags &^= flagWide
		}
		return
	}
	if s.wide == nil {
		s.wide = map[uint32]wide{}
	}
	s.wide[h] = w
	c.flags |= flagWide
}

// setOwn notes that this node has the job now, in its queue or leased to a consumer. The number makes this newer than
// every announcement that the node has heard. A nil c is ignored: then no other node needs to know.
func (c *copies) setOwn(l location) {
	if c == nil {
		return
	}
	c.location, c.node = l, nodeset.Self
	c.flags &^= flagUnlocated
	c.number++
	c.forgetStandby()
}

// ownLease is setOwn for a lease or back-off. At its end, this node asks the other holders.
func (c *copies) ownLease() {
	if c != nil {
		c.setOwn(locationLeased)
		c.asked = askedNobody
	}
}

// isDormant reports whether the retry clock of a copy is stopped.
func (c *copies) isDormant() bool { return c.asked >= resting && c.asked <= inLine }

// resumeClock lets the retry clock of a copy run again. Call it within reschedule.
func (c *copies) resumeClock() {
	c.flags &^= flagInherited | flagOwnerless
	if c.isDormant() {
		c.asked = askedNobody
	}
}

// forgetStandby is resumeClock for a job of which nothing that this node has heard is true any more.
func (c *copies) forgetStandby() {
	c.resumeClock()
	c.flags &^= flagsOfStandby
}

// forgetLocation notes that nobody is known to have the job. Call it within reschedule.
func (c *copies) forgetLocation() {
	c.forgetStandby()
	c.location, c.asked = locationUnknown, askedNobody
}

// clientWeight is added to the number of an announcement that follows from a client's command. The client may talk to a
// node that has not heard the latest announcement yet, and its command must win all the same.
const clientWeight = 16

// followsClient reports whether announcement number a is so far ahead of b that a client's command lies between them.
func followsClient(a, b uint32) bool { return int32(a-b) >= clientWeight }

// preferClient makes the next announcement win because a client caused it.
func (c *copies) preferClient() {
	if c != nil {
		c.number += clientWeight
	}
}

// observe takes note of the number of an announcement, accepted or not. The next own announcement will have a higher one.
func (c *copies) observe(number uint32) {
	if later(number, c.number) {
		c.number = number
	}
}

// later reports whether announcement number a is newer than b. Numbers may wrap around; of two different numbers one is
// always newer.
func later(a, b uint32) bool { return int32(a-b) > 0 || a-b == 1<<31 && a > b }

// leasedAt reports whether the latest announcement says that a consumer of a node has the job.
func (c *copies) leasedAt(node uint16) bool { return c.location == locationLeased && c.node == node }

// queuedAt reports whether the latest announcement says that the job is in the queue of a node.
func (c *copies) queuedAt(node uint16) bool { return c.location == locationQueued && c.node == node }

// waitsForAnswer reports whether this node has asked others about the job and has no answer yet.
func (c *copies) waitsForAnswer() bool { return c.asked >= askedOne && c.asked != askNever }

// How long before a job enters its queue here the other holders are asked, in milliseconds: first the node that is
// known to have the job, then all.
const (
	askOneBefore = 500
	askAllBefore = 250
)

// dueTime returns when something is to be done next for an active job that is to enter its queue. c may be nil.
func (c *copies) dueTime(j *slot) int64 {
	switch {
	case j.state == copyDelayed:
		return j.delayEnd()
	case c == nil || !c.isDormant():
		return c.askTime(j.qtime)
	}
	return maxTime
}

// askTime returns when to ask the other holders next, if the job is to enter its queue at qtime.
func (c *copies) askTime(qtime int64) int64 {
	switch {
	case c == nil || c.asked >= askedAll:
		return qtime
	case c.asked == askedOne, c.asked == deferred:
		return qtime - askAllBefore
	}
	return qtime - askOneBefore
}
