package wire

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// Location announces which node has a job. The sender may pass on the announcement of another node.
type Location struct {
	ID         jobid.ID
	Node       uint16
	Number     uint32 // a logical clock for each job: the announcement with the highest number wins
	Left       int64  // milliseconds for which the announcement is valid
	Counts     Counts // of a Leased, only with BackingOff
	Attributes *Attributes
	Tie        Tie // of the delivery with the message's token; it has the place of the name, which version 0.4 ignores
}

func (l *Location) packAs(kind Kind) (p packet) {
	p = packet{kind: kind, id: l.ID, node: l.Node, number: l.Number, time: l.Left, counts: l.Counts, attributes: l.Attributes}
	if l.Tie != (Tie{}) {
		p.parts, p.name = partName, l.Tie.Append(make([]byte, 0, TieSize))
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

const queuedByClient = 1 << 1 // version 0.4 also reads 1 << 2, so that must get no other meaning

func (m *Queued) pack() packet {
	p := m.packAs(KindQueued)
	p.flags = bit(m.ByClient, queuedByClient)
	return p
}

// Leased announces that a consumer of a node has the job.
type Leased struct {
	Location
	Holders    nodeset.Set
	ByClient   bool // a command has just begun or renewed the lease; the kind is WORKING then
	BackingOff bool // no consumer has the job: it waits after a failure
	Uncounted  bool // the failure of this delivery would be a new try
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
		p.flags, p.parts = leasedBackingOff, p.parts|partCounts
	}
	p.flags |= bit(m.Uncounted, leasedUncounted)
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
	MayYield bool // the sender gives way to the winner of a tie; version 0.4 does not, and ignores both flags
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
	DelayLeft  int64 // milliseconds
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
	p.kind, p.flags = KindGotUpdate, bit(m.Known, updateKnown)
	return p
}

// Lookup asks which queue has a job.
type Lookup struct {
	ID    jobid.ID
	Round uint8
}

func (m *Lookup) pack() packet { return packet{kind: KindLookup, id: m.ID, serial: m.Round} }

// Append appends the encoding. Only a node without the job asks, so there is no token to take along.
func (m *Lookup) Append(dst []byte) []byte {
	p := m.pack()
	return p.append(dst, nil)
}

// Found answers a Lookup.
type Found struct {
	ID    jobid.ID
	Round uint8
	Known bool
	Queue []byte
}

const foundKnown = 1 << 0

func (m *Found) pack() packet {
	return packet{kind: KindFound, id: m.ID, serial: m.Round, name: m.Queue, flags: bit(m.Known, foundKnown)}
}
