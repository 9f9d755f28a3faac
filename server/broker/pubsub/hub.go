package pubsub

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/internal/glob"
	"github.com/disqo/disqo/server/resp"
)

// Kind is the kind of a subscription.
type Kind int

// The kinds of subscriptions.
const (
	Channel Kind = iota // one channel
	Pattern             // all channels that match a glob pattern

	// The same for clients of sentinel-port. They get only what TellEvent sends, and nothing that is published.
	EventChannel
	EventPattern
	kinds
)

// The subscriptions of one client take at most namesMax bytes: the names, and subscriptionBytes for each.
const (
	namesMax          = 16 << 20
	subscriptionBytes = 256
)

// ErrTooMany means that a client has too many subscriptions.
var ErrTooMany = errors.New("the channels and patterns of one client take too much memory; use patterns, or more connections (the limit is 16 MiB, with 256 bytes for each name, and is fixed)")

// Rights say which queues a client may hear about.
type Rights interface {
	// Every reports whether it may access all queues.
	Every() bool
	// Queues reports whether it may access a job that is in one of these queues.
	Queues(names []string) bool
}

// Audience reports whether a client gets a message for a subscription of this kind.
type Audience func(Kind, Rights) bool

// Subscriber is a client with its subscriptions. The Hub protects its fields.
type Subscriber struct {
	// Rights returns the present rights of the client, for PublishTo. It is called from any goroutine, and must not block.
	// Set it before the first subscription.
	Rights func() Rights
	// Attach gets the attachment of a message for a channel before the message, if it is set. It must not block.
	Attach func(attachment []byte)

	push   func(frame []byte)
	proto  int
	names  [kinds]map[string]struct{}
	counts [kinds]atomic.Int32 // the sizes of names; any goroutine may read them
	bytes  int                 // see namesMax
	ended  int                 // subscriptions that have ended since names were made
}

// NewSubscriber returns a client without subscriptions that uses RESP2 or RESP3. push gets each message as the client
// shall receive it. It must not block, and must not keep the frame.
func NewSubscriber(proto int, push func(frame []byte)) *Subscriber {
	return &Subscriber{push: push, proto: proto, names: [kinds]map[string]struct{}{{}, {}, {}, {}}}
}

// Count returns the number of subscriptions of a kind. Any goroutine may call it.
func (s *Subscriber) Count(kind Kind) int { return int(s.counts[kind].Load()) }

// Total returns the number of subscriptions. Any goroutine may call it.
func (s *Subscriber) Total() int {
	return s.Count(Channel) + s.Count(Pattern) + s.Count(EventChannel) + s.Count(EventPattern)
}

// Hub has all subscriptions of a node. The zero value is ready to use. Its methods may be called from any goroutine.
// All subscribers get messages in the same order.
type Hub struct {
	// OnChange is called under the lock when the number of subscribers of a name has changed. It may be nil.
	OnChange func(kind Kind, name string, clients int)

	mu          sync.Mutex
	subscribers [kinds]map[string]map[*Subscriber]struct{} // by the name of the channel or pattern; no empty maps
	matchers    glob.Index[matcher]                        // for each pattern among the subscribers
	clients     int                                        // with subscriptions
}

// matcher is a pattern in the form in which each message is matched with it.
type matcher struct {
	pattern, simplified string
	clients             map[*Subscriber]struct{} // the same map as in Hub.subscribers
}

// addMatcher is called for the first subscriber of a pattern. The caller holds the lock.
func (h *Hub) addMatcher(pattern string) {
	m := &matcher{pattern, pattern, h.subscribers[Pattern][pattern]}
	if short := glob.Simplify(pattern); len(short) < len(pattern)/2 { // otherwise a second copy is not worth its memory
		m.simplified = short
	}
	h.matchers = h.matchers.With(pattern, m)
}

// Subscribe adds a subscription, unless the client has it already.
func (h *Hub) Subscribe(s *Subscriber, kind Kind, name string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, ok := s.names[kind][name]; ok {
		return nil
	}
	size := len(name) + subscriptionBytes
	if s.bytes+size > namesMax {
		return ErrTooMany
	}
	if s.Total() == 0 {
		h.clients++
	}
	s.bytes += size
	s.names[kind][name] = struct{}{}
	s.counts[kind].Add(1)
	if h.subscribers[kind] == nil {
		h.subscribers[kind] = map[string]map[*Subscriber]struct{}{}
	}
	if h.subscribers[kind][name] == nil {
		h.subscribers[kind][name] = map[*Subscriber]struct{}{}
		if kind == Pattern {
			h.addMatcher(name)
		}
	}
	h.subscribers[kind][name][s] = struct{}{}
	h.changed(kind, name)
	return nil
}

func (h *Hub) changed(kind Kind, name string) {
	if h.OnChange != nil {
		h.OnChange(kind, name, len(h.subscribers[kind][name]))
	}
}

// Each calls begin, and then yield with each name that has subscribers, until that returns false. Nothing changes meanwhile.
func (h *Hub) Each(begin func(), yield func(kind Kind, name string, clients int) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	begin()
	for kind, names := range h.subscribers {
		for name, clients := range names {
			if !yield(Kind(kind), name, len(clients)) {
				return
			}
		}
	}
}

// Unsubscribe removes a subscription, if the client has it. When it returns, push was called for the last message.
func (h *Hub) Unsubscribe(s *Subscriber, kind Kind, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.remove(s, kind, name)
}

// remove does the same as Unsubscribe. The caller holds the lock.
func (h *Hub) remove(s *Subscriber, kind Kind, name string) {
	if _, ok := s.names[kind][name]; !ok {
		return
	}
	delete(s.names[kind], name)
	s.counts[kind].Add(-1)
	s.bytes -= len(name) + subscriptionBytes
	s.ended++
	if s.ended > 2*s.Total()+keptNames {
		s.shrink()
	}
	if s.Total() == 0 {
		h.clients--
	}
	delete(h.subscribers[kind][name], s)
	if len(h.subscribers[kind][name]) == 0 {
		delete(h.subscribers[kind], name)
		if kind == Pattern {
			h.matchers = h.matchers.With(name, nil)
		}
	}
	h.changed(kind, name)
}

// Leave removes all subscriptions of a client.
func (h *Hub) Leave(s *Subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for kind := range s.names {
		for name := range s.names[kind] {
			h.remove(s, Kind(kind), name)
		}
	}
}

// Names returns the channels or patterns of a client, sorted.
func (h *Hub) Names(s *Subscriber, kind Kind) [][]byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	return sortedKeys(s.names[kind], func(string) bool { return true })
}

// SetProtocol sets the version of RESP for further messages to a client.
func (h *Hub) SetProtocol(s *Subscriber, proto int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.proto = proto
}

// Publish gives a message to all subscribers. It returns how often it did so: a client gets the message once for its
// channel, and once for each pattern that matches.
func (h *Hub) Publish(channel, message []byte) (receivers int) {
	return h.PublishTo(channel, message, nil)
}

// PublishTo sends a message to the subscribers in an audience, and returns how many got it. With a nil Audience, all get the
// message.
func (h *Hub) PublishTo(channel, message []byte, to Audience) (receivers int) {
	return h.PublishWith(channel, message, nil, to)
}

// PublishWith sends an audience a message with an attachment, which must not change any more. Only subscribers with Attach get it.
func (h *Hub) PublishWith(channel, message, attachment []byte, to Audience) (receivers int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.clients == 0 {
		return 0
	}
	name := string(channel)
	clients := to.among(Channel, h.subscribers[Channel][name])
	if attachment != nil {
		for s := range clients {
			if s.Attach != nil {
				s.Attach(attachment)
			}
		}
	}
	receivers = send(clients, "message", name, message)
	h.matchers.Candidates(channel, func(m *matcher) {
		if glob.Match(m.simplified, name) {
			receivers += send(to.among(Pattern, m.clients), "pmessage", m.pattern, channel, message)
		}
	})
	return receivers
}

// among returns the clients that belong to the audience.
func (a Audience) among(kind Kind, clients map[*Subscriber]struct{}) map[*Subscriber]struct{} {
	if a == nil {
		return clients
	}
	some := maps.Clone(clients)
	maps.DeleteFunc(some, func(s *Subscriber, _ struct{}) bool { return !a(kind, s.Rights()) })
	return some
}

// Tell gives a message of a channel to one subscriber.
func (h *Hub) Tell(s *Subscriber, channel, message string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	send(map[*Subscriber]struct{}{s: {}}, "message", channel, []byte(message))
}

// send pushes a message to some clients. It is encoded at most once for each version of RESP.
func send(clients map[*Subscriber]struct{}, kind, name string, rest ...[]byte) int {
	frames := [...]resp.Reply{{Proto: 2}, {Proto: 3}}
	for s := range clients {
		frame := &frames[s.proto-2]
		if frame.B == nil {
			frame.Push(2 + len(rest))
			frame.BulkString(kind)
			frame.BulkString(name)
			for _, word := range rest {
				frame.Bulk(word)
			}
		}
		s.push(frame.B)
	}
	return len(clients)
}

// Channels returns the channels that have subscribers and match all of the glob patterns, sorted. Subscribers of
// patterns do not count.
func (h *Hub) Channels(patterns ...[]byte) [][]byte {
	short := make([]string, len(patterns))
	for i, p := range patterns {
		short[i] = glob.Simplify(string(p))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return sortedKeys(h.subscribers[Channel], func(name string) bool {
		return !slices.ContainsFunc(short, func(p string) bool { return !glob.Match(p, name) })
	})
}

// Subscribers returns how many clients have subscribed to a channel. Subscribers of patterns do not count.
func (h *Hub) Subscribers(channel string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.subscribers[Channel][channel])
}

// Stats are the numbers of channels and patterns that have subscribers, and of clients with subscriptions.
type Stats struct{ Channels, Patterns, Clients int }

// Stats returns the current numbers.
func (h *Hub) Stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Stats{Channels: len(h.subscribers[Channel]), Patterns: len(h.subscribers[Pattern]), Clients: h.clients}
}

func sortedKeys[V any](m map[string]V, want func(string) bool) (keys [][]byte) {
	for key := range m {
		if want(key) {
			keys = append(keys, []byte(key))
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys
}
