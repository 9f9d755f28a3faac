package output

import (
	"slices"

	"github.com/disqo/disqo/replication/forward/message"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Delivery is a job in a reply. If the reply does not arrive, the job returns to its queue.
type Delivery struct {
	id         jobid.ID
	Lease      unit.Millis // when the lease ends, in milliseconds
	HeldToken  int64       // its token, if the job returns when the connection ends; otherwise 0
	Turn       uint8       // the number of this delivery of the job
	Popped     bool        // the job is acknowledged when its reply has arrived
	forwarded  bool        // the leader has delivered it
	start, end uint64      // the offsets of its bytes
}

// NewDelivery returns the delivery of a job that was written to another buffer, between two offsets; see AppendWithJobs.
func NewDelivery(j *model.Job, start, end uint64, popped bool) Delivery {
	return Delivery{id: j.ID, Lease: j.NextQueue, Turn: j.DeliverySeq, Popped: popped, start: start, end: end}
}

// Span returns the offsets of the job's bytes.
func (d *Delivery) Span() (start, end uint64) { return d.start, d.end }

// EndsBy reports whether all bytes of the job are before an offset.
func (d *Delivery) EndsBy(offset uint64) bool { return d.end <= offset }

// shift moves the job. by wraps around for a move toward the front.
func (d *Delivery) shift(by uint64) {
	d.start += by
	d.end += by
}

// ID returns the id of the job.
func (d *Delivery) ID() *jobid.ID { return &d.id }

// Return returns the job to its queue.
func (d *Delivery) Return(n *node.Node) {
	if d.forwarded {
		n.Leader.GiveBack(&d.id, d.Lease, d.Turn)
	} else {
		n.Queues.Return(d.id, d.Lease, d.Turn)
	}
}

// Encode appends the delivery to a message from the leader to the client's node.
func (d *Delivery) Encode(b []byte) []byte {
	return message.AppendNumbers(message.AppendText(b, d.id[:]), uint64(d.Lease), uint64(d.Turn), message.NumberOf(d.Popped), d.start, d.end, uint64(d.HeldToken))
}

// ReadDelivery decodes a delivery that the leader has sent.
func ReadDelivery(f *message.Reader) (d Delivery) {
	copy(d.id[:], f.Text())
	d.Lease = unit.Millis(f.Number())
	d.Turn = uint8(f.Number())
	d.Popped = f.Flag()
	d.start = f.Number()
	d.end = f.Number()
	d.HeldToken = int64(f.Number())
	d.forwarded = true
	return d
}

// The values of the argument popped.
const (
	Popped    = true
	NotPopped = false
)

// Deliver records that the bytes since a position are a job. The result is valid until the deliveries change.
func (o *Buffer) Deliver(j *model.Job, from int, popped bool) *Delivery {
	o.deliveries = append(o.deliveries, NewDelivery(j, o.offset(from), o.offset(len(o.reply.B)), popped))
	if popped {
		o.pops++
	}
	return &o.deliveries[len(o.deliveries)-1]
}

// AppendWithJobs adds bytes from another buffer, in which they begin at offset. jobs has the next deliveries of that buffer. It
// records those that end in b, and returns their number.
func (o *Buffer) AppendWithJobs(b []byte, offset uint64, jobs []Delivery) (taken int) {
	by := o.offset(len(o.reply.B)) - offset
	o.Append(b)
	for ; taken < len(jobs) && jobs[taken].EndsBy(offset+uint64(len(b))); taken++ {
		d := jobs[taken]
		d.shift(by)
		o.deliveries = append(o.deliveries, d)
		if d.Popped {
			o.pops++
		}
	}
	return taken
}

// Deliveries returns the jobs in replies that may not have arrived, in order. The slice belongs to the buffer.
func (o *Buffer) Deliveries() []Delivery { return o.deliveries }

// BytesOf returns the part of the replies that has a job. It must not have been sent.
func (o *Buffer) BytesOf(d *Delivery) []byte {
	return o.reply.B[d.start-o.sentBytes : d.end-o.sentBytes]
}

// Unconfirmed returns the number of jobs in replies that may not have arrived.
func (o *Buffer) Unconfirmed() int { return len(o.deliveries) }

// TakeUnconfirmed returns the jobs in replies that may not have arrived. The caller must return them to their queues if
// they do not arrive.
func (o *Buffer) TakeUnconfirmed() []Delivery {
	sent := o.deliveries
	o.deliveries = nil
	return sent
}

// UsualUnconfirmed is how many deliveries a connection may collect before it must call Confirm. A session keeps the memory for
// that many and one more reply.
const (
	UsualUnconfirmed = 128
	sentKept         = UsualUnconfirmed + 32
)

// Confirm records how many bytes of the replies have arrived at the client.
func (o *Buffer) Confirm(arrived uint64) {
	k := 0
	for k < len(o.deliveries) && o.deliveries[k].end <= arrived {
		k++
	}
	if k == 0 || !o.AckPops(o.deliveries[:k]) {
		return
	}
	o.deliveries = o.deliveries[:copy(o.deliveries, o.deliveries[k:])]
	if len(o.deliveries) == 0 && cap(o.deliveries) > sentKept {
		o.deliveries = nil
	}
}

// smallBatch is how many pops are acknowledged at once, and for how many deliveries Forget keeps memory.
const smallBatch = 64

// AckPops acknowledges those of the arrived jobs that were popped. It returns false if the AOF has no space for that now.
func (o *Buffer) AckPops(arrived []Delivery) bool {
	if o.pops == 0 {
		return true
	}
	for part := range slices.Chunk(arrived, smallBatch) {
		o.ids = o.ids[:0]
		for i := range part {
			if part[i].Popped {
				o.ids = append(o.ids, part[i].id)
			}
		}
		if _, err := o.broker.Node.Queues.AckAll(o.ids, &shards.AOFPos{}); err != nil {
			return false
		}
		o.pops -= len(o.ids)
		for i := range part {
			part[i].Popped = false
		}
	}
	return true
}

// Pops returns how many popped jobs are not acknowledged yet.
func (o *Buffer) Pops() int { return o.pops }

// ReturnsJobs reports whether Close will return a job to its queue although the kernel may still send its reply.
func (o *Buffer) ReturnsJobs(sent, arrived uint64) bool {
	for i := range o.deliveries {
		if d := &o.deliveries[i]; d.end > arrived && d.end <= sent && !d.id.AtMostOnce() {
			return true
		}
	}
	return false
}

// Forget removes the first n deliveries, because another node is responsible for them now.
func (o *Buffer) Forget(n int) {
	o.deliveries = o.deliveries[:copy(o.deliveries, o.deliveries[n:])]
	if len(o.deliveries) == 0 && cap(o.deliveries) > smallBatch {
		o.deliveries = nil
	}
}

// ForgetIf removes those of the first n deliveries for which keepsLease is true, so that Close does not return their jobs.
func (o *Buffer) ForgetIf(n int, keepsLease func(Delivery) bool) {
	o.deliveries = append(slices.DeleteFunc(o.deliveries[:n], keepsLease), o.deliveries[n:]...)
}

// Close acknowledges the pops that have arrived, and returns the jobs that have not. An at-most-once job returns only if none of
// its bytes was sent. sent and arrived are offsets.
func (o *Buffer) Close(sent, arrived uint64) {
	for i := range o.deliveries {
		switch d := &o.deliveries[i]; {
		case d.end <= arrived:
			o.AckPops(o.deliveries[i : i+1])
		case !d.id.AtMostOnce() || d.start >= sent:
			d.Return(o.broker.Node)
		}
	}
}
