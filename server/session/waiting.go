package session

import (
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// GetJob has the options of GETJOB.
type GetJob struct {
	Queues  [][]byte
	Count   int
	Timeout int64 // milliseconds; 0: none
	NoHang  bool
	Urgent  bool         // it takes one job, the most urgent of all queues
	job     *wire.Target // it takes this job; see Lease
	Shares  []int        // at the leader: the jobs that each queue has at the client's node; see turns.go
	Extras
}

// Extras are the options of GETJOB that concern each job in its reply.
type Extras struct {
	Counters bool // with nacks and additional deliveries
	Token    bool // with a token
	Tries    bool // with the number of failed deliveries
	Kicks    bool // with how often the job came back from the dead ones
	Held     bool // the jobs return when the connection ends

	Consumer wire.Consumer // the jobs remember it, and come with their RETRY; 0: it has no name
}

// Get replies with available jobs, or waits for one.
func (s *Session) Get(req *GetJob) {
	if req.Held {
		s.dropHeld()
	}
	s.asks(req.Queues)
	var refusal string
	if s.guest != nil && req.NoHang && !req.Urgent && !s.InExec && len(req.Queues) > 1 { // the client's node looks into the other queues
		refusal = s.leadersTurns(req)
	} else {
		req.Queues, refusal = s.AdmitQueues(s.Node, req.Queues)
	}
	got, err := s.fetch(req)
	switch {
	case err != nil:
		s.Fail(err)
	case got > 0:
	case refusal != "":
		s.Fail(fault.Limit(refusal))
	case req.NoHang || s.InExec:
		s.Reply.NullArray()
	case s.takesNoWaits(req.Consumer != 0):
		s.SendAway()
		s.Reply.Error(string(fault.ErrLeaving))
	default:
		s.wait(req.Queues, req.Timeout, func(w *waiter) { w.extras = req.Extras })
	}
}

// Lease is Get for a certain job of a queue, which may be delayed or dead. With a token, the client resumes that lease. If the job
// cannot be delivered, there is no reply.
func (s *Session) Lease(queue []byte, job *wire.Target, with Extras) (replied bool, err error) {
	s.dropHeld()
	s.asks([][]byte{queue})
	got, err := s.fetch(&GetJob{Count: 1, job: job, Extras: with})
	return got > 0, err
}

// takesNoWaits reports whether the client must wait at another node. For a guest, its own node decides that.
func (s *Session) takesNoWaits(pop bool) bool {
	return s.guest == nil && (s.leavingEndsWait(pop) || s.stopped)
}

// leavingEndsWait reports whether a wait ends because the node leaves the cluster. A pop goes on waiting at the leader,
// because programs for Redis do not know the error.
func (s *Session) leavingEndsWait(pop bool) bool {
	return s.Node.Self.Leaving() && (!pop || s.Node.Peers.Standalone())
}

// fetch replies with up to Count available jobs. It stops early if the reply becomes large.
func (s *Session) fetch(req *GetJob) (got int, err error) {
	s.growReplies(s.fetchedBytes) // the next reply is probably as large, and the node should not wait for an allocation under its lock
	from, first := len(s.Reply.B), len(s.sent)
	limit := from + s.ReplyLimit()
	if s.Client.HTTP {
		limit = min(limit, from+HTTPJobBytes)
	}
	s.Reply.Array(req.Count)
	head, retry := len(s.Reply.B)-from, uint32(0)
	write := func(j *store.Job) bool {
		d := Delivery{id: j.ID, lease: j.NextQueue, turn: j.DeliverySeq, start: s.sentBytes + uint64(len(s.Reply.B))}
		WriteJob(&s.Reply, s.ShownName(j.Queue), j, req.Extras)
		d.end = s.sentBytes + uint64(len(s.Reply.B))
		if req.Held {
			d.heldToken, s.held = j.Token, append(s.held, heldJob{id: d.id, token: j.Token})
		}
		s.sent, retry = append(s.sent, d), j.Retry
		s.Deliveries.Add(&d.id, d.turn)
		return len(s.sent)-first == req.Count || s.ReplyTakesMore(limit, len(j.Body)) // after the last job it needs no space
	}
	switch {
	case req.job != nil && req.job.Token != 0:
		got, err = s.Node.Queues.Resume(req.job, s.resuming(&req.Extras), &s.Logged, write)
	case req.job != nil:
		got, err = s.Node.Queues.Lease(&req.job.ID, s.taking(&req.Extras), &s.Logged, write)
	case req.Urgent:
		got, err = s.Node.Queues.FetchUrgent(req.Queues, s.taking(&req.Extras), &s.Logged, write)
	case req.Shares == nil:
		got, err = s.Node.Queues.Fetch(req.Queues, s.taking(&req.Extras), req.Count, &s.Logged, write)
	default:
		got, err = s.Node.Queues.FetchBeside(req.Queues, req.Shares, s.taking(&req.Extras), req.Count, &s.Logged, write)
	}
	if got == 0 {
		s.Reply.B = s.Reply.B[:from]
		return 0, err
	}
	s.got(s.sent[first:], retry)
	s.fetchedBytes = len(s.Reply.B) - from
	if got != req.Count {
		moved := s.SetArrayLen(from, head, got)
		for i := range s.sent[first:] {
			s.sent[first+i].start -= moved
			s.sent[first+i].end -= moved
		}
	}
	return got, nil
}

// replyMax is the size at which a reply takes no more jobs, in bytes.
const replyMax = 64 << 20

// ReplyLimit returns the size in bytes at which a reply should end early. This is replyMax, or the output limit of the
// client if that is less. For subscribers it is half of their limit, because they are closed when they reach it.
func (s *Session) ReplyLimit() int {
	hard := s.OutputLimit().Hard
	if s.Client.Subscribed() {
		hard /= 2
	}
	if hard <= 0 {
		return replyMax
	}
	return int(min(hard, replyMax))
}

// SetArrayLen changes the number of elements in the header of an array. The header has head bytes and begins at from.
// SetArrayLen returns how many bytes the elements have moved toward the front.
func (s *Session) SetArrayLen(from, head, n int) (moved uint64) {
	var fresh resp.Reply
	fresh.Array(n)
	elements := s.Reply.B[from+head:]
	s.Reply.B = append(append(s.Reply.B[:from], fresh.B...), elements...)
	return uint64(head - len(fresh.B))
}

// waiter is a GETJOB that waits for a job, or a command like BLPOP; see lists.go.
//
// Exactly one event ends the wait: a job, a timeout, the end of the connection, or the end of the broker. The event
// that sets claimed first writes the reply. If it is a job, this happens under the lock of a shard.
//
// When the waiter has been removed from its queues, the session can reuse it, even if a call of wake has not returned
// yet.
type waiter struct {
	client   *broker.Client // it gets no job when it is killed or unblocked
	guest    *Guest         // nor when its stream has ended; nil for a client of this node
	claimed  atomic.Bool
	done     atomic.Bool // the reply is complete
	wake     func()      // does not change
	ticket   *queueing.Ticket
	until    int64 // when the GETJOB times out, in milliseconds; 0 means never
	extras   Extras
	database string // as in Session
	pop      *Pop   // nil for GETJOB
	silent   bool   // CLIENT REPLY suppresses the reply to this command

	// The command, for when it must begin again at the leader.
	followsLeader bool // it must whenever the leader changes
	cmd           *Command
	words         []byte
	epoch         uint64
	began         int64 // when the client sent it, if it has a timeout

	reply    resp.Reply
	jobs     []Delivery // their positions count from the beginning of reply
	jobToken int64
	jobRetry uint32
	logged   shards.AOFPos // the AOF must be safe up to here before the reply is sent
}

// Claim implements node.Waiter.
func (w *waiter) Claim() bool {
	gone := w.client.Killed.Load() || w.guest != nil && w.guest.stream.Ended()
	return !gone && w.client.Unblock.Load() == 0 && w.takeClaim()
}

// takeClaim sets claimed, even if the client was killed. It returns false if it was already set.
func (w *waiter) takeClaim() bool { return w.claimed.CompareAndSwap(false, true) }

// Deliver implements node.Waiter.
func (w *waiter) Deliver(j *store.Job) {
	if w.moves() { // the element is safe in its new list
		w.reply.Bulk(j.Body)
		return
	}
	d := Delivery{id: j.ID, lease: j.NextQueue, turn: j.DeliverySeq, popped: w.pop != nil, start: uint64(len(w.reply.B))}
	switch {
	case w.pop != nil && w.pop.Side.OfSet():
		w.pop.from = j.Queue
		w.pop.writeMember(&w.reply, j)
	case w.pop != nil:
		w.pop.from = j.Queue
		w.reply.Bulk(j.Body)
	default:
		w.reply.Array(1)
		WriteJob(&w.reply, strings.TrimPrefix(j.Queue, w.database), j, w.extras)
	}
	d.end = uint64(len(w.reply.B))
	w.jobs, w.jobToken, w.jobRetry = append(w.jobs, d), j.Token, j.Retry
}

// moves reports whether the waiter is an LMOVE.
func (w *waiter) moves() bool { return w.pop != nil && w.pop.Move != nil }

// Await implements node.Waiter. Only a move and the delivery of an at-most-once job must wait until they are in the AOF.
func (w *waiter) Await(pos shards.AOFPos) {
	if w.moves() || slices.ContainsFunc(w.jobs, func(d Delivery) bool { return d.id.AtMostOnce() }) {
		w.logged = pos
	}
}

// Wake implements node.Waiter.
func (w *waiter) Wake() {
	w.done.Store(true)
	w.wake()
}

// waitUntilDone waits until the reply is complete. This takes only as long as another goroutine holds the lock of a
// shard.
func (w *waiter) waitUntilDone() {
	for !w.done.Load() {
		runtime.Gosched()
	}
}

// reset prepares the waiter for a new wait.
func (w *waiter) reset() {
	w.claimed.Store(false)
	w.done.Store(false)
	w.ticket, w.until, w.logged = nil, 0, shards.AOFPos{}
	w.extras, w.pop, w.cmd, w.began = Extras{}, nil, nil, 0
	if cap(w.words) > waiterBytes {
		w.words = nil
	}
}

// forget empties the reply, and frees it if it is large.
func (w *waiter) forget() {
	if w.reply.B, w.jobs = w.reply.B[:0], w.jobs[:0]; cap(w.reply.B) > waiterBytes {
		w.reply.B, w.jobs = nil, nil
	}
}

// waiterBytes is the amount of memory that a waiter keeps for its next reply.
const waiterBytes = 1 << 10

// wait makes the session wait for a job. timeout is in milliseconds, 0 for none. set completes the waiter.
func (s *Session) wait(queues [][]byte, timeout int64, set func(*waiter)) {
	if s.guest == nil {
		s.Client.Unblock.Store(0)
	} else if s.Client.Unblock.Load() != 0 || s.guest.stream.Silent() { // that has happened before this wait
		s.wake()
	}
	s.Client.Blocked.Store(true)
	if s.RightsLost() {
		s.Client.Blocked.Store(false)
		s.Fail(fault.ErrRightsLost)
		return
	}
	if err := s.admitWait(queues); err != nil {
		s.Client.Blocked.Store(false)
		s.Fail(err)
		return
	}
	w := s.spareWaiter
	if w == nil {
		w = &waiter{wake: s.wake, client: s.Client, guest: s.guest}
	}
	s.spareWaiter = nil
	w.reset()
	w.silent, w.reply.Proto, w.database = s.replyMode >= skipping, s.Reply.Proto, s.database
	if w.began = s.history.began; w.began == 0 {
		w.began = s.Node.Clock.Now()
	}
	if set(w); timeout > 0 {
		w.until = w.began + timeout
	}
	how := s.taking(&w.extras)
	if w.pop != nil {
		how = w.pop.taking(s.ReplyLimit())
	}
	how.Since = s.history.began
	ticket, err := s.Node.Queues.Block(queues, how, w)
	if err != nil {
		s.releaseWait()
		s.Client.Blocked.Store(false)
		s.Fail(err)
		return
	}
	w.ticket = ticket
	s.waiter = w
	s.countBlocked(1)
}

// countBlocked counts a client that waits at its own node only.
func (s *Session) countBlocked(n int64) {
	if s.guest == nil {
		s.Stats.Blocked.Add(n)
	}
}

// Waits reports whether a GETJOB waits.
func (s *Session) Waits() bool { return s.waiter != nil || s.link.blocked }

// endWait removes the waiter from its queues. It must be claimed, and its reply must be complete.
func (s *Session) endWait() {
	s.Node.Queues.Unblock(s.waiter.ticket)
	s.releaseWait()
	s.spareWaiter, s.waiter = s.waiter, nil
	s.Client.Blocked.Store(false)
	s.countBlocked(-1)
}

// unblockErrors has the error for each value of Client.Unblock. Without one, the reply is that of a timeout.
var unblockErrors = map[int32]string{
	broker.UnblockError:     "UNBLOCKED client unblocked via CLIENT UNBLOCK",
	broker.UnblockLeaving:   string(fault.ErrLeaving),
	broker.UnblockForbidden: string(fault.ErrRightsLost),
}

// settleWaiter reports whether it has ended the wait.
func (s *Session) settleWaiter() bool {
	if s.guest != nil {
		return s.settleGuestWaiter()
	}
	return s.endWaitIfOver(s.waiter.done.Load())
}

// endWaitIfOver replies to the waiting GETJOB if its wait is over. The reason may be a job, a timeout, the removal of
// the queues, or a node that leaves the cluster or cannot work. done is the value of waiter.done.
func (s *Session) endWaitIfOver(done bool) bool {
	w := s.waiter
	switch sick, unblock := s.Sickness(), s.Client.Unblock.Load(); {
	case done:
		s.replyToWaiter(w, "")
	case unblock != 0 && w.takeClaim():
		s.replyToWaiter(w, unblockErrors[unblock])
	case w.cmd != nil && s.waitIsMisplaced(w) && w.takeClaim():
		s.restartWait(w)
	case w.until != 0 && s.Node.Clock.Now() >= w.until && w.takeClaim():
		s.replyToWaiter(w, "")
	case s.guest != nil:
		return false
	case sick != nil && w.takeClaim():
		s.replyToWaiter(w, s.sickError(sick))
	case s.leavingEndsWait(w.followsLeader) && w.takeClaim():
		s.SendAway()
		s.replyToWaiter(w, string(fault.ErrLeaving))
	default:
		return false
	}
	return true
}

// replyToWaiter ends a wait. It replies with the job, an error, or null.
func (s *Session) replyToWaiter(w *waiter, errText string) {
	s.endWait()
	from := len(s.Reply.B)
	switch {
	case len(w.reply.B) > 0:
		s.addDelivered(w)
	case w.moves() && w.pop.Move.Err != nil:
		s.Fail(w.pop.Move.Err)
	case errText != "":
		s.Reply.Error(errText)
	case w.pop != nil:
		w.pop.none(&s.Reply)
	default:
		s.Reply.NullArray()
	}
	if w.silent {
		s.dropReply(from)
	}
}

// addDelivered replies with the jobs that a waiter has got.
func (s *Session) addDelivered(w *waiter) {
	from, first := len(s.Reply.B), len(s.sent)
	s.Logged.Add(w.logged)
	s.Reply.B = append(s.Reply.B, w.reply.B...)
	for _, d := range w.jobs {
		d.start, d.end = s.sentBytes+uint64(from)+d.start, s.sentBytes+uint64(from)+d.end
		if w.extras.Held {
			d.heldToken, s.held = w.jobToken, append(s.held, heldJob{id: d.id, token: w.jobToken})
		}
		s.sent = append(s.sent, d)
		s.Deliveries.Add(&d.id, d.turn)
	}
	if w.pop != nil {
		s.pops += len(w.jobs)
		s.insertHead(w.pop, w.pop.from, from, first)
	} else {
		s.got(w.jobs, w.jobRetry)
	}
	w.forget()
}

// WriteJob writes a job in the format of GETJOB and QPEEK.
func WriteJob(r *resp.Reply, queue string, j *store.Job, with Extras) {
	fields := 3
	if with.Counters {
		fields += 4
	}
	if with.Token {
		fields += 2
	}
	if with.Tries {
		fields += 2
	}
	if with.Kicks {
		fields += 2
	}
	if with.Consumer != 0 {
		fields++
	}
	r.Array(fields)
	r.BulkString(queue)
	WriteID(r, &j.ID)
	r.Bulk(j.Body)
	if with.Counters {
		r.BulkString("nacks")
		r.Int(int64(j.Nacks))
		r.BulkString("additional-deliveries")
		r.Int(int64(j.Redeliveries))
	}
	if with.Token {
		r.BulkString("token")
		r.Int(j.Token)
	}
	if with.Tries {
		r.BulkString("tries")
		r.Int(int64(j.Attributes.Tries))
	}
	if with.Kicks {
		r.BulkString("kicks")
		r.Int(int64(j.Kicks()))
	}
	if with.Consumer != 0 {
		r.Int(int64(j.Retry))
	}
}

// WriteID writes a job ID as a bulk string.
func WriteID(r *resp.Reply, id *jobid.ID) {
	r.B = append(r.B, "$40\r\n"...)
	r.B = id.AppendText(r.B)
	r.B = append(r.B, '\r', '\n')
}

// WriteIDStatus writes a job ID as a simple string, like ADDJOB and JSCAN.
func WriteIDStatus(r *resp.Reply, id *jobid.ID) {
	r.B = append(r.B, '+')
	r.B = id.AppendText(r.B)
	r.B = append(r.B, '\r', '\n')
}

// waitIsMisplaced reports whether a wait must begin again, because another node may serve its queues now.
func (s *Session) waitIsMisplaced(w *waiter) bool {
	leaderChanged := w.followsLeader && w.epoch != s.Node.Leader.Epoch()
	return leaderChanged || s.waitsInVain(w)
}
