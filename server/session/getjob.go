package session

import (
	"slices"

	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// GetJob has the options of GETJOB.
type GetJob struct {
	Queues  [][]byte
	Count   int
	Timeout unit.Millis // milliseconds; 0: none
	NoHang  bool
	Urgent  bool         // it takes one job, the most urgent of all queues
	job     *wire.Target // it takes this job; see Lease
	Shares  []int        // at the leader: the jobs that each queue has at the client's node; see turns.go
	Scope   arg.Scope    // the one that its words name; see pull.go
	Extras

	onlyPulls bool // see model.FetchOptions.Pulls
}

// Extras are the options of GETJOB that concern each job in its reply.
type Extras struct {
	Counters bool // with nacks and additional deliveries
	Token    bool // with a token
	Tries    bool // with the number of failed deliveries
	Kicks    bool // with how often the job came back from the dead ones
	Crashes  bool // with how often the connection that held the job has ended
	Held     bool // the jobs return when the connection ends

	Consumer wire.Consumer // the jobs remember it, and come with their RETRY; 0: it has no name
}

// Get replies with available jobs, or waits for one.
func (s *Session) Get(req *GetJob) {
	if req.Held {
		s.Consumer.PruneHeld(s.Node)
	}
	s.Consumer.Asks(req.Queues)
	var refusal string
	if s.forwarded != nil && req.Shares != nil && !req.Urgent && !s.Exec.IsRunning() && len(req.Queues) > 1 { // the client's node looks into the other queues
		refusal = s.Requests.leadersTurns(req)
	} else {
		req.Queues, refusal = s.AdmitQueues(s.Node, req.Queues)
	}
	var skipped [][]byte
	if s.attempt.ungathered != "" {
		skipped = s.skipTurns(req)
	}
	got, err := s.fetchInScope(req)
	switch {
	case err != nil:
		s.Fail(err)
	case got > 0:
	case refusal != "":
		s.Fail(fault.Limit(refusal))
	case req.NoHang || s.Exec.IsRunning():
		s.Reply.NullArray()
	case s.takesNoWaits(req.Consumer != 0):
		s.Consumer.SendAway()
		s.Reply.Error(string(fault.ErrLeaving))
	default:
		if slices.ContainsFunc(req.Queues, s.Node.Shards.IsBusy) { // fetch has passed over those queues
			req.Queues, skipped = s.skipEach(slices.Concat(req.Queues, skipped))
		}
		s.wait(req.Queues, skipped, req.Timeout, func(w *waiter) { w.extras = req.Extras })
	}
}

// skipTurns takes the ungathered queues out of a GETJOB, and returns them. A handover must not make a queue look empty, so NOHANG
// then becomes a short wait, unless the client's node has jobs.
func (s *Session) skipTurns(req *GetJob) (skipped [][]byte) {
	var queues [][]byte
	var shares []int
	for i, name := range req.Queues {
		switch {
		case name != nil && s.attempt.ungathered.Has(name):
			skipped = append(skipped, name)
		case i < len(req.Shares):
			queues = append(queues, name)
			shares = append(shares, req.Shares[i])
		default:
			queues = append(queues, name)
		}
	}
	req.Queues = queues
	req.Shares = shares
	if req.NoHang && skipped != nil && !slices.ContainsFunc(shares, func(jobs int) bool { return jobs > 0 }) {
		req.NoHang = false
		req.Timeout = timeoutLeast
	}
	return skipped
}

// Lease delivers a certain job of a queue, which may be delayed or dead, and replies like GETJOB. With a token, the client resumes
// that lease. If the job cannot be delivered, there is no reply.
func (s *Session) Lease(queue []byte, job *wire.Target, with Extras) (replied bool, err error) {
	s.Consumer.PruneHeld(s.Node)
	s.Consumer.Asks([][]byte{queue})
	got, err := s.fetch(&GetJob{Count: 1, job: job, Extras: with})
	return got > 0, err
}

// httpJobBytes is the size at which a reply to an HTTP client takes no more jobs to deliver. As JSON, they need several
// times as much memory.
const httpJobBytes = 8 << 20

// fetch replies with up to Count available jobs. It stops early if the reply becomes large.
func (s *Session) fetch(req *GetJob) (got int, err error) {
	s.Out.Grow(s.fetchedBytes) // the next reply is probably as large, and the node should not wait for an allocation under its lock
	from := len(s.Reply.B)
	first := s.Out.Unconfirmed()
	limit := from + s.Out.ReplyLimit()
	if s.Client.HTTP {
		limit = min(limit, from+httpJobBytes)
	}
	s.Reply.Array(req.Count)
	head := len(s.Reply.B) - from
	retry := uint32(0)
	write := func(j *model.Job) bool {
		at := len(s.Reply.B)
		WriteJob(&s.Reply, s.Access.ShownName(j.Queue), j, req.Extras)
		d := s.Out.Deliver(j, at, output.NotPopped)
		if req.Held {
			d.HeldToken = j.Token
		}
		s.Consumer.Delivered(d)
		retry = j.Retry
		return s.Out.Unconfirmed()-first == req.Count || s.Out.ReplyTakesMore(limit, len(j.Body)) // after the last job it needs no space
	}
	switch {
	case req.job != nil && req.job.Token != 0:
		got, err = s.Node.Queues.Resume(req.job, s.resumeOptions(&req.Extras), &s.Logged, write)
	case req.job != nil:
		got, err = s.Node.Queues.Lease(&req.job.ID, s.fetchOptions(&req.Extras), &s.Logged, write)
	case req.Urgent:
		got, err = s.Node.Queues.FetchUrgent(req.Queues, s.fetchOptions(&req.Extras), &s.Logged, write)
	case req.Shares == nil:
		how := s.fetchOptions(&req.Extras)
		how.Pulls = req.onlyPulls
		how.Waits = !req.NoHang && !s.Exec.IsRunning()
		got, err = s.Node.Queues.Fetch(req.Queues, how, req.Count, &s.Logged, write)
	default:
		got, err = s.Node.Queues.FetchBeside(req.Queues, req.Shares, s.fetchOptions(&req.Extras), req.Count, &s.Logged, write)
	}
	if got == 0 {
		s.Out.Truncate(from)
		return 0, err
	}
	s.Consumer.Got(s.Out.Deliveries()[first:], retry)
	s.fetchedBytes = len(s.Reply.B) - from
	if got != req.Count {
		s.Out.SetArrayLen(from, head, got)
	}
	return got, nil
}

// WriteJob writes a job in the format of GETJOB and QPEEK.
func WriteJob(r *resp.Reply, queue string, j *model.Job, with Extras) {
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
	if with.Crashes {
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
	if with.Crashes {
		r.BulkString("crashes")
		r.Int(int64(j.Crashes()))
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
