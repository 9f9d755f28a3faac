package wire

import (
	"errors"
	"fmt"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// The messages of the election and of gathering are not about one job or queue, so they have layouts of their own. Bytes
// at their end are ignored.

// Fitness says how well a node could lead. A lower value is better.
type Fitness uint8

// The values are part of the protocol.
const (
	Fit     Fitness = iota
	Full            // it is short of memory or disk space, or was a moment ago
	Leaving         // it leaves the cluster
	Ending          // its process is about to end
	Sick            // it cannot work
	fitnesses
)

// Lead says whom the sender follows.
type Lead struct {
	Leader    nodeset.ID  // the sender itself if it leads; zeros: nobody
	Term      unit.Millis // when that node took the lead, by its clock
	Started   unit.Millis // when the sender started, by its clock
	Followers uint16      // of a leader
	Fitness   Fitness
	Searching bool // it has not found its peers yet
	Slow      bool // it has stalled again and again, so another node should lead
	DiskFull  bool // so it takes no copies
	Contacts  Contacts
	Voters    string // the nodes whose majority it needs, as package quorum writes them; "": it does not have the majority rule

	KnowsStages bool // always true; a reader ignores Deferred without it
	HasBacklog  bool // it holds too many jobs for the first stage

	// These depend on the receiver.
	Serves   bool     // the sender leads, has the receiver's elements, and takes its commands
	Asks     bool     // the sender needs the receiver's LEAD
	Deferred QueueSet // the exceptions to Serves: queues that a later stage gathers
}

// LacksRule reports whether the sender runs without the majority rule. It is false for nil, which stands for an unknown status.
func (m *Lead) LacksRule() bool { return m != nil && m.Voters == "" }

const (
	leadSearching = 1 << iota
	leadDiskFull
	leadServes
	leadAsks
	leadSlow
	leadReports // contacts and voters follow
	leadKnowsStages
	leadHasBacklog
)

// Append appends the encoding: leader 20 | term 8 | started 8 | followers 2 | fitness 1 | flags 1 | length 4 | contacts |
// length 4 | voters | length 4 | deferred. Without deferred queues it ends after the voters, and without all three after the flags.
func (m *Lead) Append(dst []byte) []byte {
	dst = le.AppendUint64(le.AppendUint64(append(dst, m.Leader[:]...), uint64(m.Term)), uint64(m.Started))
	flags := bit(m.Searching, leadSearching) | bit(m.Serves, leadServes) | bit(m.Asks, leadAsks) | bit(m.Slow, leadSlow)
	flags |= bit(m.Contacts != "" || m.Voters != "" || m.Deferred != "", leadReports)
	flags |= bit(m.KnowsStages, leadKnowsStages) | bit(m.HasBacklog, leadHasBacklog) | bit(m.DiskFull, leadDiskFull)
	dst = append(le.AppendUint16(dst, m.Followers), byte(m.Fitness), flags)
	if flags&leadReports == 0 {
		return dst
	}
	dst = append(le.AppendUint32(dst, uint32(len(m.Contacts))), m.Contacts...)
	dst = append(le.AppendUint32(dst, uint32(len(m.Voters))), m.Voters...)
	if m.Deferred == "" {
		return dst
	}
	return m.Deferred.append(dst)
}

// DecodeLead reads what Lead.Append wrote. Errors wrap ErrCorrupt.
func DecodeLead(src []byte) (m Lead, err error) {
	r := reader{rest: src}
	m.Leader = nodeset.ID(r.fixed(len(m.Leader)))
	m.Term = r.time()
	m.Started = r.time()
	m.Followers = r.uint16()
	m.Fitness = min(Fitness(r.uint8()), fitnesses-1)
	flags := r.uint8()
	m.Searching = flags&leadSearching != 0
	m.Serves = flags&leadServes != 0
	m.Asks = flags&leadAsks != 0
	m.Slow = flags&leadSlow != 0
	m.DiskFull = flags&leadDiskFull != 0
	m.KnowsStages = flags&leadKnowsStages != 0
	m.HasBacklog = flags&leadHasBacklog != 0
	if flags&leadReports != 0 {
		m.Contacts = Contacts(r.bytes(r.uint32()))
		m.Voters = string(r.bytes(r.uint32()))
		if m.KnowsStages && len(r.rest) > 0 {
			m.Deferred = r.queueSet()
		}
	}
	if r.err != nil {
		return m, Corrupt("%s: %s", KindLead, r.err)
	}
	return m, nil
}

// Step says what a Gather is.
type Step uint8

// The steps up to AskCopies, and AskSizes, are questions of the leader. A follower ends its answer to each with Answered.
const (
	AskQueues    Step = 1 + iota // hand over the jobs of the queues in Names, now and for a time
	AskNames                     // name your queues that have jobs
	AskAll                       // offer all your elements
	AskMisplaced                 // offer the elements that you do not know to be here
	AskAgain                     // the same, and name all finished elements
	AskCopies                    // answer when you have sent what is wanted
	Want                         // send copies of the elements in IDs
	Offer                        // this node holds the elements in IDs, and leaves them to the leader
	Named                        // the queues in Names have jobs here
	Answered
	Counted  // Names has the change counts of each shard, for WATCH
	Past     // Names has the elements that have lately ended in each shard
	AskSizes // name your large queues in the Sizes of Answered
	steps
)

// Gather is a message with which the leader collects lists from its followers.
type Gather struct {
	Step  Step
	Round uint64 // of a question; its answers repeat it
	Keep  bool   // of AskQueues: the receiver must remember the names; of AskNames: also queues whose jobs are moving
	Names [][]byte
	IDs   []jobid.ID
	Stage Stage // of a question for offers: the queues that it is about
	Sizes []QueueSize

	LacksKinds bool // always false; nobody reads it, but its bit is part of the protocol
}

const (
	gatherKeep = 1 << iota
	gatherKnowsKinds
	gatherStaged // stage and sizes follow
)

// Append appends the encoding: step 1 | flags 1 | round 8 | names 4, each with length 4 | ids 4, each of 24. If there is a stage or a size,
// it goes on: length 4 | only | length 4 | later | sizes 4, each with key 8 and jobs 4.
func (m *Gather) Append(dst []byte) []byte {
	staged := m.Stage != Stage{} || len(m.Sizes) > 0
	flags := bit(m.Keep, gatherKeep) | bit(!m.LacksKinds, gatherKnowsKinds) | bit(staged, gatherStaged)
	dst = le.AppendUint32(le.AppendUint64(append(dst, byte(m.Step), flags), m.Round), uint32(len(m.Names)))
	for _, name := range m.Names {
		dst = append(le.AppendUint32(dst, uint32(len(name))), name...)
	}
	dst = le.AppendUint32(dst, uint32(len(m.IDs)))
	for i := range m.IDs {
		dst = append(dst, m.IDs[i][:]...)
	}
	if staged {
		dst = le.AppendUint32(m.Stage.Later.append(m.Stage.Only.append(dst)), uint32(len(m.Sizes)))
		for _, size := range m.Sizes {
			dst = le.AppendUint32(le.AppendUint64(dst, uint64(size.Key)), size.Jobs)
		}
	}
	return dst
}

// DecodeGather reads what Gather.Append wrote. The names alias src. Errors wrap ErrCorrupt.
func DecodeGather(src []byte) (m Gather, err error) {
	r := reader{rest: src}
	m.Step = Step(r.uint8())
	flags := r.uint8()
	m.Keep = flags&gatherKeep != 0
	m.LacksKinds = flags&gatherKnowsKinds == 0
	m.Round = r.uint64()
	if m.Step == 0 || m.Step >= steps {
		r.fail(fmt.Errorf("the unknown step %d", m.Step))
	}
	for n := r.uint32(); n > 0 && r.err == nil; n-- {
		m.Names = append(m.Names, r.bytes(r.uint32()))
	}
	for n := r.uint32(); n > 0 && r.err == nil; n-- {
		m.IDs = append(m.IDs, r.id())
		if m.IDs[len(m.IDs)-1] == (jobid.ID{}) {
			r.fail(errors.New("an id of zeros"))
		}
	}
	if flags&gatherStaged != 0 {
		m.Stage = Stage{Only: r.queueSet(), Later: r.queueSet()}
		for n := r.uint32(); n > 0 && r.err == nil; n-- {
			m.Sizes = append(m.Sizes, QueueSize{Key: QueueKey(r.uint64()), Jobs: r.uint32()})
		}
	}
	if r.err != nil {
		return Gather{}, Corrupt("%s: %s", KindGather, r.err)
	}
	return m, nil
}

// ListPhase says what is known about a list whose tail was a guess; see queues/list_phases.go. It is 0 for all other lists.
type ListPhase uint8

// The phases, in the order in which a list has them.
const (
	ListUndecided ListPhase = iota + 1 // the next push or pop decides
	ListReversed                       // the guess was wrong: producers add at the other end
	ListDecided                        // the tail is right
)

// List says what the sender knows about a list as a whole.
type List struct {
	Queue   []byte
	Tail    uint8 // as in Job
	Phase   ListPhase
	Expires unit.Millis // milliseconds since the epoch, by the sender's clock; 0: never
	Sent    uint32      // the low bits of what that clock shows now
	Stamp   unit.Millis // when Expires was set, in milliseconds since the epoch; the latest one wins
	Element jobid.ID    // the message counts only if the receiver has this job; zeros: in any case
}

func (m *List) pack() packet {
	return packet{kind: KindList, flags: m.Tail & jobTail, serial: uint8(m.Phase), name: m.Queue, time: m.Expires, amount: m.Sent, stamp: m.Stamp, otherID: m.Element}
}

// GiveBack says that a job which the leader delivered did not reach its consumer at the sender.
type GiveBack struct {
	ID    jobid.ID
	Lease unit.Millis // when its lease ends, by the clock of the node that delivered it
	Turn  uint8       // the number of that delivery
}

func (m *GiveBack) pack() packet {
	return packet{kind: KindGiveBack, id: m.ID, time: m.Lease, serial: m.Turn}
}
