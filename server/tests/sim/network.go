package sim

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

const (
	nodeTimeout  = 5 * second // after it a node suspects a silent peer, and closes the link
	stallTimeout = 5 * second // after it TCP gives up a connection on which nothing arrives
	pingInterval = second / 2
)

// network is the network between the nodes, and what gossip tells them.
type network struct {
	s            *sim
	cuts         map[[2]int]unit.Millis // from which node to which nothing arrives, and since when
	rejected     map[[2]int]unit.Millis // between which nodes a firewall resets TCP, and since when; the lower number first
	extraLatency map[[2]int]int64       // from which node to which messages are slow, milliseconds
	bandwidth    map[int]int64          // of each link from a node, bytes per second; 0: no limit
	forgotten    map[int]bool           // nodes that are removed from the cluster
	ended        map[int]int            // of each node, the last process whose end its kernel has seen
	faults       map[[2]int]*faultLog   // of each pair of nodes, the lower number first
	hasRosters   bool                   // each node has its own idea of the members; see membership.go
	changed      bool                   // gossip has news
	lastPeers    []peerNews             // what gossip last told each node
	sessions     uint64                 // connections so far

	traffic traffic

	afterArrival func(wire.Kind) // called when a message has reached a node; may be nil

	spareFrames  spares[[]byte]
	spareBatches spares[*batch]
	replyText    []byte // buffer of conn.receive

	messages, bytes           int64 // sent so far, about jobs
	statsMessages, statsBytes int64 // sent so far, about the statistics of queues
}

func (n *network) init(s *sim) {
	n.s = s
	n.cuts = map[[2]int]unit.Millis{}
	n.extraLatency = map[[2]int]int64{}
	n.forgotten = map[int]bool{}
	n.traffic = newTraffic()
	n.rejected = map[[2]int]unit.Millis{}
	n.faults = map[[2]int]*faultLog{}
	n.ended = map[int]int{}
	n.bandwidth = map[int]int64{}
}

// unreachableSince returns since when a node gets no reply from another one. It is never if it gets replies.
func (n *network) unreachableSince(from, to *proc) unit.Millis {
	if at, ok := n.rejected[pairOf(from, to)]; ok {
		return min(at, n.silentSince(from, to))
	}
	return n.silentSince(from, to)
}

// hasFailed reports whether gossip tells a node that another one has failed. It asks third nodes before it does.
func (n *network) hasFailed(from, to *proc) bool {
	answers := func(a, b *proc) bool { return n.silentSince(a, b) >= n.s.now-nodeTimeout*5/4 }
	return !answers(from, to) && !slices.ContainsFunc(n.s.procs, func(p *proc) bool { return answers(from, p) && answers(p, to) })
}

// silentSince returns since when gossip from one node gets no answer from another, or never.
func (n *network) silentSince(from, to *proc) unit.Millis {
	at := unit.Millis(never)
	if !to.alive || to.frozen {
		at = to.since
	}
	if len(n.cuts) == 0 {
		return at
	}
	if t, ok := n.cuts[[2]int{from.num, to.num}]; ok {
		at = min(at, t)
	}
	if t, ok := n.cuts[[2]int{to.num, from.num}]; ok {
		at = min(at, t)
	}
	return at
}

// refuses reports whether the machine of a node tells another one that no process listens.
func (n *network) refuses(from, to *proc) bool {
	return !to.alive && n.ended[to.num] == to.boot && !n.isCut(from, to)
}

// isCut reports whether nothing passes between two machines in at least one direction.
func (n *network) isCut(a, b *proc) bool {
	_, there := n.cuts[[2]int{a.num, b.num}]
	_, back := n.cuts[[2]int{b.num, a.num}]
	return there || back
}

// cut stops the messages from one node to another. TCP repeats them, and the nodes close the link after nodeTimeout.
func (n *network) cut(from, to int) {
	way := [2]int{from, to}
	if _, ok := n.cuts[way]; ok || from == to {
		return
	}
	n.cuts[way] = n.s.now
	n.faultsOfLink(from, to).begin(cutLink)
	n.changed = true
	n.s.in(unit.Millis(nodeTimeout+n.s.rng.Int64N(second)), func() {
		for _, l := range n.linksBetween(from, to) {
			if n.unreachableSince(l.from, l.to) <= n.s.now-nodeTimeout {
				l.drop()
			}
		}
	})
}

// endCut ends a cut. TCP then delivers what it has repeated.
func (n *network) endCut(from, to int) {
	delete(n.cuts, [2]int{from, to})
	if _, back := n.cuts[[2]int{to, from}]; !back {
		n.faultsOfLink(from, to).end(cutLink, n.s.now)
	}
	n.changed = true
	for _, l := range n.linksBetween(from, to) {
		l.endStall()
	}
}

// linksBetween returns the links between two nodes: none, one or both.
func (n *network) linksBetween(a, b int) (list []*link) {
	byNumber := func(num int) *proc {
		return n.s.procs[slices.IndexFunc(n.s.procs, func(p *proc) bool { return p.num == num })]
	}
	for _, way := range [][2]*proc{{byNumber(a), byNumber(b)}, {byNumber(b), byNumber(a)}} {
		if way[0].alive {
			if l := way[0].links.to(way[1].id); l != nil {
				list = append(list, l)
			}
		}
	}
	return list
}

// resetLinks ends all links of a process that ended. Its kernel tells the peers.
func (n *network) resetLinks(p *proc) {
	n.ended[p.num] = p.boot
	for _, l := range p.links.order {
		if back := l.to.links.to(p.id); back != nil && back.up && !n.isCut(p, l.to) {
			back.closedAt = l.to.clock()
		}
		l.drop()
	}
	n.dropLinksTo(p)
}

// dropSilentLinks ends the links to a process from which nothing comes any more, because it is frozen or has no power.
// Its peers notice that after nodeTimeout.
func (n *network) dropSilentLinks(p *proc) {
	n.changed = true
	since := p.since
	n.s.in(unit.Millis(nodeTimeout+n.s.rng.Int64N(second)), func() {
		if p.since == since && n.unreachableSince(p, p) <= n.s.now {
			n.dropLinksTo(p)
		}
	})
}

// dropLinksTo ends all links to a process.
func (n *network) dropLinksTo(p *proc) {
	n.changed = true
	for _, o := range n.s.procs {
		if o != p && o.alive {
			if l := o.links.to(p.id); l != nil {
				l.drop()
			}
		}
	}
}

// peersOf returns what gossip tells a node about the others.
func (n *network) peersOf(p *proc) (list []peers.Peer) {
	if n.forgotten[p.num] {
		return nil
	}
	for _, o := range n.s.procs {
		if known := p.standingOf(o); o != p && known != isUnknown && known != isRemoved {
			list = append(list, peers.Peer{
				ID: hex.EncodeToString(o.id[:]), Zone: o.zone, Leaving: o.leaving || o.retiring,
				Failed: known == isReplaced || n.hasFailed(p, o), Replaced: known == isReplaced,
			})
		}
	}
	return list
}

// peerNews is what gossip has told one run of a process.
type peerNews struct {
	boot  int
	peers []peers.Peer
}

// gossip tells the nodes who is in the cluster, every second or more often.
func (s *sim) gossip() {
	if s.net.changed {
		s.net.changed = false
		for i, p := range s.procs {
			if len(s.net.lastPeers) <= i {
				s.net.lastPeers = append(s.net.lastPeers, peerNews{})
			}
			if !p.alive || p.frozen {
				s.net.changed = true
				continue
			}
			list := s.net.peersOf(p)
			for _, o := range list {
				s.net.changed = s.net.changed || o.Failed
			}
			if told := s.net.lastPeers[i]; told.boot != p.boot || !slices.Equal(told.peers, list) {
				s.net.lastPeers[i] = peerNews{p.boot, slices.Clone(list)}
				p.on(p.boot, func() { p.node.SetPeers(list) })
			}
		}
		s.net.changed = s.net.changed || len(s.net.cuts) > 0
	}
	s.in(unit.Millis(second/2+s.rng.Int64N(second/2)), s.gossip)
}

// pingByGossip implements peers.Bus.Probe. Nothing repeats a packet that is lost.
func (p *proc) pingByGossip(id string, answered func()) {
	s := p.s
	raw, _ := hex.DecodeString(id) // peersOf has encoded it
	to := s.procByID(nodeset.ID(raw))
	if to == nil || s.net.silentSince(p, to) <= s.now || s.rng.IntN(1000) < s.profile.loss {
		return
	}
	s.in(unit.Millis(2+s.rng.Int64N(2*s.profile.latency)), answered)
}

// links are the connections of a process to its peers. They replace package replication.
type links struct {
	p         *proc
	options   replication.Options
	peers     *replication.NodeMap[*link]
	order     []*link
	maxOutbox int64 // bytes that may be on their way to a peer

	removedAt map[*proc]unit.Millis // of former peers
}

func newLinks(p *proc, o replication.Options) *links {
	return &links{p: p, options: o, peers: replication.NewNodeMap[*link](nil), maxOutbox: p.s.profile.outbox, removedAt: map[*proc]unit.Millis{}}
}

// to returns the link to a node, or nil.
func (ls *links) to(id nodeset.ID) *link {
	l, _ := ls.peers.Get(&id)
	return l
}

// link is the connection to one peer. If it is down, the process tries to connect.
type link struct {
	links        *links
	from, to     *proc
	session      uint64 // number of the current or last connection
	toBoot       int    // which process of the peer has accepted it
	up           bool
	refused      bool                // an attempt to connect was refused since the last connection
	closedAt     unit.Millis         // see replication.LinkState
	removed      bool                // the peer has left the cluster
	failedDials  uint                // since the last connection
	dials        int                 // number of the last attempt to connect
	pong         unit.Millis         // the last reply of the peer, by the clock of from
	heardAt      unit.Millis         // when the link in the other direction last brought a frame
	inFlight     int64               // bytes on their way
	unsynced     [][]byte            // messages that wait for the log
	logWaiter    replication.LogWait // waits for the last of them
	wire         []frame             // messages on their way, in the order of sending
	lastArrival  unit.Millis         // when the last message arrives
	busyUntil    int64               // when the last message has left, microseconds
	opened       uint64              // the latest connection over which a frame has arrived
	stalledUntil unit.Millis         // nothing arrives before, because TCP waits before it repeats
	stalled      bool                // a cut has stopped a message
	onArrival    func()              // arrive, bound once instead of for each frame
}

// frame is a message on its way.
type frame struct {
	data []byte
	at   unit.Millis // when it arrives
}

// SetPeers implements peers.Links.
func (ls *links) SetPeers(ids []nodeset.ID) {
	was := ls.peers.All
	next := make(map[nodeset.ID]*link, len(ids))
	ls.order = ls.order[:0]
	for _, id := range ids {
		if next[id] != nil || id == ls.p.id {
			continue
		}
		l := was[id]
		if l == nil {
			to := ls.p.s.procByID(id)
			l = &link{links: ls, from: ls.p, to: to, pong: ls.p.clock()}
			l.onArrival = l.arrive
			delete(ls.removedAt, to)
			l.dial(0)
		}
		next[id] = l
		ls.order = append(ls.order, l)
	}
	ls.peers = replication.NewNodeMap(next)
	for _, p := range ls.p.s.procs {
		if l := was[p.id]; l != nil && next[p.id] == nil {
			l.removed = true
			ls.removedAt[p] = ls.p.s.now
			l.drop()
		}
	}
}

// allUp reports whether every peer is connected.
func (ls *links) allUp() bool {
	return !slices.ContainsFunc(ls.order, func(l *link) bool { return !l.up })
}

// allSent reports whether no message is on its way.
func (ls *links) allSent() bool {
	return !slices.ContainsFunc(ls.order, func(l *link) bool { return l.up && l.inFlight > 0 })
}

// CloseWhenRead implements peers.Links. It does not wait: faultInjector.stop does.
func (ls *links) CloseWhenRead(context.Context) {}

// Close implements peers.Links.
func (ls *links) Close() {}

// Stats implements peers.Links.
func (ls *links) Stats() (framesSent, framesReceived, bytesSent, bytesReceived int64) { return }

// HasCapacity implements peers.Links.
func (ls *links) HasCapacity(to nodeset.ID) bool {
	l := ls.to(to)
	return l != nil && l.up && l.inFlight < ls.maxOutbox/2
}

// State implements peers.Links. The simulation sends no pings. It knows what they would find.
func (ls *links) State(id nodeset.ID) (st replication.LinkState) {
	l := ls.to(id)
	if l == nil {
		return st
	}
	st = replication.LinkState{Up: l.up, Pong: l.pong, Refused: l.refused, ClosedAt: l.closedAt}
	if l.up {
		st.Session = l.session
		st.HeardAt = l.heardAt
		st.Outbox = int(l.inFlight)
		st.Pong = l.lastAnswer()
		st.Boot = l.to.node.Self.StartID
		st.RTT = time.Duration(l.queueTime()) * time.Millisecond
		if l.to.alive {
			st.MemoryUsed = l.to.node.Shards.Used()
			st.MemoryMax = l.to.maxMemory
		}
	}
	if ls.p.clock()-st.Pong > pingInterval {
		st.PingSent = st.Pong + pingInterval
	} else if queued := l.queueTime(); queued > pingInterval {
		st.PingSent = ls.p.clock() - queued
	}
	return st
}

// lastAnswer returns when the peer last replied, by the clock of the node that asks.
func (l *link) lastAnswer() unit.Millis {
	s := l.from.s
	at := min(s.now, s.net.unreachableSince(l.from, l.to))
	if removed, ok := l.to.links.removedAt[l.from]; ok { // a reply counts only while the peer has its own link
		at = min(at, removed)
	}
	return l.from.clock() - (s.now - at)
}

// PostBatched implements peers.Links. The latency of the network covers the wait.
func (ls *links) PostBatched(to nodeset.ID, frames []byte, wait replication.LogWait) bool {
	return ls.Post(to, frames, wait)
}

// Post implements peers.Links.
func (ls *links) Post(to nodeset.ID, frames []byte, wait replication.LogWait) bool {
	l := ls.to(to)
	ls.p.s.clients.writeMessage(l, frames, false)
	if l == nil {
		return false
	}
	s := ls.p.s
	l.checkTraffic(frames)
	s.clients.notePost(ls.p, l.to, frames)
	if !l.up {
		return false
	}
	if l.inFlight > 0 && l.inFlight+int64(len(frames)) > ls.maxOutbox {
		l.reset()
		return false
	}
	if frameKind(frames) == wire.KindStats {
		s.net.statsMessages++
		s.net.statsBytes += int64(len(frames))
	} else {
		s.net.messages++
		s.net.bytes += int64(len(frames))
	}
	l.inFlight += int64(len(frames))
	frames = s.net.copyFrame(frames)
	if wait == nil {
		l.send(frames)
		return true
	}
	l.unsynced = append(l.unsynced, frames)
	if l.logWaiter == nil {
		l.sendWhenSynced()
	}
	l.logWaiter = wait
	return true
}

// sendWhenSynced sends the messages that wait for the log when the log is synced.
func (l *link) sendWhenSynced() {
	session := l.session
	l.from.in(l.from.diskLatency(), func() {
		if !l.up || l.session != session {
			return
		}
		frames := l.unsynced
		wait := l.logWaiter
		l.unsynced = nil
		l.logWaiter = nil
		if wait.Wait() != nil {
			l.drop()
			return
		}
		for _, f := range frames {
			l.send(f)
		}
	})
}
