package shards

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// Journal is the AOF that changes are appended to. Package persistence makes it.
type Journal struct {
	Log          *aof.Log
	FirstSegment uint32      // records in earlier segments belong to another AOF
	Manual       bool        // no goroutine writes the buffer of Log
	Renewing     atomic.Bool // it replaces an AOF whose files were changed, and is not complete yet
	Renewal      Renewal

	sole    solePos
	waiters sync.Map // an *aofWaiter for each nodeset.Node
}

// Renewal writes an AOF again if another program has changed its files.
type Renewal interface {
	// AwaitsRenewal reports whether an error of the AOF only means that a new one will follow.
	AwaitsRenewal(err error) bool
	// AwaitRenewal gets the result of a commit, and waits until the new AOF is complete. It returns an error if none will be.
	AwaitRenewal(err error) error
}

// Journal returns the present AOF, or nil.
func (ss *Shards) Journal() *Journal { return ss.journal.Load() }

// DiskIsFull reports whether the AOF has no space for new jobs.
func (ss *Shards) DiskIsFull() bool {
	j := ss.journal.Load()
	return j != nil && j.Log.MayBeFull() && j.Log.Full() != nil
}

// SetJournal sets the AOF for the changes that begin from now on. It may be nil.
func (ss *Shards) SetJournal(j *Journal) { ss.journal.Store(j) }

// commit waits until everything before end is safe. The records before sole may have no other copy.
func (j *Journal) commit(end, sole aof.Pos) error {
	err := j.Log.Commit(end)
	if err == nil && sole > 0 {
		err = j.Log.Secure(sole)
	}
	if err == nil && !j.Renewing.Load() {
		return nil
	}
	return j.Renewal.AwaitRenewal(err)
}

// AOFPos is a position in the AOF. An answer must wait until everything before it is safe: written to the kernel, and
// with the policy "always" also on disk. The zero AOFPos does not wait for anything. It is not safe for concurrent use.
type AOFPos struct {
	journal *Journal
	end     aof.Pos
	sole    bool // see Secure
}

// Journal returns the AOF of the position; nil for the zero position.
func (pos *AOFPos) Journal() *Journal { return pos.journal }

// End returns the position within its AOF.
func (pos *AOFPos) End() aof.Pos { return pos.end }

// Add makes pos wait for other, too. If they belong to different AOFs, the AOF of pos was switched off, so nothing in
// it needs to be waited for.
func (pos *AOFPos) Add(other AOFPos) {
	if other.journal == nil {
		return
	}
	if pos.journal != other.journal || pos.end < other.end {
		pos.journal = other.journal
		pos.end = other.end
	}
	pos.sole = pos.sole || other.sole
}

// Secure says that the answer confirms a job with a single copy. With the policy "auto", pos then waits for the disk, however far
// Add moves it.
func (pos *AOFPos) Secure() { pos.sole = pos.journal != nil }

// Wait waits until everything before the position is safe, and sets pos to zero. If there is an error, the AOF has
// failed, and the node with it: the caller must not answer.
func (pos *AOFPos) Wait() error {
	if pos.journal == nil {
		return nil
	}
	j := pos.journal
	end := pos.end
	var sole aof.Pos
	if pos.sole {
		sole = end
	}
	*pos = AOFPos{}
	return j.commit(end, sole)
}

// Reservation is space in the AOF for the records of a change. The class says which part of the space may be used when
// the disk is full.
type Reservation struct {
	Bytes int
	Class aof.Class
}

// ChangeSize is the space that a change needs for each job: one record for the change, two for a token and its tie, and one for
// handing the job over to another node, which the change may cause.
const ChangeSize = 2*(model.StateSize+aof.RecordOverhead) + record.TokenSize + record.TieSize + 2*aof.RecordOverhead

// FramedSize returns how many bytes records take in the AOF.
func FramedSize(j *model.Journal) int { return len(j.Buf) + len(j.Ends)*aof.RecordOverhead }

// ForBody returns the reservation for a change that gives a job another body. That continues accepted work, but cannot use the space that a
// full AOF keeps for acknowledgements.
func ForBody(bytes int) Reservation {
	return Reservation{Bytes: model.RevisedSize(bytes) + 3*aof.RecordOverhead + ChangeSize, Class: aof.FollowUp}
}

// ForFailure returns the reservation for the note of a job's last failure.
func ForFailure(f *wire.Failure) Reservation {
	return Reservation{Bytes: model.FailureSize(f) + aof.RecordOverhead, Class: aof.Ordinary}
}

// ForJobs returns the reservation for a change of n jobs that adds none.
func ForJobs(n int) Reservation { return Reservation{Bytes: n * ChangeSize, Class: aof.Urgent} }

// Ordinary returns a reservation of the same size that cannot use the space that a full AOF keeps for acknowledgements.
func (r Reservation) Ordinary() Reservation {
	r.Class = aof.Ordinary
	return r
}

// reserveTimeout limits how long a change waits for space in the AOF.
const reserveTimeout = 5 * time.Second

// reserve reserves space in the AOF. It does nothing if j is nil.
func (j *Journal) reserve(need Reservation) error {
	if j == nil || need.Bytes == 0 {
		return nil
	}
	err := j.Log.Reserve(need.Bytes, need.Class, reserveTimeout)
	if j.Manual && errors.Is(err, aof.ErrBusy) {
		j.Log.Tick() // no goroutine writes the buffer of a Manual node
		err = j.Log.Reserve(need.Bytes, need.Class, reserveTimeout)
	}
	if err != nil && j.Renewal.AwaitsRenewal(err) {
		return nil // the AOF drops the records, and the next one gets their result
	}
	return err
}

// unreserve gives a reservation back that was not used.
func (j *Journal) unreserve(need Reservation) {
	if j != nil && need.Bytes > 0 {
		j.Log.Unreserve(need.Bytes)
	}
}

// append appends the records of a change, gives its reservation back, and returns the position after the records. The
// shard's lock is held, so the AOF has the changes of a shard in their order.
func (j *Journal) append(records *model.Journal, need Reservation) AOFPos {
	if len(records.Ends) == 0 {
		j.unreserve(need)
		if records.Sole {
			records.Sole = false
			j.sole.raise(j.Log.End())
		}
		return AOFPos{}
	}
	end := j.Log.Append(records.Buf, records.Ends, need.Bytes)
	if records.Sole {
		j.sole.raise(end)
	}
	records.Reset()
	return AOFPos{journal: j, end: end}
}

// solePos is the position after the latest of some changes that are model.Journal.Sole.
type solePos struct{ end atomic.Uint64 }

func (p *solePos) load() aof.Pos { return aof.Pos(p.end.Load()) }

func (p *solePos) raise(end aof.Pos) {
	for {
		known := p.end.Load()
		if known >= uint64(end) || p.end.CompareAndSwap(known, uint64(end)) {
			return
		}
	}
}

// AwaitsSole reports whether a job that the store has confirmed with a single copy may not be on the disk yet.
func (ss *Shards) AwaitsSole() bool {
	j := ss.journal.Load()
	return j != nil && !j.Log.IsSynced(j.sole.load())
}

// Logged returns the position after everything that is in the AOF now.
func (ss *Shards) Logged() AOFPos {
	if j := ss.journal.Load(); j != nil {
		return AOFPos{journal: j, end: j.Log.End()}
	}
	return AOFPos{}
}

// aofWaiter delays the messages for one peer until the records that they depend on are safe. It waits for everything that
// is in the AOF when Wait is called. So one call is enough for many messages, also if shards have posted them in another
// order than the AOF has.
//
// It waits for the disk only if that peer relies on a single copy here. Other peers must hear of acknowledgements meanwhile, or
// they would take finished jobs over.
type aofWaiter struct {
	journal *Journal
	sole    solePos
}

// Wait implements replication.LogWait.
func (w *aofWaiter) Wait() error {
	return w.journal.commit(w.journal.Log.End(), w.sole.load())
}

// waiterFor returns the aofWaiter of a peer.
func (j *Journal) waiterFor(peer nodeset.Node) *aofWaiter {
	w, known := j.waiters.Load(peer)
	if !known {
		w, _ = j.waiters.LoadOrStore(peer, &aofWaiter{journal: j})
	}
	return w.(*aofWaiter)
}

// WhenSafe returns what delays a message for a peer until the records so far are safe. It returns nil if j is nil.
func (j *Journal) WhenSafe(peer nodeset.Node) replication.LogWait {
	if j == nil {
		return nil
	}
	return j.waiterFor(peer)
}

// ScheduleSize returns what the records of a schedule take in the AOF besides ChangeSize, in bytes.
func ScheduleSize(nameSize, textSize int) int {
	return 2*nameSize + textSize + record.SkipsFixed + aof.RecordOverhead
}
