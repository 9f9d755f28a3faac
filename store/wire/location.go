package wire

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Location announces which node has a job. The sender may pass on the announcement of another node.
type Location struct {
	ID         jobid.ID
	Node       nodeset.Node
	Number     uint32      // a logical clock for each job: the announcement with the highest number wins
	Left       unit.Millis // milliseconds for which the announcement is valid
	Counts     Counts      // of a Leased, only with BackingOff
	Attributes *Attributes
	Tie        Tie // of the delivery with the message's token; it has the place of the name
}

func (l *Location) packAs(kind Kind) (p packet) {
	p = packet{kind: kind, id: l.ID, node: l.Node, number: l.Number, time: l.Left, counts: l.Counts, attributes: l.Attributes}
	if l.Tie != (Tie{}) {
		p.parts = partName
		p.name = l.Tie.Append(make([]byte, 0, TieSize))
	}
	return p
}

// TieIn returns the tie that a message announces.
func TieIn(message Message) Tie {
	switch m := message.(type) {
	case *Leased:
		return m.Tie
	case *Queued:
		return m.Tie
	}
	return Tie{}
}

func (p *packet) location() Location {
	return Location{ID: p.id, Node: p.node, Number: p.number, Left: p.time, Counts: p.counts, Attributes: p.attributes, Tie: ReadTie(p.name)}
}

// Queued announces that the job is in the queue of a node.
type Queued struct {
	Location
	ByClient bool // a command put it there, which ends a lease
}

const queuedByClient = 1 << 1

func (m *Queued) pack() packet {
	p := m.packAs(KindQueued)
	p.flags = bit(m.ByClient, queuedByClient)
	return p
}

// Leased announces that a consumer of a node has the job.
type Leased struct {
	Location
	Holders    nodeset.Set
	ByClient   bool   // a command has just begun or renewed the lease; the kind is WORKING then
	BackingOff bool   // no consumer has the job: it waits after a failure
	Uncounted  bool   // the failure of this delivery would be a new try
	Progress   []byte // what the consumer has reported, if Node is the sender
}

const (
	leasedBackingOff = 1 << 3
	leasedUncounted  = 1 << 4
)

func (m *Leased) pack() packet {
	p := m.packAs(KindLeased)
	p.holders = m.Holders
	if m.ByClient {
		p.kind = KindWorking
	}
	if m.BackingOff {
		p.flags = leasedBackingOff
		p.parts |= partCounts
	}
	p.flags |= bit(m.Uncounted, leasedUncounted)
	if len(m.Progress) > 0 {
		p.tagged = p.tagged.withBytes(tagProgress, m.Progress)
	}
	return p
}

// WillQueue asks whether another node has the job, because the sender is about to queue its copy. The answer is Queued,
// Leased or SetAck, or none.
type WillQueue struct {
	ID          jobid.ID
	Number      uint32 // of the latest announcement that the sender knows
	Attributes  *Attributes
	Locate      bool // the sender has restarted: also answer Absent
	AOFComplete bool // with Locate: the sender has lost no job, so also answer Dropped
	Takeover    bool // the sender cannot reach the node that had the job
	Audit       bool // the sender only checks that the job is still there: also answer Absent
}

const (
	willQueueTakeover    = 1 << 0
	willQueueAudit       = 1 << 1
	willQueueLocate      = 1 << 5
	willQueueLogComplete = 1 << 6
)

func (m *WillQueue) pack() packet {
	flags := bit(m.Locate, willQueueLocate) | bit(m.AOFComplete, willQueueLogComplete) |
		bit(m.Takeover, willQueueTakeover) | bit(m.Audit, willQueueAudit)
	return packet{kind: KindWillQueue, id: m.ID, number: m.Number, attributes: m.Attributes, flags: flags}
}

// Delayed says that the sender will queue the job when its DELAY ends.
type Delayed struct {
	ID       jobid.ID
	Adopted  bool // the sender has taken the job over, and gives way to its former owner
	MayYield bool // always true; nobody reads it, but its bit is part of the protocol
}

const (
	holdersDelayed  = 1 << 2
	holdersAdopted  = 1 << 3
	holdersMayYield = 1 << 4
)

func (m *Delayed) pack() packet {
	flags := holdersDelayed | bit(m.Adopted, holdersAdopted) | bit(m.MayYield, holdersMayYield)
	return packet{kind: KindHolders, id: m.ID, holders: nodeset.Of(nodeset.Self), flags: flags}
}

// Absent answers a WillQueue with Locate or Audit: the sender holds a copy, but knows of no node that has the job queued or leased.
type Absent struct {
	ID      jobid.ID
	Number  uint32
	Holders nodeset.Set
}

func (m *Absent) pack() packet {
	return packet{kind: KindAbsent, id: m.ID, number: m.Number, holders: m.Holders}
}

// Enqueue tells the receiver to queue its copy, because the sender keeps none.
type Enqueue struct {
	ID         jobid.ID
	Number     uint32
	DelayLeft  unit.Millis // milliseconds
	Attributes *Attributes
}

func (m *Enqueue) pack() packet {
	return packet{kind: KindEnqueue, id: m.ID, number: m.Number, time: m.DelayLeft, attributes: m.Attributes}
}

// Update says that a job has died, was put back, or has another priority. The answer is GotUpdate or SetAck.
type Update struct {
	ID         jobid.ID
	Counts     Counts
	Attributes *Attributes
	Holders    nodeset.Set
}

const updateKnown = 1 << 0

func (m *Update) pack() packet {
	return packet{kind: KindUpdate, id: m.ID, counts: m.Counts, attributes: m.Attributes, holders: m.Holders, flags: updateKnown}
}

func (p *packet) update() Update {
	return Update{ID: p.id, Counts: p.counts, Attributes: p.attributes, Holders: p.holders}
}

// GotUpdate answers an Update with the sender's own state.
type GotUpdate struct {
	Update
	Known bool // false: the sender does not know the job, and only the id is set
}

func (m *GotUpdate) pack() packet {
	p := m.Update.pack()
	p.kind = KindGotUpdate
	p.flags = bit(m.Known, updateKnown)
	return p
}
