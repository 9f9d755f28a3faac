package node

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
)

// journal is the log that changes are appended to.
type journal struct {
	log          *aof.Log
	firstSegment uint32 // records in earlier segments belong to another log
	snapshot     bool   // the log is only for a snapshot: LeaveLog follows when it is complete
	compactor    compactor
	earlier      aof.Sizes // counters of the logs that the node had before

	// For renewing the log: see log_guard.go.
	options   LogOptions
	guard     *logGuard               // nil if the log is not renewed
	renewing  atomic.Bool             // it replaces another log, and is not complete yet
	successor atomic.Pointer[journal] // the log that replaces it; set before ended is closed
	ended     chan struct{}           // closed when it was detached, or its renewal has begun or failed
	endOnce   sync.Once
}

// sizes returns the statistics of the log. Its counters include all logs since the node started.
func (j *journal) sizes() aof.Sizes {
	s, e := j.log.Sizes(), &j.earlier
	s.Batches += e.Batches
	s.Syncs += e.Syncs
	s.Slow += e.Slow
	s.SyncTotal += e.SyncTotal
	return s
}

// LogPos is a position in the log. An answer must wait until everything before it is safe: written to the kernel, and
// with the policy "always" also on disk. The zero LogPos does not wait for anything. It is not safe for concurrent use.
type LogPos struct {
	journal *journal
	end     aof.Pos
}

// Add makes pos wait for other, too. If they belong to different logs, the log of pos was switched off, so nothing in
// it needs to be waited for.
func (pos *LogPos) Add(other LogPos) {
	if other.journal == nil {
		return
	}
	if pos.journal != other.journal || pos.end < other.end {
		*pos = other
	}
}

// Wait waits until everything before the position is safe, and sets pos to zero. If there is an error, the log has
// failed, and the node with it: the caller must not answer.
func (pos *LogPos) Wait() error {
	if pos.journal == nil {
		return nil
	}
	j, end := pos.journal, pos.end
	*pos = LogPos{}
	return j.commit(end)
}

// reservation is space in the log for the records of a change. The class says which part of the space may be used when
// the disk is full.
type reservation struct {
	bytes int
	class aof.Class
}

// changeSize is the space that a change needs for each job: one record for the change, one for a token, and one for
// handing the job over to another node, which the change may cause.
const changeSize = 2*(store.StateSize+aof.RecordOverhead) + store.TokenSize + aof.RecordOverhead

// framedSize returns how many bytes records take in the log.
func framedSize(j *store.Journal) int { return len(j.Buf) + len(j.Ends)*aof.RecordOverhead }

// forJobs returns the reservation for a change of n jobs that adds none.
func forJobs(n int) reservation { return reservation{n * changeSize, aof.Urgent} }

// reserveTimeout limits how long a change waits for space in the log.
const reserveTimeout = 5 * time.Second

// reserve reserves space in the log. It does nothing if j is nil.
func (j *journal) reserve(need reservation) error {
	if j == nil || need.bytes == 0 {
		return nil
	}
	err := j.log.Reserve(need.bytes, need.class, reserveTimeout)
	if j.compactor.node.manual && errors.Is(err, aof.ErrBusy) {
		j.log.Tick() // no goroutine writes the buffer of a Manual node
		err = j.log.Reserve(need.bytes, need.class, reserveTimeout)
	}
	if err != nil && j.awaitsRenewal(err) {
		return nil // the log drops the records, and the next one gets their result
	}
	return err
}

// unreserve gives a reservation back that was not used.
func (j *journal) unreserve(need reservation) {
	if j != nil && need.bytes > 0 {
		j.log.Unreserve(need.bytes)
	}
}

// append appends the records of a change, gives its reservation back, and returns the position after the records. The
// shard's lock is held, so the log has the changes of a shard in their order.
func (j *journal) append(records *store.Journal, need reservation) LogPos {
	if len(records.Ends) == 0 {
		j.unreserve(need)
		return LogPos{}
	}
	end := j.log.Append(records.Buf, records.Ends, need.bytes)
	records.Reset()
	return LogPos{j, end}
}
