package node

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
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
	// AskWait is how long a node waits for answers.
	AskWait = 2 * time.Second

	askRecheck = 50 * time.Millisecond // how often a wait looks whether the links are still there
	askBacklog = 16 << 20              // bytes; a message waits while more than this waits for its link

	questionsMax = 4096 // requests of other nodes that wait or run
	answeringMax = 16   // of these, those that run
)

var errAsk = errors.New("node: ASK is cut short, or of an unknown kind")

// asks has the open requests of this node, and counts those of others.
type asks struct {
	mu      sync.Mutex
	last    uint64
	waiting map[uint64]request

	onQuestion func(*Question) bool
	open       quota
	answering  chan struct{} // has an element for each further Question that may run
	posting    sync.Mutex    // held from the look at an outbox until the message is in it
}

// request is a request that waits for its answer.
type request struct {
	to      store.NodeID
	answers chan<- answer // has space for it
}

// answer is the end of a request. data is nil after a refusal.
type answer struct {
	from store.NodeID
	data []byte
}

func (a *asks) init(startID uint64, onQuestion func(*Question) bool) {
	a.last = startID // an answer to the previous process must not fit
	a.waiting, a.onQuestion, a.answering = map[uint64]request{}, onQuestion, make(chan struct{}, answeringMax)
	a.open.max.Store(questionsMax)
	for range answeringMax {
		a.answering <- struct{}{}
	}
}

// PeerIDs returns the ids of all other nodes, dead ones included, in order.
func (n *Node) PeerIDs() []string {
	ids := n.Names(n.peers.view.Load().Known)
	slices.Sort(ids)
	return ids
}

// Ask sends each of some peers its request, calls meanwhile, and then waits for up to AskWait. Both maps are by the id of the
// node. A node that does not answer is missing in the result. Ask does not wait for nodes that are known to be silent, or too
// old. It must not be called in a Hold, unless there are no requests.
func (n *Node) Ask(requests map[string][]byte, meanwhile func()) map[string][]byte {
	a, deadline := &n.asking, n.DeadlineIn(AskWait)
	answers, open := make(chan answer, len(requests)), map[store.NodeID]string{}
	for _, name := range slices.Sorted(maps.Keys(requests)) {
		to, data := nodeID(name), requests[name]
		if !n.mayAnswer(to) {
			continue
		}
		number := a.begin(request{to, answers})
		defer a.end(to, number)
		if n.postAsk(to, opRequest, number, data, deadline) {
			open[to] = name
		}
	}
	meanwhile()
	return n.awaitAnswers(open, answers, deadline)
}

// awaitAnswers waits for the answers of the nodes in open, which has their ids as text.
func (n *Node) awaitAnswers(open map[store.NodeID]string, answers chan answer, deadline Deadline) map[string][]byte {
	got := make(map[string][]byte, len(open))
	for len(open) > 0 {
		if m, ok := receiveBy(n.DeadlineIn(askRecheck), answers); ok {
			if name, awaited := open[m.from]; awaited && m.data != nil {
				got[name] = m.data
			}
			delete(open, m.from)
		} else if len(answers) == 0 {
			maps.DeleteFunc(open, func(id store.NodeID, _ string) bool { return !n.peers.links.State(id).Up || deadline.Passed() })
		}
	}
	return got
}

// mayAnswer reports whether it is worth asking a peer.
func (n *Node) mayAnswer(id store.NodeID) bool {
	link := n.peers.links.State(id)
	silent := link.PingSent != 0 && n.clock.Now()-link.PingSent > AskWait.Milliseconds()
	return link.Up && !silent
}

// begin notes a request, and returns its number.
func (a *asks) begin(r request) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last++
	a.waiting[a.last] = r
	return a.last
}

// end forgets a request to a node, and returns the channel for its answer: nil if there is no such request.
func (a *asks) end(to store.NodeID, number uint64) chan<- answer {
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
func (n *Node) postAsk(to store.NodeID, op byte, number uint64, data []byte, deadline Deadline) bool {
	frame := replication.AppendFrame(make([]byte, 0, replication.FrameOverhead+askHead+len(data)), byte(wire.KindAsk), func(dst []byte) []byte {
		return append(binary.LittleEndian.AppendUint64(append(dst, op), number), data...)
	})
	post := func() bool {
		n.asking.posting.Lock()
		defer n.asking.posting.Unlock()
		return n.peers.links.State(to).Outbox <= askBacklog && n.peers.links.Post(to, frame, nil)
	}
	posted := false
	deadline.Poll(func() bool {
		posted = post()
		linkIsGone := op == opRequest && !n.peers.links.State(to).Up // that for an answer may be just about to begin
		return posted || linkIsGone
	})
	return posted
}

// receiveAsk handles a request or an answer.
func (n *Node) receiveAsk(from store.NodeID, payload []byte) error {
	if len(payload) < askHead || payload[0] < opRequest || payload[0] > opRefusal {
		return errAsk
	}
	a, op, number := &n.asking, payload[0], binary.LittleEndian.Uint64(payload[1:])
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
		if a.onQuestion(&Question{n: n, from: from, number: number, request: data, deadline: n.DeadlineIn(AskWait)}) {
			return nil
		}
		a.open.Give()
	}
	n.postAsk(from, opRefusal, number, nil, n.DeadlineIn(0))
	return nil
}

// Question is the request of another node.
type Question struct {
	n        *Node
	from     store.NodeID
	number   uint64
	request  []byte
	deadline Deadline
}

// Answer calls work with the request, and sends the result; nil is a refusal. It must be called once. It waits while many
// others run, and does not call work if the other node has given up by then.
func (q *Question) Answer(work func(request []byte) []byte) {
	a := &q.n.asking
	defer a.open.Give()
	if _, mayRun := receiveBy(q.deadline, a.answering); !mayRun {
		return
	}
	defer func() { a.answering <- struct{}{} }()
	op, data := byte(opAnswer), work(q.request)
	if data == nil {
		op = opRefusal
	}
	q.n.postAsk(q.from, op, q.number, data, q.deadline)
}
