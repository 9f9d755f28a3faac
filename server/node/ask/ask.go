package ask

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node asks others for their parts of a command about the whole cluster (ASK). This file carries requests and answers;
// package session knows what they mean. Nothing is repeated: a node whose answer is lost counts as silent. A message has
//
//	op 1 | number of the request 8 | data
const (
	opRequest = 1 + iota
	opAnswer
	opRefusal // the node cannot answer now

	askHead = 1 + 8
)

const (
	// Wait is how long a node waits for answers.
	Wait = 2 * time.Second

	askRecheck = 50 * time.Millisecond // how often a wait looks whether the links are still there
	askBacklog = 16 << 20              // bytes; a message waits while more than this waits for its link

	questionsMax = 4096 // requests of other nodes that wait or run
	answeringMax = 16   // of these, those that run
)

var errAsk = errors.New("node: ASK is cut short, or of an unknown kind")

// Asker has the open requests of this node, and counts those of others.
type Asker struct {
	clock      clock.Clock
	waits      *clock.Waits
	peers      *peers.Peers
	onQuestion func(*Question) bool

	mu      sync.Mutex
	last    uint64
	waiting map[uint64]request

	open      shards.Quota
	answering chan struct{} // has an element for each further Question that may run
	posting   sync.Mutex    // held from the look at an outbox until the message is in it
}

// New returns the Asker of a node.
func New(c clock.Clock, w *clock.Waits, p *peers.Peers, onQuestion func(*Question) bool) *Asker {
	a := &Asker{clock: c, waits: w, peers: p, onQuestion: onQuestion}
	a.last = p.Self.StartID // an answer to the previous process must not fit
	a.waiting, a.answering = map[uint64]request{}, make(chan struct{}, answeringMax)
	a.open.SetMax(questionsMax)
	for range answeringMax {
		a.answering <- struct{}{}
	}
	return a
}

// request is a request that waits for its answer.
type request struct {
	to      nodeset.ID
	answers chan<- answer // has space for it
}

// answer is the end of a request. data is nil after a refusal.
type answer struct {
	from nodeset.ID
	data []byte
}

// Ask sends each of some peers its request, calls meanwhile, and then waits for up to Wait. Both maps are by the id of the
// node. A node that does not answer is missing in the result. Ask does not wait for nodes that are known to be silent, or too
// old. It must not be called in a Hold, unless there are no requests.
func (a *Asker) Ask(requests map[string][]byte, meanwhile func()) map[string][]byte {
	deadline := a.waits.DeadlineIn(Wait)
	answers, open := make(chan answer, len(requests)), map[nodeset.ID]string{}
	for _, name := range slices.Sorted(maps.Keys(requests)) {
		to, data := peers.ParseID(name), requests[name]
		if !a.mayAnswer(to) {
			continue
		}
		number := a.begin(request{to, answers})
		defer a.end(to, number)
		if a.postAsk(to, opRequest, number, data, deadline) {
			open[to] = name
		}
	}
	meanwhile()
	return a.awaitAnswers(open, answers, deadline)
}

// awaitAnswers waits for the answers of the nodes in open, which has their ids as text.
func (a *Asker) awaitAnswers(open map[nodeset.ID]string, answers chan answer, deadline clock.Deadline) map[string][]byte {
	got := make(map[string][]byte, len(open))
	for len(open) > 0 {
		if m, ok := clock.ReceiveBy(a.waits.DeadlineIn(askRecheck), answers); ok {
			if name, awaited := open[m.from]; awaited && m.data != nil {
				got[name] = m.data
			}
			delete(open, m.from)
		} else if len(answers) == 0 {
			maps.DeleteFunc(open, func(id nodeset.ID, _ string) bool { return !a.peers.Links.State(id).Up || deadline.Passed() })
		}
	}
	return got
}

// mayAnswer reports whether it is worth asking a peer.
func (a *Asker) mayAnswer(id nodeset.ID) bool {
	link := a.peers.Links.State(id)
	silent := link.PingSent != 0 && a.clock.Now()-link.PingSent > Wait.Milliseconds()
	return link.Up && !silent
}

// begin notes a request, and returns its number.
func (a *Asker) begin(r request) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last++
	a.waiting[a.last] = r
	return a.last
}

// end forgets a request to a node, and returns the channel for its answer: nil if there is no such request.
func (a *Asker) end(to nodeset.ID, number uint64) chan<- answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.waiting[number]
	if r.to != to {
		return nil
	}
	delete(a.waiting, number)
	return r.answers
}

// postAsk sends a message, and reports whether it did. It waits until deadline for a link that has space, so that large
// answers never keep jobs from being copied.
func (a *Asker) postAsk(to nodeset.ID, op byte, number uint64, data []byte, deadline clock.Deadline) bool {
	frame := replication.AppendFrame(make([]byte, 0, replication.FrameOverhead+askHead+len(data)), byte(wire.KindAsk), func(dst []byte) []byte {
		return append(binary.LittleEndian.AppendUint64(append(dst, op), number), data...)
	})
	post := func() bool {
		a.posting.Lock()
		defer a.posting.Unlock()
		return a.peers.Links.State(to).Outbox <= askBacklog && a.peers.Links.Post(to, frame, nil)
	}
	posted := false
	deadline.Poll(func() bool {
		posted = post()
		linkIsGone := op == opRequest && !a.peers.Links.State(to).Up // that for an answer may be just about to begin
		return posted || linkIsGone
	})
	return posted
}

// Receive handles a request or an answer.
//
// Invariant: it never waits. A request that the node cannot take is refused at once.
func (a *Asker) Receive(from nodeset.ID, payload []byte) error {
	if len(payload) < askHead || payload[0] < opRequest || payload[0] > opRefusal {
		return errAsk
	}
	op, number := payload[0], binary.LittleEndian.Uint64(payload[1:])
	var data []byte
	if op != opRefusal {
		data = append([]byte{}, payload[askHead:]...)
	}
	if op != opRequest {
		if answers := a.end(from, number); answers != nil {
			answers <- answer{from, data}
		}
		return nil
	}
	if a.open.Take() {
		if a.onQuestion(&Question{asker: a, from: from, number: number, request: data, deadline: a.waits.DeadlineIn(Wait)}) {
			return nil
		}
		a.open.Give()
	}
	a.postAsk(from, opRefusal, number, nil, a.waits.DeadlineIn(0))
	return nil
}

// Question is the request of another node.
type Question struct {
	asker    *Asker
	from     nodeset.ID
	number   uint64
	request  []byte
	deadline clock.Deadline
}

// Answer calls work with the request, and sends the result; nil is a refusal. It must be called once. It waits while many
// others run, and does not call work if the other node has given up by then.
func (q *Question) Answer(work func(request []byte) []byte) {
	defer q.asker.open.Give()
	if _, mayRun := clock.ReceiveBy(q.deadline, q.asker.answering); !mayRun {
		return
	}
	defer func() { q.asker.answering <- struct{}{} }()
	op, data := byte(opAnswer), work(q.request)
	if data == nil {
		op = opRefusal
	}
	q.asker.postAsk(q.from, op, q.number, data, q.deadline)
}
