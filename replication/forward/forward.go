package forward

import (
	"maps"
	"slices"
	"sync"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Options connect a Mux to its node. The functions are called under the lock of the Mux, and must not block.
type Options struct {
	// Post sends a frame, which is head and data together. It returns false if there is no link.
	Post func(to nodeset.Node, head, data []byte) bool
	// HasRoom reports whether the link to a node takes a frame with so many bytes now.
	HasRoom func(to nodeset.Node, bytes int) bool
	// Accept is called with each stream that another node opens. It returns what wakes the owner of the stream, or nil if
	// the node takes no streams.
	Accept func(*Stream) (wake func())
	// Now returns the time in milliseconds.
	Now func() unit.Millis
	// FirstID is the id of the first stream. It must be random, so that no stream has the id of one before a restart.
	FirstID uint64
}

// Mux has the streams of a node. It is safe for concurrent use.
type Mux struct {
	o Options

	mu      sync.Mutex
	streams map[key]*Stream
	target  nodeset.Node // the node to which streams are opened; 0: none
	nextID  uint64
	origins map[nodeset.Node]*origin // the nodes that have opened streams
	starved []*Stream                // they wait for room on a link
	head    []byte                   // reused
}

// key identifies a stream.
type key struct {
	id       uint64
	peer     nodeset.Node
	accepted bool // the peer has opened it
}

// New returns a Mux without streams and target.
func New(o Options) *Mux {
	return &Mux{o: o, streams: map[key]*Stream{}, origins: map[nodeset.Node]*origin{}, nextID: o.FirstID}
}

// Open returns a new stream to the target, or nil if there is none. wake is called when the stream has changed. The caller
// must close it.
func (m *Mux) Open(wake func()) *Stream {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.target == 0 {
		return nil
	}
	m.nextID++
	s := &Stream{mux: m, key: key{id: m.nextID, peer: m.target}, wake: wake}
	m.streams[s.key] = s
	return s
}

// SetTarget sets the node to which streams are opened; 0: none. Once it has returned, the streams to other nodes send no
// more data, until their node is the target again. They still receive.
func (m *Mux) SetTarget(node nodeset.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.target
	m.target = node
	for _, s := range m.streamsOf(old) { // in order, because simulations must be repeatable
		if s.key.accepted || s.key.peer == node || s.muted {
			continue
		}
		s.muted = true
		if s.sent == 0 {
			s.end(Broken)
		}
	}
	for _, s := range m.streamsOf(node) {
		if s.muted {
			s.muted = false
			s.pumpAndWake()
		}
	}
}

// Break ends all streams to and from a node.
func (m *Mux) Break(node nodeset.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.streamsOf(node) {
		s.post(opReset, nil)
		s.end(Broken)
	}
}

// Probe is called when a link to or from a node is new. It finds the streams that have lost frames with the old one.
func (m *Mux) Probe(node nodeset.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.streamsOf(node) {
		if s.sent > 0 || s.key.accepted {
			s.post(opData, nil)
		}
	}
}

// streamsOf returns the streams to and from a node, in the same order in each simulation.
func (m *Mux) streamsOf(node nodeset.Node) []*Stream {
	list := slices.DeleteFunc(slices.Collect(maps.Values(m.streams)), func(s *Stream) bool { return s.key.peer != node })
	slices.SortFunc(list, func(a, b *Stream) int { return int(min(max(int64(a.key.id-b.key.id), -1), 1)) })
	return list
}

// Resume goes on with the streams for which a link had no room, and finds silent nodes. It must be called several times a second.
func (m *Mux) Resume() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checkOrigins()
	starved := m.starved
	m.starved = nil
	for _, s := range starved {
		s.starved = false
		s.pumpAndWake()
	}
}

// Accepted returns how many streams of other nodes are open.
func (m *Mux) Accepted() (count int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.origins {
		count += o.streams
	}
	return count
}

// Receive handles a frame of another node. It keeps no reference to it. An error says that no node sends such a frame.
func (m *Mux) Receive(from nodeset.Node, payload []byte) error {
	f, err := parseFrame(payload)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	k := key{id: f.id, peer: from, accepted: !f.fromAcceptor}
	s := m.streams[k]
	if opens := k.accepted && f.op == opData && f.offset == 0 && len(f.data) > 0; s == nil && opens {
		s = m.accept(k)
	}
	switch {
	case s != nil:
		s.receive(&f)
	case f.op == opData:
		(&Stream{mux: m, key: k}).post(opReset, nil)
	case k == pingKey(from):
		m.noteAnswer(from)
	}
	return nil
}

func (m *Mux) accept(k key) *Stream {
	s := &Stream{mux: m, key: k}
	s.wake = m.o.Accept(s)
	if s.wake == nil {
		return nil
	}
	m.streams[k] = s
	m.addAccepted(k.peer)
	return s
}
