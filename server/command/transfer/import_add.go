package transfer

import (
	"errors"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// importCopiesWait is how long the jobs of an IMPORT wait for their keys and copies. After that, they are Busy.
const importCopiesWait = 3 * time.Second

const errImportCopies fault.Limit = "NOREPL no other node can hold a copy now: they have no memory or disk space left, or have paused the queue"

// jobBatch has the jobs that this node adds for one IMPORT. They wait for their copies together.
type jobBatch struct {
	s       *session.Session
	jobs    []jobImport
	added   chan *jobImport // has room for all, so Added never blocks
	waiting int

	gaps   gaps
	busy   map[string]bool              // the queues with a Busy job
	latest map[dump.Sequence]*jobImport // of each ORDERED group
}

// jobImport is a job of a jobBatch.
type jobImport struct {
	item     *importItem
	restored model.Restored
	added    chan<- *jobImport
	sync     uint16 // the copies that confirm it; 0 if it was not tried
	waits    bool
	stays    bool  // it is not withdrawn if it gets too few copies
	err      error // of Added
}

// Added implements model.Adder.
func (j *jobImport) Added(err error) {
	j.err = err
	j.added <- j
}

// startJobs adds jobs at this node, in their order. Call finish for their outcomes.
func (c *importCall) startJobs(items []*importItem) *jobBatch {
	n := c.s.Node
	b := &jobBatch{
		s: c.s, jobs: make([]jobImport, len(items)), added: make(chan *jobImport, len(items)),
		gaps: c.newGaps(), busy: map[string]bool{}, latest: map[dump.Sequence]*jobImport{},
	}
	deadline := n.Waits.DeadlineIn(importCopiesWait)
	systemAhead := n.Time.SystemAhead()
	var spec model.Spec
	for i, it := range items {
		j := &b.jobs[i]
		j.item = it
		j.added = b.added
		it.outcome = dump.Busy
		b.awaitPredecessor(j, deadline)
		if b.busy[string(it.name)] || b.gaps.holdBack(it) { // it must not overtake
			continue
		}
		j.describe(&spec, systemAhead)
		if c.dryRun {
			j.settle(n.Queues.PreviewRestore(&spec))
			b.gaps.note(it)
			continue
		}
		found, waits, err := n.Queues.Restore(&spec, &c.s.Logged)
		j.sync = spec.Sync
		if waits {
			j.waits = true
			j.stays = spec.Side != 0
			b.waiting++
			continue
		}
		j.settle(found, err)
		b.noteOutcome(it)
	}
	return b
}

// awaitPredecessor waits for the previous job of an ORDERED group. Until that has its key and its copies, it may still be refused or
// withdrawn, and then this one would be delivered first.
func (b *jobBatch) awaitPredecessor(j *jobImport, deadline clock.Deadline) {
	isOrdered := b.s.Node.Leader.IsOrdered
	if !isOrdered(j.item.name) {
		return
	}
	sequence, ok := j.item.Sequence(isOrdered)
	if !ok {
		return
	}
	previous := b.latest[sequence]
	b.latest[sequence] = j
	if previous == nil || !previous.mayLoseItsPlace() {
		return
	}
	if previous.waits {
		b.await(deadline)
	}
	b.noteOutcome(previous.item)
}

// mayLoseItsPlace reports whether a job depends on the answers of other nodes to enter its queue.
func (j *jobImport) mayLoseItsPlace() bool { return !j.stays || len(j.item.Unique) > 0 }

// noteOutcome keeps later jobs behind one that was not added.
func (b *jobBatch) noteOutcome(it *importItem) {
	b.gaps.note(it)
	if it.outcome == dump.Busy {
		b.busy[string(it.name)] = true
	}
}

// describe overwrites a spec with the job. systemAhead is by how many milliseconds the clock of its due time is ahead of this node's.
func (j *jobImport) describe(spec *model.Spec, systemAhead unit.Millis) {
	r := &j.item.Record
	j.restored = model.Restored{
		Kind: r.Kind, Created: r.Created, TTLLeft: r.TTLLeft, Counts: wire.Counts{Nacks: r.Nacks, Redeliveries: r.Redeliveries}, Failure: r.Failure(),
		Exempt: j.item.exempt, Mirrored: r.MirroredPlace(), DeadLeft: r.KeepLeft,
	}
	*spec = model.Spec{
		ID: r.ID, Queue: j.item.name, Body: r.Body, Delay: r.Delay, Retry: r.Retry, Repl: r.Replicate, Attributes: r.Attributes(),
		Unique: r.Unique, For: uint32(min((r.UniqueLeft+999)/1000, arg.MaxSeconds)), Tracked: r.Tracked || r.Kind == jobkind.Tube,
		Restored: &j.restored, Adder: j,
	}
	j.restored.Tail = sideNamed(r.Tail)
	switch {
	case r.Retry == 0:
		spec.Repl = 1
	case r.DefaultReplicate:
		spec.Repl = 0
	}
	if r.State == dump.Delayed {
		j.restored.Due = r.Due - systemAhead
	}
}

// settle gives the job its outcome.
func (j *jobImport) settle(found model.Presence, err error) {
	_, taken := err.(*model.Taken)
	switch it := j.item; {
	case found != model.Absent:
		it.outcome = presenceOutcomes[found]
	case err == nil, err == model.ErrRefused && j.stays:
		it.outcome = dump.Added
	case taken:
		it.outcome = dump.KeyTaken
	case err == model.ErrRemoved, err == model.ErrTooFewNodes, errors.Is(err, aof.ErrBusy):
		it.outcome = dump.Busy
	case err == model.ErrRefused:
		it.refuse(errImportCopies)
	default:
		it.refuse(err)
	}
}

// await returns when no job waits any more, or at the deadline.
func (b *jobBatch) await(deadline clock.Deadline) {
	for ; b.waiting > 0; b.waiting-- {
		j, ok := clock.ReceiveBy(deadline, b.added)
		if !ok {
			return
		}
		j.waits = false
		j.settle(model.Absent, j.err)
	}
}

// finish waits for the copies, and withdraws the jobs that do not get them in time.
func (b *jobBatch) finish() {
	n := b.s.Node
	b.await(n.Waits.DeadlineIn(importCopiesWait))
	for i := range b.jobs {
		if j := &b.jobs[i]; j.waits {
			_, _, _, _ = n.Queues.GiveUp(&j.item.ID, &b.s.Logged) // if the job stays, the next attempt finds it
		}
	}
	b.await(n.Waits.DeadlineIn(0))    // GiveUp adds a job that has enough copies by now
	b.s.Logged.Add(n.Shards.Logged()) // another goroutine has added the jobs with keys
	for i := range b.jobs {
		if j := &b.jobs[i]; j.sync > 0 {
			b.s.SecureIfSingle(j.sync)
		}
	}
}
