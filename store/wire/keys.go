package wire

import (
	"cmp"

	"github.com/disqo/disqo/store/jobid"
)

// Claim asks whether a key is free, because the sender wants to add a job with it. The answer is Claimed.
type Claim struct {
	ID    jobid.ID // of the new job
	Round uint8    // the answer repeats it; never 0
	Queue []byte
	Key   string
	Owner jobid.ID // the job that had the key in the round before, if any

	// Reconfirm makes the message a request without an answer: get Owner so many copies. It goes only to a node that has said HasCopy.
	Reconfirm uint16
}

func (m *Claim) pack() packet {
	return packet{kind: KindClaim, id: m.ID, serial: m.Round, name: m.Queue, text: m.Key, otherID: m.Owner, amount: uint32(m.Reconfirm)}
}

// Claimed has what the sender knows about the key of a Claim. An id of zeros stands for no job.
type Claimed struct {
	ID    jobid.ID
	Round uint8
	Owner jobid.ID // the job that has the key
	More  bool     // other jobs have it too, after a partition
	Kept  bool     // FOR keeps the key taken, even if Owner is done
	Ended jobid.ID // a job that had the key
	Freed bool     // Ended was deleted, which frees the key whatever FOR says
	Busy  bool     // another job is about to get the key: ask again
	Quiet bool     // the sender knows of no job with this key that ended recently

	Holding // of the CountedJob
}

// Holding is what a node has of a job. Version 0.5 ignores it, and sends the zero value.
type Holding struct {
	InDoubt bool   // the node knows neither that the job has ended, nor that it has got all its copies
	HasCopy bool   // its AOF has a copy that cannot be recalled
	Repl    uint16 // the job's REPLICATE; 0 if the node does not have the job
}

// CountedJob returns the job whose copies an answer counts, from the Owner of a Claim and that of its Claimed.
func CountedJob(asked, named jobid.ID) jobid.ID { return cmp.Or(asked, named) }

// A Holding is in the number of a packet: Repl, and these bits.
const (
	holdingInDoubt = 1 << 16
	holdingHasCopy = 1 << 17
)

const (
	claimedOwner = 1 << 0
	claimedFreed = 1 << 1
	claimedBusy  = 1 << 2
	claimedMore  = 1 << 3
	claimedEnded = 1 << 4
	claimedQuiet = 1 << 5
	claimedKept  = 1 << 6
)

func (m *Claimed) pack() packet {
	var none jobid.ID
	flags := bit(m.Owner != none, claimedOwner) | bit(m.Kept, claimedKept) | bit(m.Ended != none, claimedEnded) |
		bit(m.Freed, claimedFreed) | bit(m.Busy, claimedBusy) | bit(m.Quiet, claimedQuiet) | bit(m.More, claimedMore)
	p := packet{kind: KindClaimed, id: m.ID, serial: m.Round, otherID: m.Owner, thirdID: m.Ended, flags: flags, number: uint32(m.Repl)}
	if m.InDoubt {
		p.number |= holdingInDoubt
	}
	if m.HasCopy {
		p.number |= holdingHasCopy
	}
	p.parts = bit(p.number != 0, partNumber)
	return p
}

func (p *packet) claimed() *Claimed {
	return &Claimed{
		ID: p.id, Round: p.serial, Owner: p.otherID, Kept: p.has(claimedKept), Ended: p.thirdID, Freed: p.has(claimedFreed),
		Busy: p.has(claimedBusy), Quiet: p.has(claimedQuiet), More: p.has(claimedMore),
		Holding: Holding{InDoubt: p.number&holdingInDoubt != 0, HasCopy: p.number&holdingHasCopy != 0, Repl: uint16(p.number)},
	}
}
