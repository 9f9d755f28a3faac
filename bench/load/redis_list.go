package load

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/disqo/disqo/server/resp"
)

// list is the protocol for a Redis list as a reliable queue, as described in the documentation of Redis. LPUSH adds a
// job. LMOVE delivers it and moves it to a list of the consumer. LREM acknowledges it by removing it from there. The
// body is also the id.
type list struct {
	adding  template
	fetches []byte
	wait    []byte // WAIT for the replicas; nil if no copies are wanted
	depth   int
	work    string // name of the consumer's own list
}

func newList(o *Options, i int) protocol {
	l := &list{depth: o.Depth, work: fmt.Sprintf("%s.work.%d", o.Queue, i)}
	l.adding.text = resp.AppendCommand(nil, "LPUSH", o.Queue, string(make([]byte, o.Size)))
	l.adding.number = bytes.IndexByte(l.adding.text, 0)
	l.fetches = resp.AppendCommand(nil, "BLMOVE", o.Queue, l.work, "RIGHT", "LEFT", strconv.Itoa(fetchWaitMS/1000))
	for range o.Depth - 1 {
		l.fetches = resp.AppendCommand(l.fetches, "LMOVE", o.Queue, l.work, "RIGHT", "LEFT")
	}
	if o.Copies > 1 { // without a timeout, WAIT replies only when enough replicas have the jobs
		l.wait = resp.AppendCommand(nil, "WAIT", strconv.Itoa(o.Copies-1), "0")
	}
	return l
}

func (l *list) greet(out []byte, _ bool) ([]byte, int) { return out, 0 }
func (l *list) greeted(b []byte) (int, error)          { return 0, unexpected(b) }

func (l *list) add(out []byte, number uint64) []byte { return l.adding.append(out, number, 0) }

func (l *list) confirm(out []byte) ([]byte, int) {
	if l.wait == nil {
		return out, 0
	}
	return append(out, l.wait...), 1
}

func (l *list) added(b []byte) (int, error) {
	r := parser{b: b}
	r.head(':') // length of the list, or number of replicas
	return r.used()
}

func (l *list) fetch(out []byte) ([]byte, int) { return append(out, l.fetches...), l.depth }

func (l *list) fetched(b []byte, take func(id, body []byte) error) (int, error) {
	r := parser{b: b}
	if r.null() {
		return r.used()
	}
	if body := r.bulk(); r.ok() {
		r.err = take(body, body)
	}
	return r.used()
}

func (l *list) ack(out []byte, ids [][]byte) ([]byte, int) {
	for i := range ids {
		out = commandWithIDs(out, ids[i:i+1], "LREM", l.work, "1")
	}
	return out, len(ids)
}

func (l *list) acked(b []byte, _ int) (int, error) { return integer(b, 1) }
