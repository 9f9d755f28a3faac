package load

import (
	"bytes"
	"strconv"

	"github.com/disqo/disqo/server/resp"
)

// sorted is the protocol for a priority queue on a sorted set: ZADD adds a job, and BZPOPMIN or ZPOPMIN takes it away.
type sorted struct{ pops }

// scoreStride is a prime that scatters the scores, so that members are added all over the set.
const scoreStride = 61_813

func newSorted(o *Options, i int) protocol {
	l := newList(o, i).(*list)
	score := bytes.Repeat([]byte{'#'}, queueDigits)
	text := resp.AppendCommand(nil, "ZADD", o.Queue, string(score), string(make([]byte, o.Size)))
	l.adding = template{text: text, number: bytes.IndexByte(text, 0), to: bytes.LastIndex(text, score)}
	l.fetches = resp.AppendCommand(nil, "BZPOPMIN", o.Queue, strconv.Itoa(fetchWaitMS/1000))
	for range o.Depth - 1 {
		l.fetches = resp.AppendCommand(l.fetches, "ZPOPMIN", o.Queue)
	}
	return sorted{pops{l}}
}

func (s sorted) add(out []byte, number uint64) []byte {
	return s.adding.append(out, number, number*scoreStride)
}

func (s sorted) fetched(b []byte, take func(id, body []byte) error) (int, error) {
	r := parser{b: b}
	if r.null() {
		return r.used()
	}
	switch r.head('*') {
	case 0:
		return r.used()
	case 3: // the reply to BZPOPMIN names the set
		r.bulk()
	}
	member := r.bulk()
	r.bulk()
	if r.ok() {
		r.err = take(member, member)
	}
	return r.used()
}
