package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Location says where a job is: in the queue of a node, or leased to a consumer of that node. An announcement (QUEUED,
// LEASED, WORKING) tells other nodes. See "Which node has the job" in PROTOCOL.md.
type Location uint8

// The locations.
const (
	LocationUnknown Location = iota
	LocationQueued
	LocationLeased
)

// Asked says how far this node is with asking the other holders, before it queues its own copy.
type Asked uint8

// The stages of asking.
const (
	AskedNobody Asked = iota
	Resting           // the retry clock has ended, but the job only waits at another node; see protocol/audit.go
	ToAdopt           // the job is ownerless but not due, and waits for its turn; see protocol/owner_adoption.go
	Adopting          // its holders have time to object
	InLine            // the job is ownerless and due, and waits for its turn; see protocol/owner_takeover.go
	AskedOne          // the node that is known to have the job; sometimes all
	Deferred          // another node asked too and goes first; all are to be asked again
	AskedAll
	AskNever // this node need not ask
)

// Location returns what the latest announcement has said about the job.
func (c *Copies) Location() Location { return c.location }

// Node returns the node that has the job. It is only a guess if the location is unknown.
func (c *Copies) Node() nodeset.Node { return c.node }

// Until returns how long the location at another node is valid. For an acknowledged job, it returns since when it is.
func (c *Copies) Until() unit.Millis { return c.until }

// NoteLocation notes that another node has the job, which ends the questions about it. The timer must be stopped.
func (c *Copies) NoteLocation(l Location, node nodeset.Node, until unit.Millis) {
	c.location = l
	c.node = node
	c.until = until
	c.asked = AskedNobody
}

// DoubtLocation makes the location unknown. Unlike ForgetLocation, it leaves the retry clock and the questions alone.
func (c *Copies) DoubtLocation() { c.location = LocationUnknown }

// PresumeOwner names the node that probably has the job, without an announcement.
func (c *Copies) PresumeOwner(node nodeset.Node) { c.node = node }

// PresumeOwnerUntil names the node that probably has the job, and how long to rely on that.
func (c *Copies) PresumeOwnerUntil(node nodeset.Node, until unit.Millis) {
	c.node = node
	c.until = until
}

// Number returns the number of the latest announcement that this node has made or heard.
func (c *Copies) Number() uint32 { return c.number }

// NextNumber makes the next announcement newer than all that this node has made or heard.
func (c *Copies) NextNumber() { c.number++ }

// RestartNumbers presumes that a node has the job, and continues from a number even if that is older.
func (c *Copies) RestartNumbers(node nodeset.Node, number uint32) {
	c.node = node
	c.number = number
}

// Asked returns how far this node is with asking the other holders.
func (c *Copies) Asked() Asked { return c.asked }

// SetAsked moves to another stage of asking. The timer of the job must be stopped.
func (c *Copies) SetAsked(stage Asked) { c.asked = stage }

// SetOwn notes that this node has the job now, in its queue or leased to a consumer. The number makes this newer than
// every announcement that the node has heard. A nil c is ignored: then no other node needs to know.
func (c *Copies) SetOwn(l Location) {
	if c == nil {
		return
	}
	c.location = l
	c.node = nodeset.Self
	c.flags &^= FlagUnlocated
	c.number++
	c.ForgetStandby()
}

// ownLease notes that this node has the lease or back-off of a job. At its end, this node asks the other holders.
func (c *Copies) ownLease() {
	if c != nil {
		c.SetOwn(LocationLeased)
		c.asked = AskedNobody
	}
}

// IsDormant reports whether the retry clock of a copy is stopped.
func (c *Copies) IsDormant() bool { return c.asked == Resting || c.asked == InLine }

// AwaitsAdoption reports whether a job is ownerless but not due. Its clock runs on.
func (c *Copies) AwaitsAdoption() bool { return c.asked == ToAdopt || c.asked == Adopting }

// ResumeClock lets the retry clock of a copy run again. The timer of the job must be stopped.
func (c *Copies) ResumeClock() {
	c.flags &^= FlagInherited | FlagAdopted
	if c.IsDormant() || c.AwaitsAdoption() {
		c.asked = AskedNobody
	}
}

// ForgetStandby lets the retry clock run again and clears FlagsOfStandby, because what this node has heard is outdated.
func (c *Copies) ForgetStandby() {
	c.ResumeClock()
	c.flags &^= FlagsOfStandby
}

// ForgetLocation notes that nobody is known to have the job. The timer of the job must be stopped.
func (c *Copies) ForgetLocation() {
	c.ForgetStandby()
	c.location = LocationUnknown
	c.asked = AskedNobody
}

// ClientWeight is added to the number of an announcement that follows from a client's command. The client may talk to a
// node that has not heard the latest announcement yet, and its command must win all the same.
const ClientWeight = 16

// FollowsClient reports whether announcement number a is so far ahead of b that a client's command lies between them.
func FollowsClient(a, b uint32) bool { return int32(a-b) >= ClientWeight }

// PreferClient makes the next announcement win because a client caused it.
func (c *Copies) PreferClient() {
	if c != nil {
		c.number += ClientWeight
	}
}

// Observe takes note of the number of an announcement, accepted or not. The next own announcement will have a higher one.
func (c *Copies) Observe(number uint32) {
	if model.Later(number, c.number) {
		c.number = number
	}
}

// LeasedAt reports whether the latest announcement says that a consumer of a node has the job.
func (c *Copies) LeasedAt(node nodeset.Node) bool {
	return c.location == LocationLeased && c.node == node
}

// QueuedAt reports whether the latest announcement says that the job is in the queue of a node.
func (c *Copies) QueuedAt(node nodeset.Node) bool {
	return c.location == LocationQueued && c.node == node
}

// WaitsForAnswer reports whether this node has asked others about the job and has no answer yet.
func (c *Copies) WaitsForAnswer() bool { return c.asked >= AskedOne && c.asked != AskNever }

// How long before a job enters its queue here the other holders are asked, in milliseconds: first the node that is
// known to have the job, then all.
const (
	AskOneBefore = 500
	AskAllBefore = 250
)

// dueTime returns when something is to be done next for an active job that is to enter its queue. c may be nil.
func (c *Copies) dueTime(j *Slot) unit.Millis {
	switch {
	case j.state == jobstate.CopyDelayed:
		return j.DelayEnd()
	case c == nil || !c.IsDormant():
		return c.AskTime(j.qtime)
	}
	return model.MaxTime
}

// AskTime returns when to ask the other holders next, if the job is to enter its queue at qtime.
func (c *Copies) AskTime(qtime unit.Millis) unit.Millis {
	switch {
	case c == nil || c.asked >= AskedAll:
		return qtime
	case c.asked == AskedOne, c.asked == Deferred:
		return qtime - AskAllBefore
	}
	return qtime - AskOneBefore
}

// DeferralsSoFar returns how often this node has waited for others since it began to ask.
func (c *Copies) DeferralsSoFar() uint8 {
	if c.asked < AskedOne {
		return 0
	}
	return c.Deferrals()
}

// DeferMax is how long a node waits for other holders at most, in milliseconds.
const DeferMax = 8 * AskAllBefore
