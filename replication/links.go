package replication

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

const (
	// Longest time to establish a link.
	handshakeTime = 5 * time.Second

	// Longest time that Close spends on sending what waits.
	closeTime = 300 * time.Millisecond

	defaultOutboxBytes = 64 << 20
	defaultOutboxAge   = 5 * time.Second
	defaultMaxFrame    = 8 << 20
)

// Options connect Links to the node that they belong to. All functions except Greeted, Opened and Memory are required. They may be called
// from any goroutine.
type Options struct {
	// Self returns how the node introduces itself. Kinds must be set. If Versions is empty, only Version is spoken.
	// Session is overwritten.
	Self func() Hello
	// Dial connects to a node. It returns when ctx ends, at the latest. See also ErrNoAddress.
	Dial func(ctx context.Context, id nodeset.ID) (net.Conn, error)
	// Heard is called when a node has introduced itself on an inbound link, before the first Receive from this link.
	// The node may not be a peer.
	Heard func(h Hello, remote net.Addr)
	// Greeted is called with each hello of a node of this cluster, on a link in either direction, and before Heard. outdated says
	// that the node gets no link, because its version is too old.
	Greeted func(id nodeset.ID, outdated bool)
	// Opened is called before the first frame of an inbound link. From then on, what the node posts is not dropped for lack of a link.
	Opened func(from nodeset.ID, session uint64)
	// Receive gets the frames from a peer whose type is FirstType or higher, up to MaxRun of one type in a call. The calls for one peer
	// come one at a time, in the order of sending. The payloads are valid only until Receive returns. session identifies the
	// connection: it is the LinkState.Session at the peer.
	Receive func(from nodeset.ID, session uint64, typ byte, payloads ...[]byte)
	// Changed is called when an outbound link was opened or closed, when a peer was silent for Timeout, when a
	// silent peer answers again, and when LinkState.Refused changes. It must not block.
	Changed func()
	// Now returns milliseconds of a monotonic clock, more than 0. Post calls it, so it must not take locks that
	// callers of Post hold.
	Now func() unit.Millis
	// Timeout returns how long a peer may be silent.
	Timeout func() time.Duration
	// Memory returns what peers are told about the node's memory: used bytes and their limit, or 0 if there is no
	// limit. If Memory is nil, both are 0.
	Memory func() (used, most int64)

	OutboxBytes int           // most bytes that wait for a peer; 0 = 64 MiB
	OutboxAge   time.Duration // longest time that a frame waits, or that a write makes no progress; 0 = 5 s
	MaxFrame    int           // largest length of a frame from a peer; 0 = 8 MiB
	Log         *slog.Logger  // nil = no log
}

// Links are the connections between this node and its peers. A node sends messages only on connections that it has
// dialled itself. So each pair of nodes has two connections. On each of them, only frames of the links go back, such
// as hellos and pongs. Safe for concurrent use.
type Links struct {
	o     Options
	lines *admission.Lines
	ctx   context.Context // ends with Close
	stop  context.CancelFunc

	peers atomic.Pointer[NodeMap[*peer]] // replaced while mu is held

	started   int64                      // Unix nanoseconds; see AskForTwin
	suspended atomic.Pointer[suspension] // nil, except between Suspend and Resume; set while mu is held

	framesSent, framesReceived atomic.Int64
	bytesSent, bytesReceived   atomic.Int64

	wg           sync.WaitGroup // call Add only while mu is held and closed is false
	mu           sync.Mutex
	closed       bool
	inbound      map[nodeset.ID]*inboundNode
	inboundCount int // inbound links of all nodes

	pending *admission.ConnLimit // inbound connections whose node is not known yet
}

// NewLinks returns Links without peers. The caller must call Close.
func NewLinks(o Options) *Links {
	if o.OutboxBytes == 0 {
		o.OutboxBytes = defaultOutboxBytes
	}
	if o.OutboxAge == 0 {
		o.OutboxAge = defaultOutboxAge
	}
	if o.MaxFrame == 0 {
		o.MaxFrame = defaultMaxFrame
	}
	l := &Links{o: o, lines: admission.NewLines(o.Log), inbound: map[nodeset.ID]*inboundNode{}, pending: admission.NewConnLimit(maxPendingPerHost, maxPending)}
	l.started = time.Now().UnixNano()
	l.ctx, l.stop = context.WithCancel(context.Background())
	l.peers.Store(NewNodeMap[*peer](nil))
	l.wg.Go(l.checkPeers)
	return l
}

// SetPeers sets the nodes to keep links to. Links to other nodes are closed. Peers without a link are dialled at
// once. The node's own id is ignored.
func (l *Links) SetPeers(ids []nodeset.ID) {
	self := l.o.Self().ID
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	old := l.peers.Load().All
	peers := make(map[nodeset.ID]*peer, len(ids))
	for _, id := range ids {
		if id == self || peers[id] != nil {
			continue
		}
		p := old[id]
		if p != nil {
			p.dialNow(false)
		} else {
			p = newPeer(l, id)
			l.wg.Go(p.run)
		}
		peers[id] = p
	}
	l.peers.Store(NewNodeMap(peers))
	for id, p := range old {
		if peers[id] == nil {
			p.stop()
		}
	}
}

// Accept takes over an inbound connection. Its first byte is 'D' and is still unread. Accept returns at once.
func (l *Links) Accept(nc net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		nc.Close()
		return
	}
	l.pending.Add(nc)
	l.wg.Go(func() { l.serveInbound(nc) })
}

// peer returns a peer, or nil if the node is not a peer.
func (l *Links) peer(id nodeset.ID) *peer {
	p, _ := l.peers.Load().Get(&id)
	return p
}

// CloseWhenRead sends all that waits. It returns when the peers have read everything, or when ctx ends. From now on,
// Post returns false and no peer is dialled. The caller must call Close next.
//
// The peers close the connections, after they have read everything. If this node closed a connection that has unread
// data, the kernel would reset it and drop what is on its way.
func (l *Links) CloseWhenRead(ctx context.Context) {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	var wg sync.WaitGroup
	for _, p := range l.peers.Load().All {
		wg.Go(func() { p.drain(ctx) })
	}
	wg.Wait()
}

// Renew replaces the connections for which stale returns true. It returns when they have ended, after a second at
// most; until then their frames are received. The nodes that dialled them dial again. No posted frame is lost if both
// nodes manage this in time. stale must not block.
func (l *Links) Renew(stale func(net.Conn) bool) {
	ctx, cancel := context.WithTimeout(l.ctx, renewTime)
	defer cancel()
	var wg sync.WaitGroup
	for _, p := range l.peers.Load().All {
		if k := p.link.Load(); k != nil && stale(k.nc) {
			wg.Go(func() { k.renew(ctx) })
		}
	}
	l.mu.Lock()
	for _, n := range l.inbound {
		if in := n.newest; in != nil && stale(in.nc) { // nil: the node's last link is just ending
			wg.Go(func() { in.renew(ctx) })
		}
	}
	l.mu.Unlock()
	wg.Wait()
}

// isClosed reports whether CloseWhenRead or Close was called, so that no peer is dialled any more.
func (l *Links) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// Close closes all links and waits for all goroutines. Before that, it sends what waits, for example acknowledgements
// that clients were promised. What takes longer than closeTime is lost. But Close always waits until a Waiter
// returns.
func (l *Links) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	l.CloseWhenRead(ctx)
	l.stop()
	l.wg.Wait()
}

// Stats returns what was sent and received over all links. Frames of the links themselves are included.
func (l *Links) Stats() (framesSent, framesReceived, bytesSent, bytesReceived int64) {
	return l.framesSent.Load(), l.framesReceived.Load(), l.bytesSent.Load(), l.bytesReceived.Load()
}

// countSent counts whole frames that were sent.
func (l *Links) countSent(frames, bytes int64) {
	l.framesSent.Add(frames)
	l.bytesSent.Add(bytes)
}

// fill reads once from a connection, and counts the bytes.
func (l *Links) fill(r *frameReader) error {
	n, err := r.fill()
	l.bytesReceived.Add(int64(n))
	return err
}

// hello returns how the node introduces itself now.
func (l *Links) hello(session uint64) Hello {
	h := l.o.Self()
	if h.Versions == [2]uint8{} {
		h.Versions = [2]uint8{Version, Version}
	}
	h.Session = session
	return h
}

// logSource returns a peer as the source of log lines.
func logSource(id nodeset.ID) admission.Source { return admission.Known(hexID(id)) }

func newSession() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}
