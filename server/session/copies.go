package session

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// pendingAdd is an ADDJOB that waits until enough nodes have a copy of its job, or a push of several jobs. Its reply
// for success is already written, but this reply and all later ones are not sent yet. Commands after it are executed if
// they may overtake it (pipeline.go). A command that waits for the owners of its jobs stands in the same line.
type pendingAdd struct {
	errand   *pendingErrand // nil for an ADDJOB or a push
	id       jobid.ID
	push     bool         // its jobs are in their list already, so it cannot fail any more
	left     atomic.Int32 // jobs without enough copies
	at       int          // the position of its reply in Reply.B
	heldFrom int          // that of the whole reply, which may be one to EXEC
	size     int          // the length of its reply
	bytes    int          // the size of the jobs
	until    int64        // when it times out, in milliseconds; 0: never
	began    int64        // Ticks() at the start; 0 if the metrics do not need it
	replaces bool         // the same EXEC or a later command may have removed a job, so this one stays even if the client goes
	outcome  atomic.Int32
	err      error // of addFailed
	unique   bool  // the job has a key, so it may have been added later than the command was executed
	wake     func()
	released atomic.Bool // Added no longer uses it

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
	addFailed
)

// Added implements node.Adder.
func (a *pendingAdd) Added(err error) {
	if a.push {
		err = nil
	}
	switch err {
	case nil:
		if a.left.Add(-1) > 0 {
			return
		}
		a.outcome.CompareAndSwap(addWaits, addDone)
	case store.ErrRefused:
		a.outcome.CompareAndSwap(addWaits, addRefused)
	case store.ErrRemoved:
		a.outcome.CompareAndSwap(addWaits, addRemoved)
	default:
		a.err = err // a job with a key is the only one, so nobody else calls this
		a.outcome.CompareAndSwap(addWaits, addFailed)
	}
	a.fence.take().pass()
	wake := a.wake
	a.released.Store(true)
	wake()
}

// isInExec reports whether its reply is a part of the reply to EXEC.
func (a *pendingAdd) isInExec() bool { return a.heldFrom != a.at }

// idReply is the length of the reply to ADDJOB: "+", an ID, and the end of the line.
const idReply = 1 + 40 + 2

// If this many ADDJOBs wait, or their jobs have this many bytes, the session executes no more commands.
const (
	pendingAddsMax     = 1024
	pendingAddBytesMax = 4 << 20
)

// Add adds a job and replies with its ID. If other nodes must have copies, the reply is sent only when they do. timeout
// is the maximum wait in milliseconds; 0 means no limit. With async, the reply is sent at once.
func (s *Session) Add(spec *store.Spec, timeout int64, async bool) {
	a := s.takePendingAdd(1, false)
	spec.Adder = a
	id, waits, err := s.Node.Queues.Add(spec, async, &s.Logged)
	if !waits {
		s.sparePendingAdd(a)
	}
	if err != nil {
		if taken := asTaken(err); taken != nil {
			s.Logged.Add(s.Node.Shards.Logged())
			WriteIDStatus(&s.Reply, &taken.ID)
			return
		}
		s.Fail(err)
		return
	}
	WriteIDStatus(&s.Reply, &id)
	if waits {
		a.id, a.bytes, a.unique = id, len(spec.Body), len(spec.Unique) > 0
		s.awaitCopies(a, len(s.Reply.B)-idReply, timeout)
	}
}

// takePendingAdd returns a pendingAdd for some jobs. If they do not wait for copies, it can be used again.
func (s *Session) takePendingAdd(jobs int, push bool) *pendingAdd {
	if len(s.spareAdds) == 0 {
		s.spareAdds = append(s.spareAdds, &pendingAdd{wake: s.wake})
	}
	last := len(s.spareAdds) - 1
	a := s.spareAdds[last]
	if s.spareAdds = s.spareAdds[:last]; a.released.Load() {
		*a = pendingAdd{wake: s.wake}
	}
	a.left.Store(int32(jobs))
	a.push = push
	return a
}

// maxSpareAdds is enough for a usual pipeline.
const maxSpareAdds = 16

// sparePendingAdd keeps a pendingAdd for later commands. Added must not be called for it any more.
func (s *Session) sparePendingAdd(a *pendingAdd) {
	if len(s.spareAdds) < maxSpareAdds {
		s.spareAdds = append(s.spareAdds, a)
	}
}

// awaitCopies makes the reply that begins at the position at wait for copies.
func (s *Session) awaitCopies(a *pendingAdd, at int, timeout int64) {
	a.at, a.heldFrom, a.size, a.replaces = at, at, len(s.Reply.B)-at, s.replacement != nil
	if s.InExec { // a pop is acknowledged when its part of the reply has arrived
		a.heldFrom = s.execStart
	}
	if timeout > 0 {
		a.until = s.copiesDeadline(timeout)
	}
	if s.Commands.Timed {
		a.began = s.Ticks()
	}
	s.pendingAdds = append(s.pendingAdds, a)
	s.pendingAddBytes += a.bytes
}

// WaitsForCopies reports whether an ADDJOB waits.
func (s *Session) WaitsForCopies() bool { return len(s.pendingAdds) > 0 }

// addsBlock reports whether an ADDJOB must finish before the next command can be executed.
func (s *Session) addsBlock() bool {
	return s.WaitsForCopies() && (s.parked != nil || len(s.pendingAdds) >= pendingAddsMax || s.pendingAddBytes >= pendingAddBytesMax)
}

// settlePendingAdds completes the ADDJOBs whose wait is over. It reports whether more replies can be sent now.
func (s *Session) settlePendingAdds() bool {
	if len(s.pendingAdds) == 0 {
		return false
	}
	readyBefore, now := len(s.Ready()), int64(0)
	kept := s.pendingAdds[:0]
	s.nextAddTimeout = 0
	moved := 0       // how many bytes the following replies have moved
	was, is := -1, 0 // where the latest whole reply began, and where it begins now
	for i, a := range s.pendingAdds {
		if a.heldFrom != was {
			was, is = a.heldFrom, a.heldFrom+moved
		}
		a.at, a.heldFrom = a.at+moved, is
		if a.errand != nil {
			over, by := s.settleErrand(a)
			if moved += by; over {
				s.pendingAddBytes -= a.bytes
			} else {
				kept = append(kept, a)
			}
			continue
		}
		text := ""
		switch s.outcomeOf(a) {
		case addDone:
			if a.began != 0 {
				s.Stats.Copies.Add(time.Duration(s.Ticks() - a.began))
			}
			if a.unique {
				s.Logged.Add(s.Node.Shards.Logged())
			} else if !a.push && a.released.Load() {
				s.sparePendingAdd(a)
			}
		case addFailed:
			if taken := asTaken(a.err); taken != nil {
				s.replaceID(a, &taken.ID)
			} else {
				text = fault.Text(a.err)
			}
		case addRemoved:
			text = "NOREPL job removed (expired?) before the requested replication level was achieved"
		case addRefused:
			text = "NOREPL no other node can hold a copy now: they have no memory or disk space left, or have paused the queue"
		default:
			if s.Node.Peers.LacksMajority() && s.guest == nil && !a.isInExec() {
				s.cancel(s.pendingAdds[i : i+1])
				text = "NOREPL This node cannot confirm the command, which may or may not take effect: " + peers.NoMajority
				break
			}
			if s.Sickness() != nil && !s.Client.Killed.Load() {
				s.Client.Kill() // no copy will be confirmed, and the AOF may be unable to take the job back
			}
			if now == 0 {
				now = s.Node.Clock.Now()
			}
			if a.until != 0 && now >= a.until {
				unattended := a.replaces && s.clientLeft
				if a.push || unattended {
					s.abandon(kept, s.pendingAdds[i:])
					return true
				}
				text = s.giveUp(a)
			}
			if text == "" {
				s.timeOutBy(a.until)
				kept = append(kept, a)
				continue
			}
		}
		s.pendingAddBytes -= a.bytes
		if text != "" {
			moved += s.replaceReply(a, func() { s.Reply.Error(text) })
		}
	}
	clear(s.pendingAdds[len(kept):])
	s.pendingAdds = kept
	return len(s.Ready()) > readyBefore
}

// timeOutBy makes the session settle its waiting replies at a time at the latest; 0: never.
func (s *Session) timeOutBy(at int64) {
	earliest := s.nextAddTimeout == 0 || at < s.nextAddTimeout
	if at != 0 && earliest {
		s.nextAddTimeout = at
	}
}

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
func (s *Session) LimitCopiesWait(ms int64) {
	if !s.WaitsForCopies() {
		return
	}
	until := s.Node.Clock.Now() + ms
	s.clientLeft = true
	for _, a := range s.pendingAdds {
		if a.until == 0 || a.until > until {
			a.until = until
		}
	}
	s.timeOutBy(until)
}

// abandon ends the connection without the replies of the late adds and all after them. The client of the first one has
// closed its side. It cannot be taken back, and its copies do not exist, so there is no true answer.
func (s *Session) abandon(kept, late []*pendingAdd) {
	s.Reply.B, s.parked, s.Closing = s.Reply.B[:late[0].heldFrom], nil, true
	s.cancel(late)
	s.pendingAdds = kept
	for k := len(kept); k > 0 && kept[k-1].heldFrom == late[0].heldFrom; k-- { // of the same EXEC
		s.cancel(kept[k-1 : k])
		s.pendingAdds = kept[:k-1]
	}
}

// asTaken returns the error that says which job has the key already, or nil.
func asTaken(err error) *store.Taken {
	var taken *store.Taken
	errors.As(err, &taken)
	return taken
}

// replaceID replaces the ID in the reply of an ADDJOB, because another job has its key.
func (s *Session) replaceID(a *pendingAdd, id *jobid.ID) {
	copy(s.Reply.B[a.at+1:], id.String())
}

// replaceReply replaces a reply that has waited by the one that write writes. It returns how many bytes the following replies have
// moved.
func (s *Session) replaceReply(a *pendingAdd, write func()) int {
	at := a.at
	end := len(s.Reply.B)
	write()
	reply := slices.Clone(s.Reply.B[end:])
	s.Reply.B = slices.Replace(s.Reply.B[:end], at, at+a.size, reply...)
	moved := len(reply) - a.size
	for i := range s.sent {
		if d := &s.sent[i]; d.start >= s.sentBytes+uint64(at) {
			d.start += uint64(moved)
			d.end += uint64(moved)
		}
	}
	return moved
}

// cancel gives up ADDJOBs that wait, because their client is gone. Otherwise their jobs would wait for copies until their
// TTL ends.
func (s *Session) cancel(adds []*pendingAdd) {
	for _, a := range adds {
		if a.errand != nil {
			a.errand.Abandon()
			s.forgetErrand(a.errand)
		} else if !a.push && !a.replaces && a.outcome.Load() == addWaits {
			_, _, _, _ = s.Node.Queues.GiveUp(&a.id, &shards.AOFPos{})
		}
	}
}

// forgetPendingAdds removes the ADDJOBs from the given position on, because their replies are suppressed. Their jobs
// are still added.
func (s *Session) forgetPendingAdds(from int) {
	for k := len(s.pendingAdds); k > 0 && s.pendingAdds[k-1].at >= from; k-- {
		if w := s.pendingAdds[k-1].errand; w != nil { // it began in a hold
			w.Finish(&s.Logged)
			s.forgetErrand(w)
		}
		s.pendingAddBytes -= s.pendingAdds[k-1].bytes
		s.pendingAdds[k-1] = nil
		s.pendingAdds = s.pendingAdds[:k-1]
	}
}

// park stores a command that must wait for the ADDJOBs before it.
func (s *Session) park(args [][]byte) {
	s.parked = make([][]byte, len(args))
	for i, a := range args {
		s.parked[i] = append([]byte{}, a...)
	}
}

// Parked reports whether a command is stored by park. ExecuteParked executes it.
func (s *Session) Parked() bool { return s.parked != nil }

// ExecuteParked executes the stored command. The ADDJOBs before it must be done.
func (s *Session) ExecuteParked() {
	args := s.parked
	s.parked = nil
	s.Execute(args)
}
