package wire

import (
	"cmp"
	"math"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// Claim asks whether a key is free, because the sender wants to add a job with it. The answer is Claimed.
type Claim struct {
	ID      jobid.ID // of the new job
	Round   uint8    // the answer repeats it; never 0
	Queue   []byte
	Key     string
	TakenBy jobid.ID // the job that had the key in the round before, if any

	// Reconfirm makes the message a request without an answer: get TakenBy so many copies. It goes only to a node that has said HasCopy.
	Reconfirm uint16

	Replaces  bool       // the answer shall have Predecessors
	Displaces []jobid.ID // these jobs have lost the key; the answer only confirms that. Up to MaxPredecessors
}

// Predecessor is an unfinished job that has the key of a Claim.
type Predecessor struct {
	ID      jobid.ID
	Created unit.Nanos // in the cluster's time; 0 unless the job is delayed or queued
}

// MaxPredecessors is how many jobs one REPLACE displaces at most. Only faults leave more than one.
const MaxPredecessors = 32

func (m *Claim) pack() packet {
	p := packet{kind: KindClaim, id: m.ID, serial: m.Round, name: m.Queue, text: m.Key, otherID: m.TakenBy}
	p.tagged = p.tagged.withNumber(tagReconfirm, uint64(m.Reconfirm)).withFlag(tagReplaces, m.Replaces)
	for _, id := range m.Displaces {
		p.tagged = p.tagged.withBytes(tagDisplaces, id[:])
	}
	return p
}

func (p *packet) claim() *Claim {
	m := &Claim{
		ID: p.id, Round: p.serial, Queue: p.name, Key: p.text, TakenBy: p.otherID,
		Reconfirm: uint16(p.tagged.number(tagReconfirm, math.MaxUint16)), Replaces: p.tagged.flag(tagReplaces),
	}
	for _, value := range p.tagged.all(tagDisplaces, len(jobid.ID{}), MaxPredecessors) {
		m.Displaces = append(m.Displaces, jobid.ID(value))
	}
	return m
}

// Claimed has what the sender knows about the key of a Claim. An id of zeros stands for no job.
type Claimed struct {
	ID      jobid.ID
	Round   uint8
	TakenBy jobid.ID // the job that has the key
	More    bool     // other jobs have it too, after a partition
	Kept    bool     // FOR keeps the key taken, even if TakenBy is done
	Ended   jobid.ID // a job that had the key
	Freed   bool     // Ended was deleted, which frees the key whatever FOR says
	Busy    bool     // another job is about to get the key: ask again
	Quiet   bool     // the sender knows of no job with this key that ended recently

	Holding // of the CountedJob

	Predecessors []Predecessor // up to MaxPredecessors
}

// Holding is what a node has of a job.
type Holding struct {
	InDoubt bool   // the node knows neither that the job has ended, nor that it has got all its copies
	HasCopy bool   // its AOF has a copy that cannot be recalled
	Repl    uint16 // the job's REPLICATE; 0 if the node does not have the job

	Dead bool        // the job is dead
	Age  unit.Millis // milliseconds since it was added, at least 1; 0 if the node does not have the job
}

// CountedJob returns the job whose copies an answer counts, from the TakenBy of a Claim and that of its Claimed.
func CountedJob(asked, named jobid.ID) jobid.ID { return cmp.Or(asked, named) }

const (
	claimedTaken = 1 << 0
	claimedFreed = 1 << 1
	claimedBusy  = 1 << 2
	claimedMore  = 1 << 3
	claimedEnded = 1 << 4
	claimedQuiet = 1 << 5
	claimedKept  = 1 << 6
)

func (m *Claimed) pack() packet {
	var none jobid.ID
	flags := bit(m.TakenBy != none, claimedTaken) | bit(m.Kept, claimedKept) | bit(m.Ended != none, claimedEnded) |
		bit(m.Freed, claimedFreed) | bit(m.Busy, claimedBusy) | bit(m.Quiet, claimedQuiet) | bit(m.More, claimedMore)
	p := packet{kind: KindClaimed, id: m.ID, serial: m.Round, otherID: m.TakenBy, thirdID: m.Ended, flags: flags}
	p.tagged = p.tagged.withFlag(tagInDoubt, m.InDoubt).withFlag(tagHasCopy, m.HasCopy).withNumber(tagRepl, uint64(m.Repl))
	p.tagged = p.tagged.withFlag(tagJobDead, m.Dead).withNumber(tagJobAge, uint64(m.Age))
	for _, job := range m.Predecessors {
		p.tagged = p.tagged.withBytes(tagPredecessor, le.AppendUint64(job.ID[:], uint64(job.Created)))
	}
	return p
}

func (p *packet) claimed() *Claimed {
	m := &Claimed{
		ID: p.id, Round: p.serial, TakenBy: p.otherID, Kept: p.has(claimedKept), Ended: p.thirdID, Freed: p.has(claimedFreed),
		Busy: p.has(claimedBusy), Quiet: p.has(claimedQuiet), More: p.has(claimedMore),
		Holding: Holding{
			InDoubt: p.tagged.flag(tagInDoubt), HasCopy: p.tagged.flag(tagHasCopy), Repl: uint16(p.tagged.number(tagRepl, math.MaxUint16)),
			Dead: p.tagged.flag(tagJobDead), Age: unit.Millis(p.tagged.number(tagJobAge, math.MaxInt64)),
		},
	}
	for _, value := range p.tagged.all(tagPredecessor, len(jobid.ID{})+8, MaxPredecessors) {
		created := unit.Nanos(min(le.Uint64(value[len(jobid.ID{}):]), math.MaxInt64-1))
		m.Predecessors = append(m.Predecessors, Predecessor{jobid.ID(value), created})
	}
	return m
}
