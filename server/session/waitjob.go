package session

import (
	"bytes"
	"sync/atomic"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/pubsub"
	"github.com/disqo/disqo/server/resp"
)

const errTooManyWatches Fault = "ERR clients wait for too many jobs; try again later, or at another node (at most 65536 in a shard, and only while maxmemory has space)"

// jobWait is a WAITJOB that waits. It is a subscriber of the job's channel, on which only the broker publishes.
type jobWait struct {
	sub     *pubsub.Subscriber
	user    *acl.User              // as it was when the wait began
	until   int64                  // when it times out, in milliseconds; 0: never
	outcome atomic.Pointer[string] // nil until the job ends
}

// WaitJob replies how a job ended. If it has not ended, it waits for that at most timeout milliseconds, 0: without a
// limit. After that, the reply is null.
func (s *Session) WaitJob(id *node.ID, timeout int64) {
	w := &jobWait{user: s.User()}
	if timeout > 0 {
		w.until = s.Node.Now() + timeout
	}
	if err := s.mayWatch(*id); err != nil {
		s.Fail(err)
		return
	}
	w.sub = pubsub.NewSubscriber(2, func(frame []byte) {
		message := messageOf(frame)
		w.outcome.CompareAndSwap(nil, &message)
		s.wake()
	})
	w.sub.Rights = func() pubsub.Rights { return w.user }
	if err := s.PubSub.Subscribe(w.sub, pubsub.Channel, broker.JobChannel(id)); err != nil {
		s.Fail(err)
		return
	}
	outcome, ok := s.watch(id)
	switch {
	case !ok:
		s.Fail(errTooManyWatches)
	case outcome != node.Lives:
		s.Logged.Add(s.Node.Logged())
		s.Reply.BulkString(outcomeWord(broker.OutcomeText(outcome, "")))
	case s.InExec:
		s.Reply.Null()
	default:
		s.jobWait = w
		return
	}
	s.PubSub.Leave(w.sub)
}

// messageOf returns the message in a frame that was pushed to a subscriber of a channel.
func messageOf(frame []byte) string {
	v, _ := resp.ReadReply(bytes.NewReader(frame), resp.ReplyLimits{Line: len(frame), Bulk: len(frame), Array: 3, Depth: 1})
	words, _ := v.([]any)
	if len(words) != 3 {
		return ""
	}
	text, _ := words[2].([]byte)
	return string(text)
}

// outcomeWord returns the first word of a message about the end of a job.
func outcomeWord(message string) string {
	word, _, _ := bytes.Cut([]byte(message), []byte(" "))
	return string(word)
}

// settleJobWait replies to the waiting WAITJOB if its job has ended, or if its time is over.
func (s *Session) settleJobWait() bool {
	w := s.jobWait
	switch outcome := w.outcome.Load(); {
	case outcome != nil && s.lostRightsOf(w.user):
		s.Fail(ErrRightsLost)
	case outcome != nil:
		s.Logged.Add(s.Node.Logged())
		s.Reply.BulkString(outcomeWord(*outcome))
	case w.until != 0 && s.Node.Now() >= w.until, s.stopped:
		s.Reply.Null()
	default:
		return false
	}
	s.endJobWait()
	return true
}

func (s *Session) endJobWait() {
	s.PubSub.Leave(s.jobWait.sub)
	s.jobWait = nil
}
