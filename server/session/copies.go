package session

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// pendingAdd is an ADDJOB that waits until enough nodes have a copy of its job, or a push of several jobs. Its reply
// for success is already written, but this reply and all later ones are not sent yet. Commands after it are executed if
// they may overtake it (pipeline.go).
type pendingAdd struct {
	s        *Session // Added runs on any goroutine, and may use only its wake
	slot     output.Slot
	id       jobid.ID
	queue    []byte       // for the error if its copies are refused; empty if the name is long
	push     bool         // its jobs are in their list already, so it cannot be withdrawn
	short    atomic.Bool  // too few nodes are left for the copies of one of its jobs
	left     atomic.Int32 // jobs without enough copies
	until    unit.Millis  // when it times out, in milliseconds; 0: never
	began    unit.Millis  // Ticks() at the start; 0 if the metrics do not need it
	replaces bool         // the same EXEC or a later command may have removed a job, so this one stays even if the client goes
	keeps    bool         // the same EXEC may have removed a job, so this one stays even with too few copies
	sync     uint16       // the copies that it waits for
	outcome  atomic.Int32
	err      error       // of addFailed
	unique   bool        // the job has a key, so it may have been added later than the command was executed
	released atomic.Bool // Added no longer uses it

	receipt *absence.Receipt // the reply waits for it, too; may be nil

	fenced bool // a removal has overtaken it; see fence.go
	fence  fenceLink
	heldBy *fence // what its reply still waits for
}

// The values of pendingAdd.outcome.
const (
	addWaits int32 = iota
	addDone
	addRemoved
	addRefused
	addShort
	addFailed
)

// Added implements model.Adder.
func (a *pendingAdd) Added(err error) {
	if err == model.ErrTooFewNodes {
		a.short.Store(true)
	}
	if a.push {
		err = nil
	}
	switch err {
	case nil, model.ErrTooFewNodes:
		if a.left.Add(-1) > 0 {
			return
		}
		outcome := addDone
		if a.short.Load() {
			outcome = addShort
		}
		a.outcome.CompareAndSwap(addWaits, outcome)
	case model.ErrRefused:
		a.outcome.CompareAndSwap(addWaits, addRefused)
	case model.ErrRemoved:
		a.outcome.CompareAndSwap(addWaits, addRemoved)
	default:
		a.err = err // a job with a key is the only one, so nobody else calls this
		a.outcome.CompareAndSwap(addWaits, addFailed)
	}
	a.fence.take().pass()
	wake := a.s.wake
	a.released.Store(true)
	wake()
}

// Keeps implements model.Keeper.
func (a *pendingAdd) Keeps() bool { return a.keeps }

// idReply is the length of the reply to ADDJOB: "+", an ID, and the end of the line.
const idReply = 1 + 40 + 2

// maxNamedQueue limits pendingAdd.queue, in bytes.
const maxNamedQueue = 256

// adds has what the pendingAdds of a session share.
type adds struct {
	spare      []*pendingAdd // reused for the next commands
	fence      *fence        // the latest one; may be nil
	clientLeft bool          // the client has closed its side of the connection
	now        unit.Millis   // the time during the current Settle; 0 until a pendingAdd needs it
}

// Add adds a job and replies with its ID. If other nodes must have copies, the reply is sent only when they do. timeout
// is the maximum wait in milliseconds; 0 means no limit. With async, the reply is sent at once.
func (s *Session) Add(spec *model.Spec, timeout unit.Millis, async bool) {
	a := s.takePendingAdd(1, forAddJob)
	spec.Adder = a
	a.keeps = s.Exec.IsRunning() && s.Exec.exemptJob(spec)
	id, waits, err := s.Node.Queues.Add(spec, async, &s.Logged)
	if err == nil && s.Node.Absence.IsScarce(spec.Sync) {
		waits = a.announce(spec, timeout, waits)
	}
	if !waits {
		s.sparePendingAdd(a)
	}
	if err != nil {
		if taken := asTaken(err); taken != nil {
			s.Logged.Add(s.Node.Shards.Logged())
			s.SecureIfSingle(spec.Sync)
			WriteIDStatus(&s.Reply, &taken.ID)
			return
		}
		s.Fail(err)
		return
	}
	WriteIDStatus(&s.Reply, &id)
	if !waits {
		s.SecureIfSingle(spec.Sync)
		return
	}
	a.id = id
	a.sync = spec.Sync
	a.unique = len(spec.Unique) > 0
	if len(spec.Queue) <= maxNamedQueue {
		a.queue = append(a.queue, spec.Queue...)
	}
	s.awaitCopies(a, len(s.Reply.B)-idReply, len(spec.Body), timeout)
}

// SecureIfSingle is called when a reply confirms jobs that have waited for so many copies. If they may have only the one here, the
// reply also waits for the disk. Only the store knows whether a wait for more copies has ended with one.
func (s *Session) SecureIfSingle(copies uint16) {
	if copies == 1 || s.Node.Shards.AwaitsSole() {
		s.Logged.Add(s.Node.Shards.Logged())
		s.Logged.Secure()
	}
}

// announce tells the peers that jobs are confirmed with fewer copies than usual. It reports whether the reply must wait.
func (a *pendingAdd) announce(spec *model.Spec, timeout unit.Millis, awaitsCopies bool) (waits bool) {
	wait := unit.Millis(absence.ReceiptWait)
	if timeout > 0 {
		wait = min(wait, min(wait, timeout)+receiptGrace)
	}
	a.receipt = a.s.Node.Absence.Announce(spec.Queue, spec.Sync, wait, a.s.wake)
	if a.receipt != nil && !awaitsCopies {
		a.outcome.Store(addDone)
	}
	return awaitsCopies || a.receipt != nil
}

// receiptGrace is how long a receipt may take beyond the timeout of an ADDJOB, which is meant for copies. It is in milliseconds.
const receiptGrace = 1000

// failForMajority answers a command that no majority has confirmed.
func (a *pendingAdd) failForMajority() {
	a.fail(a.s.Node.Peers.WithMissingNodes("NOREPL This node cannot confirm the command, which may or may not take effect: " + peers.NoMajority))
}

// awaitReceipt is Step for jobs that have their copies.
func (a *pendingAdd) awaitReceipt() bool {
	a.until = 0 // the receipt has its own deadline
	over, heard := a.receipt.Poll()
	if heard {
		a.receipt = nil
		return a.Step()
	}
	if over {
		a.failForMajority()
	}
	return over
}

// The values of the argument push.
const (
	forPush   = true
	forAddJob = false
)

// takePendingAdd returns a pendingAdd for some jobs. If they do not wait for copies, it can be used again.
func (s *Session) takePendingAdd(jobs int, push bool) *pendingAdd {
	if len(s.adds.spare) == 0 {
		s.adds.spare = append(s.adds.spare, &pendingAdd{s: s})
	}
	last := len(s.adds.spare) - 1
	a := s.adds.spare[last]
	s.adds.spare = s.adds.spare[:last]
	if a.released.Load() {
		queue := a.queue[:0]
		*a = pendingAdd{s: s}
		a.queue = queue
	}
	a.left.Store(int32(jobs))
	a.push = push
	a.keeps = false
	return a
}

// maxSpareAdds is enough for a usual pipeline.
const maxSpareAdds = 16

// sparePendingAdd keeps a pendingAdd for later commands. Added must not be called for it any more.
func (s *Session) sparePendingAdd(a *pendingAdd) {
	if len(s.adds.spare) < maxSpareAdds {
		s.adds.spare = append(s.adds.spare, a)
	}
}

// awaitCopies makes the reply that begins at the position at wait for copies. bytes is the size of the jobs.
func (s *Session) awaitCopies(a *pendingAdd, at, bytes int, timeout unit.Millis) {
	a.replaces = s.Exec.ReplacesJobs()
	if timeout > 0 {
		a.until = s.copiesDeadline(timeout)
	}
	if s.Commands.Timed {
		a.began = s.Ticks()
	}
	s.Out.Reserve(&a.slot, a, at, bytes, s.Exec.IsRunning())
}

// Step implements output.Pending. The reply stays as it is if the copies exist, and otherwise becomes an error.
func (a *pendingAdd) Step() bool {
	s := a.s
	switch s.outcomeOf(a) {
	case addWaits:
		return a.endIfHopeless()
	case addDone:
		if a.receipt != nil {
			return a.awaitReceipt()
		}
		if a.began != 0 {
			s.Stats.Copies.Add(time.Duration(s.Ticks() - a.began))
		}
		s.SecureIfSingle(a.sync)
		if a.unique {
			s.Logged.Add(s.Node.Shards.Logged())
		} else if !a.push && a.released.Load() {
			s.sparePendingAdd(a)
		}
	case addFailed:
		if taken := asTaken(a.err); taken != nil {
			s.Logged.Add(s.Node.Shards.Logged()) // the copy here may have been counted
			s.SecureIfSingle(a.sync)
			s.Out.Replace(&a.slot, func() { WriteIDStatus(&s.Reply, &taken.ID) })
		} else {
			a.fail(fault.Text(a.err))
		}
	case addRemoved:
		a.fail("NOREPL job removed (expired?) before the requested replication level was achieved")
	case addShort:
		text := "NOREPL Not enough reachable nodes for the requested replication level"
		if a.push {
			text += ", so the command may or may not take effect"
		}
		a.failCopies(text)
	case addRefused:
		a.failRefused()
	}
	return true
}

// failRefused answers a job whose copies the peers have refused.
func (a *pendingAdd) failRefused() {
	text := "NOREPL no other node can hold a copy now: they have no memory or disk space left, or have paused the queue"
	err := a.s.Node.Admission.RefuseForCopies(a.queue, model.ErrRefused)
	if err != model.ErrRefused && !a.keeps { // OOM would say that nothing was added
		text = fault.Text(err)
	}
	a.failCopies(text)
}

// endIfHopeless ends the wait if the node has lost the majority or the timeout has passed. It reports whether it has.
func (a *pendingAdd) endIfHopeless() bool {
	s := a.s
	if s.Node.Peers.MissesMajority() && s.forwarded == nil && !a.slot.InExec() {
		a.Cancel()
		a.failForMajority()
		return true
	}
	if s.Sickness() != nil && !s.Client.Killed.Load() {
		s.Client.Kill() // no copy will be confirmed, and the AOF may be unable to take the job back
	}
	if s.adds.now == 0 {
		s.adds.now = s.Node.Clock.Now()
	}
	if a.until == 0 || s.adds.now < a.until {
		return false
	}
	unattended := a.replaces && s.adds.clientLeft
	if a.push || unattended { // it cannot be taken back and lacks copies, so neither success nor an error would be true
		s.Out.Abandon(&a.slot)
		s.parked = nil
		s.Closing = true
		return true
	}
	text := s.giveUp(a)
	if text != "" {
		a.failCopies(text)
	}
	return text != ""
}

func (a *pendingAdd) fail(text string) { a.s.Out.Replace(&a.slot, func() { a.s.Reply.Error(text) }) }

// failCopies is fail for a job that has too few copies.
func (a *pendingAdd) failCopies(text string) {
	if a.keeps {
		text += "; the job is kept, because its EXEC removes others"
	}
	a.fail(text)
}

// Due implements output.Pending.
func (a *pendingAdd) Due() unit.Millis { return a.until }

// Cancel implements output.Pending. It withdraws the job if that is allowed, or the job would wait for copies until its TTL ends.
func (a *pendingAdd) Cancel() {
	a.s.keepReplacement(a)
	if !a.push && !a.replaces && a.outcome.Load() == addWaits {
		_, _, _, _ = a.s.Node.Queues.GiveUp(&a.id, &shards.AOFPos{})
	}
}

// Suppress implements output.Reserved. The node adds the jobs without the session's help.
func (a *pendingAdd) Suppress() {}

// giveUpRetry is the time until the next attempt if an ADDJOB could not be given up, in milliseconds.
const giveUpRetry = 1000

// giveUp ends an ADDJOB that has timed out. It returns the text of the error. It returns "" if the ADDJOB must wait
// longer, or has just finished.
func (s *Session) giveUp(a *pendingAdd) string {
	confirmed, silent, ok, err := s.Node.Queues.GiveUp(&a.id, &s.Logged)
	if err != nil { // the AOF has no space for the change
		a.until += giveUpRetry
		return ""
	}
	if !ok {
		a.until = 0 // Added is about to be called
		return ""
	}
	a.fence.take().pass()
	text := fmt.Sprintf("NOREPL Timeout reached before replicating to the requested number of nodes: copies on %d", confirmed)
	if len(silent) > 0 {
		text += ", no answer from " + strings.Join(silent[:min(len(silent), 8)], " ")
	}
	return text
}

// LimitCopiesWait limits the remaining wait of all ADDJOBs to ms milliseconds. It is called when the client has closed
// its side of the connection, and may be gone.
func (s *Session) LimitCopiesWait(ms unit.Millis) {
	if !s.WaitsForCopies() {
		return
	}
	until := s.Node.Clock.Now() + ms
	s.adds.clientLeft = true
	for i := range s.Out.NumReserved() {
		a, ok := s.Out.Reserved(i).(*pendingAdd)
		if !ok {
			continue
		}
		if a.until == 0 || a.until > until {
			a.until = until
		}
		s.keepReplacement(a)
	}
	s.Out.StepBy(until)
}

// keepReplacement is called when the client may not see the reply to an ADDJOB. If its job replaces another one, it must then stay.
func (s *Session) keepReplacement(a *pendingAdd) {
	if a.replaces && !a.push {
		s.Node.Queues.KeepWaiting(&a.id)
	}
}

// asTaken returns the error that says which job has the key already, or nil.
func asTaken(err error) *model.Taken {
	taken, _ := errors.AsType[*model.Taken](err)
	return taken
}
