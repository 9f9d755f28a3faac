package publish

import (
	"encoding/binary"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/glob"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// PUBLISH replies how many subscribers the cluster has. So each node tells its peers how many it has for each channel and
// pattern: all numbers over a new link, and then each change. SUBSCRIBE waits for the peers, so PUBLISH need not.

// A SUBSCRIBERS message is: step 1 | number 8 | name.
const (
	countsBegin  = iota // forget my numbers
	countChannel        // so many clients have subscribed to this channel
	countPattern        // or to this pattern
	countsAsk           // answer with this number
	countsHeard         // the answer

	countHead = 1 + 8
)

const (
	// countsWait is how long AwaitSubscribers waits.
	countsWait = 250 * time.Millisecond

	// The names of one peer take at most countBytesMax bytes, with countBytes for each. Further ones are not counted.
	countBytesMax = 32 << 20
	countBytes    = 64
)

// audiences has the subscribers of the peers.
type audiences struct {
	mu      sync.RWMutex
	of      map[nodeset.ID]*audience
	asked   uint64        // the number of the latest question
	answers chan struct{} // closed at the next answer; nil if nobody waits

	telling sync.Mutex            // guards told; it comes before all other locks of subscriptions
	told    map[nodeset.ID]uint64 // the session of the link over which a peer got all numbers
}

type audience struct {
	channels, patterns map[string]subscribed
	index              glob.Index[subscribed] // of patterns
	bytes              int
	heard              uint64 // the latest question that the peer has answered
}

type subscribed struct {
	clients int
	pattern string // in its short form
}

// AnnounceSubscribers tells the peers how many clients have subscribed to a channel or pattern. Calls must not overlap with each
// other, or with Bus.EachSubscription.
func (pb *Publisher) AnnounceSubscribers(pattern bool, name string, clients int) {
	for number := range pb.peers.View().Known.Each {
		pb.sendCount(pb.peers.Index.ID(number), countStep(pattern), uint64(clients), name)
	}
}

func countStep(pattern bool) byte {
	if pattern {
		return countPattern
	}
	return countChannel
}

// sendCount reports whether the peer has a link.
func (pb *Publisher) sendCount(to nodeset.ID, step byte, number uint64, name string) bool {
	links := pb.peers.Links
	if !links.State(to).Up {
		return false
	}
	return links.Post(to, replication.AppendFrame(nil, byte(wire.KindSubscribers), func(dst []byte) []byte {
		return append(binary.LittleEndian.AppendUint64(append(dst, step), number), name...)
	}), nil)
}

// Upkeep sends all numbers over new links, and forgets those of nodes that have left the cluster.
func (pb *Publisher) Upkeep() {
	a := &pb.audiences
	if pb.peers.Bus.EachSubscription == nil {
		return
	}
	a.telling.Lock()
	defer a.telling.Unlock()
	told := make(map[nodeset.ID]uint64, len(a.told))
	for number := range pb.peers.View().Known.Each {
		id := pb.peers.Index.ID(number)
		session := pb.peers.Links.State(id).Session
		if told[id] = a.told[id]; told[id] != session {
			pb.peers.Bus.EachSubscription(func() {
				if pb.sendCount(id, countsBegin, 0, "") {
					told[id] = session
				}
			}, func(pattern bool, name string, clients int) bool {
				return pb.sendCount(id, countStep(pattern), uint64(clients), name)
			})
		}
	}
	a.told = told
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.of, func(id nodeset.ID, _ *audience) bool {
		_, member := told[id]
		return !member
	})
}

// AwaitSubscribers waits until the peers have heard what AnnounceSubscribers has said. It does not wait for peers that do not
// answer, and not longer than countsWait.
func (pb *Publisher) AwaitSubscribers() {
	a, v := &pb.audiences, pb.peers.View()
	if v.Known.Empty() {
		return
	}
	pb.Upkeep() // a new link resets the numbers at its peer, which must not happen after the reply
	a.mu.Lock()
	a.asked++
	question := a.asked
	a.mu.Unlock()
	var asked []nodeset.ID
	for number := range v.Linked.Or(v.Leavers).Each {
		if id := pb.peers.Index.ID(number); pb.sendCount(id, countsAsk, question, "") {
			asked = append(asked, id)
		}
	}
	deadline := pb.waits.DeadlineIn(countsWait)
	for next := a.nextAnswer(asked, question); next != nil; next = a.nextAnswer(asked, question) {
		if _, answered := clock.ReceiveBy(deadline, next); !answered {
			return
		}
	}
}

// nextAnswer returns a channel that is closed at the next answer, or nil if all these peers have answered the question.
func (a *audiences) nextAnswer(peers []nodeset.ID, question uint64) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range peers {
		if peer := a.of[id]; peer == nil || peer.heard < question {
			if a.answers == nil {
				a.answers = make(chan struct{})
			}
			return a.answers
		}
	}
	return nil
}

// SubscribersElsewhere returns how often the linked peers deliver a message of a channel.
func (pb *Publisher) SubscribersElsewhere(channel []byte) (receivers int) {
	a, name := &pb.audiences, string(channel)
	a.mu.RLock()
	defer a.mu.RUnlock()
	for id, peer := range a.of {
		if peer.bytes == 0 || !pb.peers.Links.State(id).Up {
			continue
		}
		receivers += peer.channels[name].clients
		peer.index.Candidates(channel, func(s *subscribed) {
			if glob.Match(s.pattern, name) {
				receivers += s.clients
			}
		})
	}
	return receivers
}

var errCounts = errors.New("node: SUBSCRIBERS is cut short")

// ReceiveSubscribers handles a SUBSCRIBERS message.
//
// Invariant: when a question is answered, the numbers that came before it are counted.
func (pb *Publisher) ReceiveSubscribers(from nodeset.ID, payload []byte) error {
	if len(payload) < countHead {
		return errCounts
	}
	step, number, name := payload[0], binary.LittleEndian.Uint64(payload[1:]), payload[countHead:]
	if step == countsAsk {
		pb.sendCount(from, countsHeard, number, "")
		return nil
	}
	a := &pb.audiences
	a.mu.Lock()
	defer a.mu.Unlock()
	peer := a.of[from]
	if peer == nil {
		if peer = (&audience{}); a.of == nil {
			a.of = map[nodeset.ID]*audience{}
		}
		a.of[from] = peer
	}
	switch step {
	case countsBegin:
		*peer = audience{heard: peer.heard}
	case countChannel:
		peer.set(&peer.channels, string(name), subscribed{clients: int(uint32(number))})
	case countPattern:
		peer.setPattern(string(name), int(uint32(number)))
	case countsHeard:
		if peer.heard = max(peer.heard, number); a.answers != nil {
			close(a.answers)
			a.answers = nil
		}
	}
	return nil
}

func (a *audience) setPattern(pattern string, clients int) {
	a.set(&a.patterns, pattern, subscribed{clients, glob.Simplify(pattern)})
	if s, counted := a.patterns[pattern]; counted {
		a.index = a.index.With(pattern, &s)
	} else {
		a.index = a.index.With(pattern, nil)
	}
}

func (a *audience) set(counts *map[string]subscribed, name string, s subscribed) {
	size := countBytes + len(name) + len(s.pattern)
	if _, known := (*counts)[name]; known {
		delete(*counts, name)
		a.bytes -= size
	}
	switch {
	case a.bytes == 0 && s.clients == 0:
		a.channels, a.patterns = nil, nil // a map does not shrink
	case s.clients > 0 && a.bytes+size <= countBytesMax:
		if *counts == nil {
			*counts = map[string]subscribed{}
		}
		(*counts)[name], a.bytes = s, a.bytes+size
	}
}
