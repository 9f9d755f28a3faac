package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Knowledge is what a holder knows about the owner of a job. Each job with other holders stores these 16 bytes. The AOF has none of them.
type Knowledge struct {
	number    uint32
	owner     nodeset.Node
	until     millis48
	location  Location
	phase     Phase
	marks     marks
	handovers uint8
}

// millis48 is a time in six bytes, which is enough for model.MaxTime.
type millis48 [3]uint16

func pack(t unit.Millis) millis48 { return millis48{uint16(t), uint16(t >> 16), uint16(t >> 32)} }

// Location says where the owner has a job, according to the latest announcement.
type Location uint8

// The locations.
const (
	Unknown Location = iota // the owner is only a guess
	InQueue                 // announced as QUEUED
	OnLease                 // announced as LEASED or WORKING: a consumer has the job, or it backs off
)

// marks has the facts behind the four Is methods below, and the count of yields.
type marks uint8

const (
	recovering marks = 1 << iota
	undelivered
	adopted
	successor

	yieldShift = iota // the bits above count how often this node has let another one go first, since it began to ask
	allMarks   = 1<<yieldShift - 1
)

// OfOwnJob returns the knowledge about a job that no other node has held so far.
func OfOwnJob(st jobstate.State) Knowledge {
	k := Knowledge{phase: NeedNotAsk}
	switch {
	case st == jobstate.Queued:
		k.location = InQueue
	case st.In(jobstate.AnyLease) && st.IsOwn():
		k.location = OnLease
	}
	return k
}

// Owner returns the node that has the job. It is only a guess if the location is unknown. After a start it is nodeset.Self, the zero
// value, until this node hears of an owner.
func (k *Knowledge) Owner() nodeset.Node { return k.owner }

// Location returns where the owner has the job.
func (k *Knowledge) Location() Location { return k.location }

// Number returns the number of the latest announcement that this node has made or heard.
func (k *Knowledge) Number() uint32 { return k.number }

// Until returns when the announcement of another node expires. If the location is unknown, it is the end of LocateWait, and for a job
// that has ended, the time of its end.
func (k *Knowledge) Until() unit.Millis {
	return unit.Millis(k.until[0]) | unit.Millis(k.until[1])<<16 | unit.Millis(k.until[2])<<32
}

// Handovers returns how often this node has handed the job over. After 255, it begins again at 1.
func (k *Knowledge) Handovers() uint8 { return k.handovers }

// IsRecovering reports whether this node has not heard who owns the job since its start or freeze.
func (k *Knowledge) IsRecovering() bool { return k.marks&recovering != 0 }

// IsUndelivered reports whether the job waits at another node, and no consumer is known to have had it since. Taking it over is no retry.
func (k *Knowledge) IsUndelivered() bool { return k.marks&undelivered != 0 }

// IsSuccessor reports whether the job is ownerless, and this node is its first successor. It counts the job for the cluster meanwhile.
func (k *Knowledge) IsSuccessor() bool { return k.marks&successor != 0 }

// IsAdopted reports whether this node has taken over the present delay, lease or back-off from an owner that may return.
func (k *Knowledge) IsAdopted(st jobstate.State) bool {
	return k.marks&adopted != 0 && st.In(1<<jobstate.Delayed|jobstate.AnyBusy)
}

// LeasedAt reports whether the latest announcement says that a consumer of a node has the job.
func (k *Knowledge) LeasedAt(node nodeset.Node) bool { return k.location == OnLease && k.owner == node }

// QueuedAt reports whether the latest announcement says that the job is in the queue of a node.
func (k *Knowledge) QueuedAt(node nodeset.Node) bool { return k.location == InQueue && k.owner == node }

// HandedOverTo reports whether this node has handed the job over, and last knew it in the queue of a node.
func (k *Knowledge) HandedOverTo(node nodeset.Node) bool { return k.handovers > 0 && k.QueuedAt(node) }

// IsElsewhere reports whether an announcement that is still valid names another node as the owner.
func (k *Knowledge) IsElsewhere(now unit.Millis) bool {
	return k.location != Unknown && k.owner != nodeset.Self && k.Until() > now
}

// claim makes this node the owner. The new number beats every announcement that it has heard.
func (k *Knowledge) claim(l Location) {
	k.location = l
	k.owner = nodeset.Self
	k.number++
	k.marks &^= recovering | undelivered
	k.resumeClock()
}

// follow makes another node the owner, which ends all questions.
func (k *Knowledge) follow(owner nodeset.Node, l Location, until unit.Millis) {
	k.location = l
	k.owner = owner
	k.until = pack(until)
	k.marks &^= undelivered
	k.startWaiting()
}

// forgetLocation notes that nobody is known to have the job.
func (k *Knowledge) forgetLocation() {
	k.location = Unknown
	k.marks &^= undelivered
	k.startWaiting()
}

// observe notes the number of a message, whether this node believes the message or not. Its next announcement has a higher one.
func (k *Knowledge) observe(number uint32) {
	if model.Later(number, k.number) {
		k.number = number
	}
}

// ClientWeight is what a client's command adds to the number. The client may talk to a node that has missed the latest announcements,
// and its command must win all the same.
const ClientWeight = 16

// followsCommand reports whether number a is so far ahead of b that a client's command must lie between them.
func followsCommand(a, b uint32) bool { return int32(a-b) >= ClientWeight }
