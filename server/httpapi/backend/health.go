package backend

import (
	"sync"
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/httpapi"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// HealthPart is the name of the part AnswerHealth.
const HealthPart = "health"

// healthLasts is how long the answer of a peer is shown. It covers a round that waits for a frozen peer.
const healthLasts = 5 * time.Second

// The last word in the reply of AnswerHealth.
const (
	wordSick  = "sick"
	wordWorks = "works"
)

// peerHealth has the latest answers of the peers.
type peerHealth struct {
	mu      sync.Mutex
	asking  bool
	at      time.Time
	answers map[string]httpapi.Health // never modified
}

// healthOf returns what INFO says about the health of this node.
func healthOf(b *broker.Broker) httpapi.Health {
	name, reason, sick := b.Health()
	return httpapi.Health{Name: name, Reason: reason, Sick: sick}
}

// AnswerHealth tells the dashboard of a peer the name and the reason of this node's health, and whether the node is sick.
func AnswerHealth(s *session.Session, _ [][]byte) {
	health := healthOf(s.Broker)
	state := wordWorks
	if health.Sick {
		state = wordSick
	}
	s.Reply.Array(3)
	s.Reply.BulkString(health.Name)
	s.Reply.BulkString(health.Reason)
	s.Reply.BulkString(state)
}

// PeerHealth implements httpapi.Broker.
func (b *Backend) PeerHealth() map[string]httpapi.Health {
	h := &b.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.asking && b.BeginRequest() {
		h.asking = true
		go b.askHealth()
	}
	if time.Since(h.at) > healthLasts {
		return nil
	}
	return h.answers
}

// askHealth renews the answers. Nodes of 0.7 give none. It counts as a request, so a stop waits for it.
func (b *Backend) askHealth() {
	defer b.EndRequest()
	peers := b.Broker.Node.Peers
	answers := map[string]httpapi.Health{}
	for id, reply := range session.AskPeers(b.Broker, peers.Names(peers.View().Responsive()), HealthPart) {
		words, _, ok := resp.CutCommand(reply, nil)
		if ok && len(words) >= 3 && len(words[0]) > 0 {
			answers[id] = httpapi.Health{Name: string(words[0]), Reason: string(words[1]), Sick: string(words[2]) == wordSick}
		}
	}
	h := &b.health
	h.mu.Lock()
	defer h.mu.Unlock()
	h.asking = false
	h.at = time.Now()
	h.answers = answers
}
