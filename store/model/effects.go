package model

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/wire"
)

// A change does no I/O itself. It leaves records, messages and wake-ups for its caller.

// Effects is what the caller of a change must do. Before it releases the shard, it appends the journal to the AOF and
// takes the messages. After that, it wakes the waiters and tells the adders. The caller owns the Effects and may reuse
// them.
type Effects struct {
	Journal Journal
	Outbox  Outbox
	Wakes   []Waiter // waiters whose wait has ended
	Added   []Added
	Moved   []Moved // jobs that were moved: call TellMoved, without holding the shard
	Claimed []Claimed
	Ended   []Ended // jobs that have died, or whose end somebody waits for

	// The caller sets Replacement for a change that belongs to one. Safe has those whose additions have become safe: call
	// their Settle, without holding the shard.
	Replacement *replacement.Replacement

	// Exchange is set by the caller during an export. It is the number of the transaction that the change belongs to, if that both adds
	// and removes jobs, and otherwise 0. The shard must have an IDWatcher.
	Exchange uint64

	Safe []*replacement.Replacement

	Scheduled []string // schedules that have changed
	Ruled     []string // entries with rules that have changed
	Expired   []Expired
	Movers    []Mover // waiters whose turn has come to move a job: call ServeMover, without holding the shard

	// The caller sets Postpone for a change that is only a step of an atomic command. Then no waiting consumer and no other
	// node gets a job. Unserved lists the queues instead: call Serve for each after the last step.
	Postpone bool
	Unserved []string
}

// Journal has the records that a change writes to the AOF: one after the other in Buf, the i-th ending at Ends[i]. The
// caller of the change takes them and calls Reset.
type Journal struct {
	Buf  []byte
	Ends []int
	// Awaited says that the answer to the change must wait until the records are safe. The delivery of an at-least-once
	// job alone does not set it: if its record is lost, the job is delivered again.
	Awaited bool
	// Sole says that the change confirms a job that may have no other copy. Earlier records may have that job.
	Sole bool
}

// journalKeep is how many bytes of memory an empty Journal or Outbox keeps.
const journalKeep = 64 << 10

// Reset empties the journal.
func (j *Journal) Reset() {
	if cap(j.Buf) > journalKeep {
		j.Buf = nil
		j.Ends = nil
	}
	j.Buf = j.Buf[:0]
	j.Ends = j.Ends[:0]
	j.Awaited = false
	j.Sole = false
}

// Expect makes room for about so many more records and bytes. Appending alone would copy a large journal five times.
func (j *Journal) Expect(records, bytes int) {
	j.Buf = withRoom(j.Buf, bytes)
	j.Ends = withRoom(j.Ends, records)
}

func withRoom[T any](list []T, more int) []T {
	if want := len(list) + more; want > cap(list) {
		return append(make([]T, 0, want+want/2), list...)
	}
	return list
}

// Take moves the records of another journal to the end of this one.
func (j *Journal) Take(from *Journal) {
	for _, end := range from.Ends {
		j.Ends = append(j.Ends, len(j.Buf)+end)
	}
	j.Buf = append(j.Buf, from.Buf...)
	j.Awaited = j.Awaited || from.Awaited
	j.Sole = j.Sole || from.Sole
	from.Reset()
}

// End closes the record that was just appended to Buf.
func (j *Journal) End() { j.Ends = append(j.Ends, len(j.Buf)) }

// Outbox has the messages of a change: encoded in Buf, one after the other. The caller of the change takes them under
// the lock of the shard, and calls Reset.
type Outbox struct {
	Buf  []byte
	Mail []Mail
}

// Mail is a message to be sent.
type Mail struct {
	To   nodeset.Set
	Kind wire.Kind
	End  int // where it ends in Buf
	// Safe says that the message must wait until the records of the change are safe in the AOF, because other nodes forget
	// or give up something when they get it.
	Safe bool
}

// MaxOutbox is how many bytes of messages a change may produce before it leaves the rest to the next one. Copies of
// jobs may be large.
const MaxOutbox = 1 << 20

// Reset empties the outbox.
func (o *Outbox) Reset() {
	if cap(o.Buf) > journalKeep {
		o.Buf = nil
		o.Mail = nil
	}
	clear(o.Mail)
	o.Buf = o.Buf[:0]
	o.Mail = o.Mail[:0]
}

// Take moves the messages of another outbox to the end of this one.
func (o *Outbox) Take(from *Outbox) {
	for _, m := range from.Mail {
		m.End += len(o.Buf)
		o.Mail = append(o.Mail, m)
	}
	o.Buf = append(o.Buf, from.Buf...)
	from.Reset()
}

// Adder is a producer that waits until enough nodes hold its job.
type Adder interface {
	// Added ends the wait, with nil, ErrRemoved, ErrRefused or ErrTooFewNodes. The store never calls it: Effects.Added lists what the
	// caller must do, without holding the lock.
	Added(err error)
}

// Added is how the wait of an Adder ended.
type Added struct {
	Adder Adder
	Err   error
}

// Expired says that the TTL of some unfinished jobs of a queue has ended.
type Expired struct {
	Queue  string
	Jobs   int
	Result ExpiryResult
}

// ExpiryResult says what has become of such jobs.
type ExpiryResult uint8

// The results.
const (
	Lost        ExpiryResult = iota // they are deleted
	KeptAsDead                      // they are dead now
	DeadDeleted                     // they were dead, and are deleted
)

// Claimed says that the key of a job is free: call Claims.AddJob. Size is that of its record in the AOF.
type Claimed struct {
	ID      jobid.ID
	Size    int
	Reserve bool // see Spec
}

// Ended says how a job ended.
type Ended struct {
	ID      jobid.ID
	Queue   string
	Outcome wire.Outcome
	Reason  string // of a dead job
	Result  []byte // of a job that is done; nil: there is none
	Watched bool   // a client of this node waits for that
	Here    bool   // it died here: other nodes do not report that
}

// Moved says that some nodes must hear that a job was moved, and has a new id.
type Moved struct {
	Old, New jobid.ID
	To       nodeset.Set

	// Missed says that the one node in To has answered that it knows neither id.
	Missed bool
}
