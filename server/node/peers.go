package node

import (
	"context"
	"encoding/hex"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// Bus connects a node to its peers. Its functions may be called from any goroutine.
type Bus struct {
	// Name is the name of the cluster. Nodes of other clusters are refused.
	Name string
	// Zone is the zone of this node; "" means none.
	Zone string
	// Joins says that the node expects peers. It serves no list until it has found them, or Timeout has passed.
	Joins bool
	// Dial opens a connection to a peer.
	Dial func(ctx context.Context, id string) (net.Conn, error)
	// Heard is called when a peer says its address. It may be nil.
	Heard func(id, host string, port, busPort int)
	// Published is called with each message that a peer has published. The bytes are valid during the call. It may be nil.
	Published func(channel, message []byte)
	// EachSubscription calls begin, and then yield with each channel and pattern of this node's clients, until that returns
	// false. It may be nil.
	EachSubscription func(begin func(), yield func(pattern bool, name string, clients int) bool)
	// Address returns the address of this node for its peers.
	Address func() (host string, port, busPort int)
	// Timeout returns how long a peer may be silent before it is suspected to be dead.
	Timeout func() time.Duration
	// Log may be nil: then nothing is logged.
	Log *slog.Logger
	// Links makes the links. If it is nil, they are connections that Dial opens.
	Links func(replication.Options) Links
}

// ErrNoAddress is the error of Bus.Dial if it did not try to connect.
var ErrNoAddress = replication.ErrNoAddress

// Links carry messages between a node and its peers. *replication.Links implements them and documents the methods.
type Links interface {
	SetPeers(ids []store.NodeID)
	Post(to store.NodeID, frames []byte, wait replication.LogWait) bool
	PostBatched(to store.NodeID, frames []byte, wait replication.LogWait) bool
	State(id store.NodeID) replication.LinkState
	HasCapacity(to store.NodeID) bool
	Room(to store.NodeID) int
	Stats() (framesSent, framesReceived, bytesSent, bytesReceived int64)
	CloseWhenRead(ctx context.Context)
	Close()
}

// Peer is another node of the cluster.
type Peer struct {
	ID      string
	Zone    string // "" if it has none
	Failed  bool   // the cluster says that it is dead
	Leaving bool   // it leaves the cluster and takes no copies
}

// peers are the other nodes and the links to them.
type peers struct {
	bus   Bus
	links Links                      // nil if the node never has peers
	index *replication.NodeIndex     // numbers the nodes
	size  atomic.Int64               // number of nodes in the cluster, this one included
	view  atomic.Pointer[store.View] // which peers can be reached; see updateView

	senders atomic.Pointer[replication.NodeMap[*sender]] // the members

	mu        sync.Mutex
	members   map[store.NodeID]*member
	viewTime  int64    // when updateView ran last, ms
	back      []uint16 // peers that can be reached again; see checkCopies
	returned  []uint16 // those of them that had been lost
	relinked  []uint16 // peers whose links began or ended; see relink
	removed   []uint16 // nodes that left the cluster and may still be holders of jobs; see forgetRemoved
	restarted []uint16 // peers that have restarted; see resumeCopies

	resumeNeeded atomic.Bool  // upkeep must call resumeCopies
	checkNeeded  atomic.Bool  // upkeep must call checkCopies
	lostAfter    atomic.Int64 // see SetRepair
	repairRate   atomic.Int64
	repairLeft   int64 // bytes that the last repairCopies did not use, or less than 0 if it used too many
	catchUp      catchUp
	takeover     takeover
	renewals     renewals
	resetMu      sync.RWMutex // held for writing during Reset

	invalid      atomic.Int64     // messages that no node can have sent
	unknownKinds atomic.Int64     // messages of kinds that this version does not know
	warnings     *admission.Lines // limits the log lines about peers

	publishing  sync.Mutex   // held by Publish
	unpublished atomic.Int64 // see Unpublished
	audiences   audiences
}

// member is a peer with what this node knows about it.
type member struct {
	Peer
	number      uint16 // in the node index
	timeoutFrom int64  // silence before this time does not count, ms
	suspect     bool   // silent for longer than the timeout
	startID     uint64 // changes when the peer restarts; 0 if unknown
	heardID     uint64 // the startID with which it last opened a link to this node
	heardAt     int64  // when that was, ms
	session     uint64 // of the link to the peer; 0 without a link
	failedAt    int64  // when it failed, ms; 0: it did not
	lost        bool   // it failed so long ago that its copies are replaced
	away        bool   // it could not be reached, or one of the two links is new

	inSession  uint64   // of the latest link that the peer has used
	copiedOver sessions // when resendCopies last ran

	link replication.LinkState // when the view was made
	lead peerLead
}

// sender is a peer that sends messages to this node.
type sender struct {
	number  uint16        // in the node index
	session atomic.Uint64 // of its latest link
	reused  wire.Reused   // only for receive
}

// maxFrame is the largest message of a peer, in bytes: the largest job that the configuration allows, and its other
// fields.
const maxFrame = 512<<20 + 1<<20

func (n *Node) initPeers(bus *Bus) {
	p := &n.peers
	p.index = replication.NewNodeIndex(nodeID(n.ID()))
	p.members = map[store.NodeID]*member{}
	p.senders.Store(replication.NewNodeMap[*sender](nil))
	p.view.Store(&store.View{})
	p.size.Store(1)
	p.warnings = admission.NewLines(nil)
	if bus == nil {
		return
	}
	p.bus, p.warnings = *bus, admission.NewLines(bus.Log)
	newLinks := bus.Links
	if newLinks == nil {
		newLinks = func(o replication.Options) Links { return replication.NewLinks(o) }
	}
	p.links = newLinks(replication.Options{
		Self: n.hello, Receive: n.receive, Now: n.clock.Now, Timeout: bus.Timeout, Memory: n.memory, Log: bus.Log,
		Dial: func(ctx context.Context, id store.NodeID) (net.Conn, error) {
			return bus.Dial(ctx, hex.EncodeToString(id[:]))
		},
		Heard: func(h replication.Hello, remote net.Addr) {
			if peer, ok := p.senders.Load().Get(h.ID); ok {
				n.noteSession(peer, h.Session)
			}
			n.noteLink(h.ID, h.Boot)
			if bus.Heard != nil {
				bus.Heard(hex.EncodeToString(h.ID[:]), h.Host, int(h.Port), int(h.BusPort))
			}
		},
		Opened:   n.noteOpen,
		Changed:  n.updateView,
		MaxFrame: maxFrame,
	})
}

// noteLink is called when a peer has opened a link to this node, before its first message. Now that node knows this one,
// and can answer. Before, it may have ignored what this node said.
func (n *Node) noteLink(id store.NodeID, startID uint64) {
	p := &n.peers
	var restarted store.Set
	p.mu.Lock()
	if m := p.members[id]; m != nil {
		if m.heardID != 0 && m.heardID != startID {
			restarted = store.SetOf(m.number)
		}
		n.noteNewLink(m, !restarted.Empty())
		m.away, m.heardID, m.heardAt = true, startID, n.clock.Now()
		p.relinked = append(p.relinked, m.number)
		p.resumeNeeded.Store(true)
	}
	p.mu.Unlock()
	if n.readLinks(); !restarted.Empty() {
		n.stats.Restarted(id)
		n.findStranded(restarted)
	}
}

// noteSession forgets what a peer has asked for over its earlier links. It may have restarted, and never send a message.
func (n *Node) noteSession(peer *sender, session uint64) {
	if peer.session.Load() != session && peer.session.Swap(session) != session {
		n.onEachShard(func(s *store.Shard, _ int64, _ *store.Effects) { s.NewLink(peer.number) })
	}
}

// nodeID converts an id from its 40 hexadecimal digits.
func nodeID(id string) (out store.NodeID) {
	_, _ = hex.Decode(out[:], []byte(id))
	return out
}

// hello returns how this node introduces itself to a peer.
func (n *Node) hello() replication.Hello {
	h := replication.Hello{ID: nodeID(n.ID()), Cluster: n.peers.bus.Name, Leaving: n.Leaving(), Boot: n.startID, Kinds: uint8(wire.LastKind)}
	host, port, busPort := n.peers.bus.Address()
	h.Host, h.Port, h.BusPort = host, uint16(port), uint16(busPort)
	return h
}

// AcceptLink takes over a connection that a peer has opened to this node.
func (n *Node) AcceptLink(nc net.Conn) {
	links, ok := n.peers.links.(*replication.Links)
	if !ok {
		_ = nc.Close()
		return
	}
	links.Accept(nc)
}

// RenewLinks replaces the connections for which stale returns true; see [replication.Links.Renew].
func (n *Node) RenewLinks(stale func(net.Conn) bool) {
	if links, ok := n.peers.links.(*replication.Links); ok {
		links.Renew(stale)
	}
}

// SetPeers sets the other nodes of the cluster, dead ones included. A node that is no longer in the list has left the
// cluster: it does not count as a holder of jobs any more.
func (n *Node) SetPeers(list []Peer) {
	n.peers.resetMu.RLock()
	defer n.peers.resetMu.RUnlock()
	n.setPeers(list)
}

// setPeers is SetPeers with resetMu held.
func (n *Node) setPeers(list []Peer) {
	p := &n.peers
	p.mu.Lock()
	members := make(map[store.NodeID]*member, len(list))
	known, senders := p.senders.Load().All, make(map[store.NodeID]*sender, len(list))
	ids := make([]store.NodeID, 0, len(list))
	for _, peer := range list {
		ids = append(ids, nodeID(peer.ID))
	}
	indexed := p.index.Members(ids)
	linked := ids[:0]
	for i, peer := range list {
		id, number := ids[i], indexed[i]
		if number == store.Self { // this node, or there are too many nodes
			continue
		}
		m := p.members[id]
		if m == nil {
			m = &member{number: number, timeoutFrom: n.clock.Now(), away: true} // its link may be older
		}
		m.Peer = peer
		members[id] = m
		if senders[id] = known[id]; senders[id] == nil {
			senders[id] = &sender{number: number}
		}
		linked = append(linked, id)
	}
	for id, m := range p.members {
		if members[id] == nil {
			p.removed = append(p.removed, m.number)
			n.forgetFollower(m)
		}
	}
	slices.Sort(p.removed) // the order of a map is random, and simulations must be repeatable
	isMember := func(number uint16) bool { return members[p.index.ID(number)] != nil }
	p.removed = slices.DeleteFunc(p.removed, isMember) // a removed node may have joined again
	p.members = members
	p.senders.Store(replication.NewNodeMap(senders))
	p.size.Store(int64(1 + len(members)))
	p.mu.Unlock()
	if p.links != nil {
		p.links.SetPeers(linked)
	}
	n.updateView()
	n.timers.reschedule(0)
}

// ForgetHolder removes a node that is not a peer from the holders of all jobs. It died before this node joined, so this
// node knows it only from jobs. It returns false if no job or message has named it.
func (n *Node) ForgetHolder(id string) bool {
	p := &n.peers
	number, ok := p.index.Find(nodeID(id))
	if !ok || number == store.Self {
		return false
	}
	p.mu.Lock()
	p.removed = append(p.removed, number)
	p.mu.Unlock()
	n.timers.reschedule(0)
	return true
}

// Reset removes all peers, jobs and queues, and gives the node another id unless id is "".
func (n *Node) Reset(id string, logged *LogPos) error {
	n.peers.resetMu.Lock()
	defer n.peers.resetMu.Unlock()
	n.setPeers(nil)
	if err := n.Flush(logged); err != nil {
		return err
	}
	if id != "" {
		n.SetID(id)
	}
	n.peers.mu.Lock()
	n.peers.removed = nil
	n.peers.mu.Unlock()
	n.peers.index.Reset(nodeID(n.ID()))
	n.updateView() // the leader has another id
	return nil
}
