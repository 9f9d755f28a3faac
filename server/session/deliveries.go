package session

import (
	"github.com/disqo/disqo/server/forward/message"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store/jobid"
)

// Delivery is a job in a reply. If the reply does not arrive, the job returns to its queue.
type Delivery struct {
	id         jobid.ID
	lease      int64
	heldToken  int64 // its token, if the job returns when the connection ends; otherwise 0
	turn       uint8
	popped     bool   // the job is acknowledged when its reply has arrived
	forwarded  bool   // the leader has delivered it
	start, end uint64 // the position of its bytes among all replies to the client
}

// ID returns the id of the job.
func (d *Delivery) ID() *jobid.ID { return &d.id }

// Return returns the job to its queue.
func (d *Delivery) Return(n *node.Node) {
	if d.forwarded {
		n.Leader.GiveBack(&d.id, d.lease, d.turn)
	} else {
		n.Queues.Return(&d.id, d.lease, d.turn)
	}
}

// ReturnsJobs reports whether Close will return a job to its queue although the kernel may still send its reply.
func (s *Session) ReturnsJobs(sent, arrived uint64) bool {
	for i := range s.sent {
		if d := &s.sent[i]; d.end > arrived && d.end <= sent && !d.id.AtMostOnce() {
			return true
		}
	}
	return false
}

// Unconfirmed returns the number of jobs in replies that may not have arrived.
func (s *Session) Unconfirmed() int { return len(s.sent) }

// TakeUnconfirmed returns the jobs in replies that may not have arrived. The caller must return them to their queues if
// they do not arrive.
func (s *Session) TakeUnconfirmed() []Delivery {
	sent := s.sent
	s.sent = nil
	return sent
}

// UsualUnconfirmed is how many deliveries a connection may collect before it must call Confirm. A session keeps the memory for
// that many and one more reply.
const (
	UsualUnconfirmed = 128
	sentKept         = UsualUnconfirmed + 32
)

// Confirm records how many bytes of the replies have arrived at the client.
func (s *Session) Confirm(arrived uint64) {
	k := 0
	for k < len(s.sent) && s.sent[k].end <= arrived {
		k++
	}
	if k == 0 || !s.endPops(s.sent[:k]) {
		return
	}
	if s.sent = s.sent[:copy(s.sent, s.sent[k:])]; len(s.sent) == 0 && cap(s.sent) > sentKept {
		s.sent = nil
	}
}

func (d *Delivery) append(b []byte) []byte {
	return message.AppendNumbers(message.AppendText(b, d.id[:]), uint64(d.lease), uint64(d.turn), message.NumberOf(d.popped), d.start, d.end, uint64(d.heldToken))
}

func readDelivery(f *message.Reader) (d Delivery) {
	copy(d.id[:], f.Text())
	d.lease, d.turn, d.popped, d.start, d.end = int64(f.Number()), uint8(f.Number()), f.Flag(), f.Number(), f.Number()
	d.heldToken, d.forwarded = int64(f.Number()), true
	return d
}
