package wire

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// Revised brings a holder the body and the TTL that NACK or WORKING has given a job.
type Revised struct {
	ID       jobid.ID
	Revision uint64
	Job      Job
	Told     nodeset.Set // the holders that get this message
}

// HasRevision says which revision of a job the sender has: 0 if NACK has not revised it, or the sender does not hold it.
type HasRevision struct {
	ID       jobid.ID
	Revision uint64
	Asks     bool // the answer is HasRevision; if the receiver has a later one, Revised follows in its turn
	NoRoom   bool // with Asks: the sender lacks this revision, and has no room for the body
}

const (
	revisionAsks   = 1 << 0
	revisionNoRoom = 1 << 1
)

// revisionAt is where the other id of a packet has the revision, in REVISION and after attributes.
const revisionAt = len(jobid.ID{}) - 8

func (p *packet) setRevision(revision uint64) { le.PutUint64(p.otherID[revisionAt:], revision) }

func (p *packet) revision() uint64 { return le.Uint64(p.otherID[revisionAt:]) }

func (m *Revised) pack() packet {
	p := m.Job.packAs(KindRevision, m.ID, m.Told)
	p.parts |= partHolders | partJob
	p.setRevision(m.Revision)
	return p
}

func (m *HasRevision) pack() packet {
	p := packet{kind: KindRevision, id: m.ID, flags: bit(m.Asks, revisionAsks) | bit(m.NoRoom, revisionNoRoom)}
	p.setRevision(m.Revision)
	return p
}

func (p *packet) revised() Message {
	if p.job == nil {
		return &HasRevision{ID: p.id, Revision: p.revision(), Asks: p.has(revisionAsks), NoRoom: p.has(revisionNoRoom)}
	}
	return &Revised{ID: p.id, Revision: p.revision(), Job: *p.job, Told: p.holders}
}
