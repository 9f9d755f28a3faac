package wire

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Job has the fields of a job that its producer has set. Nodes never compare their clocks, so deadlines are relative.
type Job struct {
	Queue     string
	Body      []byte
	Created   unit.Nanos  // nanoseconds since the epoch; orders the jobs of a queue
	Pushed    unit.Millis // when a job that never expires was added, in milliseconds since the epoch; 0 for other jobs
	TTLLeft   unit.Millis // milliseconds
	DelayLeft unit.Millis // milliseconds; 0: the delay is over
	Delay     uint32      // seconds
	Retry     uint32      // seconds; 0: at most once
	Repl      uint16
	Tail      uint8 // the end of its list that is delivered last, 1 for left and 2 for right; 0: not known
	Expiring  bool  // its list has an expiry time; see List

	Kind        jobkind.Kind // only Copy and Moved carry it
	HeadStart   unit.Nanos   // they and Finished carry it; nanoseconds from Created to when a job that expires was added
	Imported    bool         // an import has added the job, at the end of HeadStart; then an endless job has one too
	DefaultRepl bool         // its producer has named no number of copies, so Repl grows with the default
}

// The flags of a packet with a job.
const (
	jobTail        = 1<<2 - 1
	jobExpiring    = 1 << 2
	jobDefaultRepl = 1 << 6
)

func (j *Job) packAs(kind Kind, id jobid.ID, holders nodeset.Set) packet {
	flags := j.Tail&jobTail | bit(j.Expiring, jobExpiring) | bit(j.DefaultRepl, jobDefaultRepl)
	return packet{kind: kind, id: id, job: j, holders: holders, parts: bit(j.Pushed != 0, partTime), time: j.Pushed, flags: flags}
}

// Counts has the counters of a job that GETJOB WITHCOUNTERS shows.
type Counts struct{ Nacks, Redeliveries uint16 }

// Copy is all that a node needs to hold a job.
type Copy struct {
	ID         jobid.ID
	Job        Job
	Counts     Counts
	Attributes *Attributes // nil: the job has none
	Key        string      // of a unique job
	KeyLeft    unit.Millis // milliseconds for which the key stays taken at least; 0: as long as the job lives
	Holders    nodeset.Set
	Number     uint32 // of the latest announcement that the sender knows; see Location
	Leased     bool   // a consumer may have the job
	ForLeader  bool   // the receiver leads, and needs the job for a list
	Reserve    bool   // only in ReplJob: the job continues accepted work, so a full node takes it too

	// Provisional says that the sender may recall the job; see Dropped. Only ReplJob has it.
	Provisional bool

	// WithoutBody says that the receiver probably holds the job. If not, it answers NeedBody.
	WithoutBody bool

	// Failure has the crashes of the job until LastFailure arrives; nil: there were none. It must have no texts, and needs Attributes.
	Failure *Failure
}

const (
	copyLeased      = 1 << 3
	copyForLeader   = 1 << 5
	copyWithoutBody = 1 << 7
)

func (c *Copy) packAs(kind Kind) packet {
	p := c.Job.packAs(kind, c.ID, c.Holders)
	p.counts = c.Counts
	p.attributes = c.Attributes
	p.text = c.Key
	p.textLeft = c.KeyLeft
	p.number = c.Number
	p.failure = c.Failure
	p.flags |= bit(c.Leased, copyLeased) | bit(c.ForLeader, copyForLeader) | bit(c.WithoutBody, copyWithoutBody)
	if c.Attributes != nil && len(c.Attributes.Group) > 0 {
		p.parts |= partName
		p.name = c.Attributes.Group
	}
	p.nameJobKind()
	p.packHeadStart()
	return p
}

func (p *packet) copy() Copy {
	return Copy{
		ID: p.id, Job: *p.jobWithKind(), Counts: p.counts, Attributes: p.attributes, Key: p.text, KeyLeft: p.textLeft, Holders: p.holders,
		Number: p.number, Leased: p.has(copyLeased), ForLeader: p.has(copyForLeader), WithoutBody: p.has(copyWithoutBody),
		Failure: p.failure, Reserve: p.has(replJobReserve) && p.kind == KindReplJob,
		Provisional: p.tagged.flag(tagProvisional) && p.kind == KindReplJob,
	}
}

// ReplJob asks the receiver to hold a copy. The answer is GotJob, or Dropped if it has no space.
type ReplJob struct{ Copy }

const replJobReserve = 1 << 4

func (m *ReplJob) pack() (p packet) {
	p = m.packAs(KindReplJob)
	p.flags |= bit(m.Reserve, replJobReserve)
	p.tagged = p.tagged.withFlag(tagProvisional, m.Provisional)
	return p
}

// YourJob hands a queued job over to the receiver. It answers Refused if it does not queue the job. It answers GotJob
// only for an at-most-once job, or an unasked one.
type YourJob struct {
	Copy
	Handover uint8 // how often the sender has handed this job over; the answer repeats it
	Unasked  bool  // no consumer has asked for it: the sender is stopping, or a client of the receiver has kicked the job

	// QueuedAt is a time since which the job is queued, in the cluster's time; 0: not known. It takes the place of Job.DelayLeft.
	QueuedAt unit.Millis
}

const yourJobUnasked = 1 << 4

func (m *YourJob) pack() packet {
	p := m.packAs(KindYourJob)
	job := m.Job
	p.job = &job
	job.DelayLeft = m.QueuedAt
	p.serial = m.Handover
	p.flags = p.flags | bit(m.Unasked, yourJobUnasked)
	return p
}

func (p *packet) yourJob() *YourJob {
	m := &YourJob{Copy: p.copy(), Handover: p.serial, Unasked: p.has(yourJobUnasked)}
	m.QueuedAt = m.Job.DelayLeft
	m.Job.DelayLeft = 0
	return m
}

// GotJob confirms that the sender has the job in its AOF.
type GotJob struct {
	ID       jobid.ID
	Handover uint8 // of the YourJob that this answers; 0 for ReplJob
}

func (m *GotJob) pack() packet { return packet{kind: KindGotJob, id: m.ID, serial: m.Handover} }

// Refused says that the sender has not queued the job of a YourJob.
type Refused struct {
	ID        jobid.ID
	Handover  uint8
	HoldsCopy bool
	QueuedAt  unit.Millis // that of the YourJob
	Number    uint32      // likewise
}

const refusedHoldsCopy = 1 << 0

func (m *Refused) pack() packet {
	return packet{
		kind: KindRefused, id: m.ID, serial: m.Handover, flags: bit(m.HoldsCopy, refusedHoldsCopy),
		parts: bit(m.QueuedAt != 0, partTime), time: m.QueuedAt, tagged: tagged(nil).withNumber(tagRefusedNumber, uint64(m.Number)),
	}
}

// NeedBody answers a ReplJob or YourJob without a body: the sender does not hold the job.
type NeedBody struct {
	ID        jobid.ID
	Handover  uint8
	OfYourJob bool
}

const (
	refusedNeedBody  = 1 << 1
	refusedOfYourJob = 1 << 2
)

func (m *NeedBody) pack() packet {
	return packet{kind: KindRefused, id: m.ID, serial: m.Handover, flags: refusedNeedBody | bit(m.OfYourJob, refusedOfYourJob)}
}

// Holders names nodes that may hold the job.
type Holders struct {
	ID      jobid.ID
	Holders nodeset.Set
}

func (m *Holders) pack() packet { return packet{kind: KindHolders, id: m.ID, holders: m.Holders} }

// CheckCopy says that the sender holds the job, and asks whether the receiver does. Only "no" is answered, by Dropped.
type CheckCopy struct {
	ID jobid.ID

	// Only an imported job has these times, in milliseconds of the cluster's time. They are in the name.
	ImportedAt unit.Millis
	Expires    unit.Millis // 0: never
}

// DoubtCopies is a CheckCopy that also asks the receiver to check the copies of some nodes.
type DoubtCopies struct {
	ID    jobid.ID
	Nodes nodeset.Set
}

const (
	holdersDoubt = 1 << 0
	holdersCheck = 1 << 6
)

func (m *CheckCopy) pack() packet {
	p := packet{kind: KindHolders, id: m.ID, holders: nodeset.Of(nodeset.Self), flags: holdersCheck}
	if m.ImportedAt != 0 {
		p.parts = partName
		p.name = le.AppendUint64(le.AppendUint64(nil, uint64(m.ImportedAt)), uint64(m.Expires))
	}
	return p
}

func (p *packet) checkCopy() *CheckCopy {
	m := &CheckCopy{ID: p.id}
	if len(p.name) >= 16 {
		r := reader{rest: p.name}
		at := r.time()
		expires := r.time()
		if r.err == nil && at > 0 && at < importedBit/1_000_000 {
			m.ImportedAt = at
			m.Expires = expires
		}
	}
	return m
}

func (m *DoubtCopies) pack() packet {
	return packet{kind: KindHolders, id: m.ID, holders: m.Nodes, flags: holdersCheck | holdersDoubt}
}

// Dropped says that the sender holds no copy of the job.
type Dropped struct {
	ID            jobid.ID
	Holders       nodeset.Set // the nodes that the sender has left the job to, if it had a copy
	Asked         bool        // this answers a question, so a copy may still be on its way to the sender
	AOFIncomplete bool        // the sender has lost jobs in a restart, and may have delivered this one before
	Recall        bool        // its origin has given up adding the job, so a provisional copy goes too
	Cutoff        Cutoff      // of the recall
}

const (
	droppedAsked         = 1 << 6
	droppedLogIncomplete = 1 << 7
)

func (m *Dropped) pack() packet {
	flags := bit(m.Asked, droppedAsked) | bit(m.AOFIncomplete, droppedLogIncomplete)
	p := packet{kind: KindDropped, id: m.ID, holders: m.Holders, flags: flags}
	p.tagged = p.tagged.withFlag(tagRecall, m.Recall).withNumber(tagCutoff, uint64(m.Cutoff))
	return p
}

func (p *packet) dropped() *Dropped {
	return &Dropped{
		ID: p.id, Holders: p.holders, Asked: p.has(droppedAsked), AOFIncomplete: p.has(droppedLogIncomplete),
		Recall: p.tagged.flag(tagRecall), Cutoff: Cutoff(p.tagged.number(tagCutoff, MaxTime)),
	}
}

// Surplus says that enough other nodes hold the job, so the receiver may drop its copy.
type Surplus struct {
	ID      jobid.ID
	Holders nodeset.Set
}

func (m *Surplus) pack() packet { return packet{kind: KindSurplus, id: m.ID, holders: m.Holders} }

// Moved says that LMOVE has given a job another queue and id. It acknowledges the old id, like SetAck.
type Moved struct {
	ID, OldID jobid.ID
	Job       Job // without the body, which the holders have
	Holders   nodeset.Set
	Cutoff    Cutoff // for the old id
}

func (m *Moved) pack() packet {
	p := m.Job.packAs(KindMoved, m.ID, m.Holders)
	p.otherID = m.OldID
	p.setCutoff(m.Cutoff)
	p.nameJobKind()
	p.packHeadStart()
	return p
}
