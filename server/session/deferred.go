package session

import (
	"slices"
	"unsafe"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store/jobid"
)

// At a follower, a pipeline may alternate between commands for the leader and commands that run here. Each of these must come after
// the requests before it. If later requests cannot tell whether it has run, it is deferred instead of parked, and they are forwarded
// meanwhile.

// deferredCommand runs when the request before it has its reply.
type deferredCommand struct {
	words []byte // as the client has sent them, in RESP
	at    int    // where its reply belongs in request.after
	adds  bool   // it has an entry in requests.deferredAdds
}

func (d *deferredCommand) size() int { return cap(d.words) + int(unsafe.Sizeof(*d)) }

// leavesNoTrace reports whether no later command can tell that a command has run.
func leavesNoTrace(cmd *Command) bool { return cmd.Name == "publish" || isStateless(cmd) }

// deferCommand puts a local command behind the last request. It returns false if the command must be parked.
func (q *requests) deferCommand(cmd *Command, args, full [][]byte) bool {
	s := q.s
	unseen := cmd.IsAddJob || leavesNoTrace(cmd)
	if !unseen || q.sent < len(q.line) || !s.mayHoldReply() || q.mayNeedRules(cmd) || q.awaitsVote(cmd) {
		return false
	}
	if cmd.IsAddJob {
		queue := jobid.Hash16(full[1])
		if q.mayName(queue) { // they may make a list of it, whose jobs are added at the leader
			return false
		}
		q.deferredAdds = append(q.deferredAdds, queue)
	}
	last := q.line[len(q.line)-1]
	d := deferredCommand{resp.AppendArgs(nil, string(args[0]), args[1:]), len(last.after), cmd.IsAddJob}
	last.deferred = append(last.deferred, d)
	q.bytes += d.size()
	return true
}

// mayName reports whether a request may see the queue with a hash.
func (q *requests) mayName(queue uint16) bool {
	s := q.s
	return slices.ContainsFunc(q.line, func(r *request) bool {
		if r.reach == nil {
			r.reach = new(s.reachOf(r.cmd, q.fullWordsOf(r), r.tx))
		}
		return slices.Contains(r.reach.queues, queue)
	})
}

// awaitsDeferred reports whether a command must wait for the deferred ADDJOBs.
func (q *requests) awaitsDeferred(cmd *Command, full [][]byte) bool {
	s := q.s
	r := s.reachOf(cmd, full, s.tx)
	return r.afterAll || r.removes || slices.ContainsFunc(q.deferredAdds, r.dependsOn)
}

// runDeferred runs the commands behind a request that has its reply. It returns the part of r.after that follows their replies.
func (q *requests) runDeferred(r *request) (rest []byte) {
	s := q.s
	defer s.restore(s.save())
	s.tx = nil
	s.attempt = attempt{}
	s.Out.SetReplies(output.RepliesOn, output.SkipNone)
	s.lastTick = s.Ticks() // the wait does not count for the commands
	written := 0
	for _, d := range r.deferred {
		s.Out.Append(r.after[written:d.at])
		written = d.at
		q.bytes -= d.size()
		if d.adds {
			q.deferredAdds = q.deferredAdds[1:]
		}
		s.Out.BeginReply()
		args, _, _ := resp.CutCommand(d.words, nil)
		if cmd, full, refusal := s.admit(args); refusal != "" { // the user or the node may have changed
			s.Reply.Error(refusal)
		} else {
			s.run(cmd, full)
		}
	}
	return r.after[written:]
}
