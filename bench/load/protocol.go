package load

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/disqo/disqo/server/resp"
)

// protocol speaks to one kind of queue on one connection.
//
// The methods with a parameter out append a request to it. The methods with a parameter b parse the first reply in b.
// They return its length, or 0 if it is incomplete.
type protocol interface {
	// greet appends the first requests of a connection. It returns the number of lines in their replies.
	greet(out []byte, consumer bool) ([]byte, int)
	greeted(b []byte) (int, error)

	add(out []byte, number uint64) []byte
	added(b []byte) (int, error)

	// fetch appends a request for up to depth jobs. It returns the number of replies. The broker waits some time for
	// the first job, but not for the others.
	fetch(out []byte) ([]byte, int)
	fetched(b []byte, take func(id, body []byte) error) (int, error)

	// ack appends requests that acknowledge jobs. It returns the number of replies.
	ack(out []byte, ids [][]byte) ([]byte, int)
	acked(b []byte, jobs int) (int, error)
}

// talkative is a protocol whose server also sends what nobody has asked for.
type talkative interface {
	// skipUnasked returns the length of that at the beginning of b.
	skipUnasked(b []byte) int
}

// confirming is a protocol that can wait for the copies of a batch of jobs with a separate request.
type confirming interface {
	// confirm appends that request, if copies are wanted. It returns the number of replies, which added parses.
	confirm(out []byte) ([]byte, int)
}

// protocols has functions that return the protocol for connection i of a run.
var protocols = map[string]func(o *Options, i int) protocol{
	"disque": newDisque, "list": newList, "pops": newPops, "zset": newSorted, "stream": newStream, "beanstalkd": newBeanstalk, "nats": newNATS,
}

// Protocols are the names of the protocols.
var Protocols = slices.Sorted(maps.Keys(protocols))

// fetchWaitMS is how long a fetch waits for a job, in milliseconds.
const fetchWaitMS = 5000

// unexpected returns an error for a reply that must not come here.
func unexpected(b []byte) error {
	line, _ := cutLine(b[:min(len(b), 100)])
	if len(line) > 0 && line[0] == '-' {
		return fmt.Errorf("load: %w", resp.ErrorReply(line[1:]))
	}
	return fmt.Errorf("load: not the reply that was expected: %q", line)
}

// errNull is the error for a null instead of a string.
var errNull = errors.New("load: a null where a text was expected")

// template is a request in which only the number of the job and the number of the queue change.
type template struct {
	text       []byte
	number, to int // positions of the number of the job and of the queue; 0 if there is none
}

const queueDigits = 5 // digits of the number in a queue's name

// append appends the request for a job.
func (t *template) append(out []byte, number, queue uint64) []byte {
	start := len(out)
	out = append(out, t.text...)
	if t.number > 0 {
		binary.BigEndian.PutUint64(out[start+t.number:], number)
	}
	if t.to > 0 {
		putDigits(out[start+t.to:], queue)
	}
	return out
}

// putDigits writes the number of a queue or group.
func putDigits(b []byte, n uint64) {
	for i := queueDigits - 1; i >= 0; i-- {
		b[i] = byte('0' + n%10)
		n /= 10
	}
}
