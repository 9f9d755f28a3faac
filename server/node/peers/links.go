package peers

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"time"

	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A link loses nothing while it lasts. So the store sends each copy once, and again only after a link was replaced
// (store/internal/protocol/copy_sending.go). This file notices when that has happened.

func (p *Peers) newLinks(o *Options) Links {
	options := replication.Options{
		Self: p.hello, Receive: o.Receive, Now: p.clock.Now, Timeout: p.Bus.Timeout, Memory: p.node.Memory, Log: p.Bus.Log,
		Heard: p.receiveHello, Opened: p.noteOpen, Changed: p.node.UpdateView, MaxFrame: maxFrame,
		Dial: func(ctx context.Context, id nodeset.ID) (net.Conn, error) {
			return p.Bus.Dial(ctx, hex.EncodeToString(id[:]))
		},
	}
	if p.Bus.Greeted != nil {
		options.Greeted = func(id nodeset.ID, outdated bool) { p.Bus.Greeted(hex.EncodeToString(id[:]), outdated) }
	}
	if p.Bus.Links != nil {
		return p.Bus.Links(options)
	}
	return replication.NewLinks(options)
}

// Link returns the state of the link to a peer.
func (p *Peers) Link(peer nodeset.Node) replication.LinkState { return p.Links.State(p.Index.ID(peer)) }

// smallFrame is the size in bytes that most messages of Send fit in.
const smallFrame = 64

// Send posts a message to some peers, and reports whether all links have taken it. If wait is not nil, the message waits for it.
func (p *Peers) Send(to nodeset.Set, kind wire.Kind, encode func([]byte) []byte, wait replication.LogWait) bool {
	if to.Empty() {
		return true
	}
	frame := replication.AppendFrame(make([]byte, 0, smallFrame), byte(kind), encode)
	taken := true
	for number := range to.Each {
		taken = p.Links.Post(p.Index.ID(number), frame, wait) && taken
	}
	return taken
}

// receiveHello handles the hello of a link that a node has opened.
//
// Invariant: this node knows of the peer's restart before it handles a message of the new process.
func (p *Peers) receiveHello(h replication.Hello, _ net.Addr) {
	if peer := p.Sender(h.ID); peer != nil {
		p.NoteSession(peer, h.Session)
	}
	p.NoteLink(h.ID, h.Boot)
	if p.Bus.Heard != nil {
		p.Bus.Heard(hex.EncodeToString(h.ID[:]), h.Host, int(h.Port), int(h.BusPort))
	}
}

// NoteLink is called when a peer has opened a link to this node, before its first message. Now that node knows this one, and can
// answer. Before, it may have ignored what this node said.
func (p *Peers) NoteLink(id nodeset.ID, startID uint64) {
	var restarted nodeset.Set
	p.mu.Lock()
	if m := p.members[id]; m != nil {
		if m.heardID != 0 && m.heardID != startID {
			restarted = nodeset.Of(m.number)
			m.mayHaveRestarted = true
		}
		m.away = true
		m.stopped = false
		m.heardID = startID
		m.heardAt = p.clock.Now()
		p.relinked = append(p.relinked, m.number)
		p.resumeNeeded.Store(true)
	}
	p.mu.Unlock()
	p.node.LinkOpened(id, restarted)
}

// NoteSession makes the node forget what a peer has asked for over its earlier links. It may have restarted, and never send a message.
func (p *Peers) NoteSession(peer *Sender, session uint64) {
	if peer.session.Load() != session && peer.session.Swap(session) != session {
		p.node.NewSession(peer.Number)
	}
}

// noteOpen is called when a peer has begun to use a new link to this node. Its hello is too early: until the peer has our
// answer to that, it drops what it would send.
func (p *Peers) noteOpen(id nodeset.ID, session uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.members[id]; m != nil {
		m.inSession = session
		m.away = true // its answers to an earlier check of the copies may be lost
		p.resumeNeeded.Store(true)
	}
}

// LinkWait is how long two nodes may take to make both links after one has learned of the other, in milliseconds.
const LinkWait = 2000

// Linking returns the peers that cannot answer yet, but probably will in a moment: they or this node have just started, or have
// lost a link. A peer runs a command that it gets before it has its own link to this node, but drops the answer.
func (p *Peers) Linking(now unit.Millis) nodeset.Set {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.view.Load()
	linking := v.Restarted.And(v.Responsive())
	for _, m := range p.ordered {
		if now >= max(m.timeoutFrom, m.heardAt)+LinkWait {
			continue
		}
		if peer, _ := p.senders.Load().Get(&m.id); !v.Responsive().Has(m.number) || !m.hasOpened(peer.session.Load()) {
			linking = linking.With(m.number)
		}
	}
	return linking.Minus(v.Gone)
}

// hasOpened reports whether a peer has begun to use its latest link to this node. session is 0 if none is known.
func (m *member) hasOpened(session uint64) bool {
	if m.heardAt == 0 { // a link that is older than the member is known only from its messages
		return session != 0
	}
	return session == m.inSession
}

// BlockedLinks returns the direction in which this node's links have not worked for d. Simulated links are never blocked.
func (p *Peers) BlockedLinks(d time.Duration) replication.Direction {
	if links, ok := p.Links.(*replication.Links); ok {
		return links.Blocked(d)
	}
	return replication.Neither
}

// SuspendLinks closes all links until ResumeLinks, so that the peers treat this node as silent. since is how long it has not
// worked.
func (p *Peers) SuspendLinks(reason string, since time.Duration) {
	if links, ok := p.Links.(*replication.Links); ok {
		links.Suspend(reason, unit.Millis(since.Milliseconds()))
	}
}

// ResumeLinks lets the node open and accept links again.
func (p *Peers) ResumeLinks() {
	if links, ok := p.Links.(*replication.Links); ok {
		links.Resume()
	}
}

// AskForTwin asks the node at the other end of nc whether another process uses this node's id. It always closes nc.
func (p *Peers) AskForTwin(ctx context.Context, nc net.Conn) (replication.TwinAnswer, error) {
	if links, ok := p.Links.(*replication.Links); ok {
		return links.AskForTwin(ctx, nc)
	}
	return replication.TwinAnswer{}, errors.Join(errors.ErrUnsupported, nc.Close())
}

// Links carry messages between a node and its peers. *replication.Links implements them and documents the methods.
type Links interface {
	SetPeers(ids []nodeset.ID)
	Post(to nodeset.ID, frames []byte, wait replication.LogWait) bool
	PostBatched(to nodeset.ID, frames []byte, wait replication.LogWait) bool
	State(id nodeset.ID) replication.LinkState
	HasCapacity(to nodeset.ID) bool
	Room(to nodeset.ID) int
	Stats() (framesSent, framesReceived, bytesSent, bytesReceived int64)
	CloseWhenRead(ctx context.Context)
	Close()
}

// maxFrame is the largest message of a peer, in bytes: the largest job that the configuration allows, and its other
// fields.
const maxFrame = 512<<20 + 1<<20

// hello returns how this node introduces itself to a peer.
func (p *Peers) hello() replication.Hello {
	h := replication.Hello{ID: p.Self.NodeID(), Cluster: p.Bus.Name, Leaving: p.Self.Leaving(), Boot: p.Self.StartID, Kinds: uint8(wire.LastKind)}
	host, port, busPort := p.Bus.Address()
	h.Host = host
	h.Port = uint16(port)
	h.BusPort = uint16(busPort)
	return h
}

// AcceptLink takes over a connection that a peer has opened to this node.
func (p *Peers) AcceptLink(nc net.Conn) {
	links, ok := p.Links.(*replication.Links)
	if !ok {
		_ = nc.Close()
		return
	}
	links.Accept(nc)
}

// RenewLinks replaces the connections for which stale returns true; see [replication.Links.Renew].
func (p *Peers) RenewLinks(stale func(net.Conn) bool) {
	if links, ok := p.Links.(*replication.Links); ok {
		links.Renew(stale)
	}
}

// State is what a node knows about the link to a peer. Times are milliseconds of the node's clock.
type State struct {
	Verdict  verdict.Verdict
	Linked   bool
	Stale    bool        // the peer is silent, if only for seconds; see verdict.Evidence.IsStale
	Suspect  bool        // the peer has been silent for longer than the timeout
	PingSent unit.Millis // when the oldest ping without an answer was sent, 0 if there is none
	Pong     unit.Millis // when the last answer came, 0 if there was none
	RTT      time.Duration
	Outbox   int // bytes that wait to be sent

	MemoryUsed, MemoryMax int64 // bytes, as the peer said last; MemoryMax is 0 if it has no limit or did not say
}

// State returns what is known about the link to a peer.
func (p *Peers) State(id string) (st State) {
	if p.Links == nil {
		return st
	}
	l := p.Links.State(ParseID(id))
	st = State{
		Linked: l.Up, PingSent: l.PingSent, Pong: l.Pong, RTT: l.RTT, Outbox: l.Outbox,
		MemoryUsed: l.MemoryUsed, MemoryMax: l.MemoryMax,
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.members[ParseID(id)]; m != nil {
		st.Stale = m.stale
		st.Suspect = m.suspect
		st.Verdict = m.verdict
	}
	return st
}

// LinkStats returns how many messages and bytes the links have sent and received.
func (p *Peers) LinkStats() (sent, received, bytesSent, bytesReceived int64) {
	if p.Links == nil {
		return 0, 0, 0, 0
	}
	return p.Links.Stats()
}

// maxLinkWait limits how long SettleLinks waits until all messages are sent.
const maxLinkWait = 500 * time.Millisecond

// SettleLinks waits until all messages to peers are sent and read, but at most one and a half seconds.
func (p *Peers) SettleLinks() {
	if p.Links == nil {
		return
	}
	for end := time.Now().Add(maxLinkWait); time.Now().Before(end); time.Sleep(time.Millisecond) {
		waiting := 0
		for id := range p.senders.Load().All {
			waiting += p.Links.State(id).Outbox
		}
		if waiting == 0 {
			break
		}
	}
	p.RenewLinks(func(net.Conn) bool { return true }) // connections end when everything is read
}
