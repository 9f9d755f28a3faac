package node

import (
	"encoding/hex"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/election"
	"github.com/disqo/disqo/server/forward"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// One node, the leader, serves all lists. Package election decides which. This file gives it the facts, tells the peers, and
// turns the result into the role of this node.

// Times in milliseconds.
const (
	askStatusEvery = 500 // a peer is asked for its status if it has not sent one
	joinWait       = 500 // after a start, ADDJOB waits this long at most to hear of a leader, and then to be noticed by it
)

// lead is the node's part in the election.
type lead struct {
	streams  *forward.Mux
	onChange func()

	leader    atomic.Pointer[string] // its id; nil: there is none
	epoch     atomic.Uint64          // changes with the leader
	since     atomic.Int64           // when its term began, by its clock
	vacantAt  atomic.Int64           // since when no leader serves this node, ms; 0: one does
	rulesBy   atomic.Int64           // until when ADDJOB waits for the settings of queues, ms; 0: it does not
	running   atomic.Int64           // commands between Enter and Leave
	checkedAt atomic.Int64           // when elect last ran, ms
	due       atomic.Int64           // when work on lists is due, or never
	thawed    atomic.Bool            // a shard has stood still
	sick      atomic.Bool
	resigns   atomic.Bool
	unsettled atomic.Bool // the node has led, and no later leader has its elements yet
	fetched   atomic.Bool // a GETJOB was forwarded

	// Under peers.mu.
	election *election.Election
	term     term
	serving  bool   // the lists were gathered in this term
	target   uint16 // of streams
	joinBy   int64  // when joinWait ends; 0: it has not begun
	gather   gatherer

	answers answers
	returns returns
}

// term identifies the time in which a node leads.
type term struct {
	leader store.NodeID
	since  int64
}

// peerLead is what the node knows about a peer's part in the election.
type peerLead struct {
	status      *wire.Lead // nil: not known
	up          bool       // the link to it
	relinked    bool       // that link has begun or ended
	gone        bool
	told        wire.Lead
	toldSession uint64
	askedAt     int64

	// Only at the leader.
	follows  bool
	answers  bool // it follows, and its link works
	gathered bool // it has offered all its elements
	served   bool // it may forward commands
}

func (n *Node) initLead(o *Options) {
	l, now := &n.lead, n.clock.Now()
	l.election, l.onChange = election.New(now, o.Bus != nil && o.Bus.Joins), o.OnLeader
	l.due.Store(never)
	l.streams = n.newStreams(o.OnGuest)
	l.rulesBy.Store(now + joinWait)
	v := &store.View{TookOverAt: now}
	n.elect(now, v, v)
	n.noteLeader(now, v)
	n.peers.view.Store(v)
}

// Leader returns the id of the node that serves lists. ok is false if there is none at the moment.
func (n *Node) Leader() (id string, ok bool) {
	if leader := n.lead.leader.Load(); leader != nil {
		return *leader, true
	}
	return "", false
}

// SetSick says whether the node cannot work. Such a node neither leads nor follows.
func (n *Node) SetSick(sick bool) {
	n.lead.sick.Store(sick)
	n.updateView()
}

func (n *Node) fitness() wire.Fitness {
	switch {
	case n.lead.sick.Load():
		return wire.Sick
	case n.lead.resigns.Load() || n.ending.Load():
		return wire.Ending
	case n.Leaving():
		return wire.Leaving
	case n.MemoryLevel() > 0:
		return wire.Full
	}
	return wire.Fit
}

// receiveLead notes the status of a peer.
func (n *Node) receiveLead(from store.NodeID, payload []byte) error {
	status, err := wire.DecodeLead(payload)
	if err != nil {
		return err
	}
	p := &n.peers
	p.mu.Lock()
	if m := p.members[from]; m != nil {
		if m.lead.status = &status; status.Asks {
			m.lead.toldSession = 0
		}
	}
	p.mu.Unlock()
	n.readLinks()
	return nil
}

// byNumber returns the members in the same order in each simulation.
func (p *peers) byNumber() []*member {
	members := slices.AppendSeq(make([]*member, 0, len(p.members)), maps.Values(p.members))
	slices.SortFunc(members, func(a, b *member) int { return int(a.number) - int(b.number) })
	return members
}

// elect runs the election, and completes the view v with its result. It reports whether clients must look at the leader
// again. The caller holds peers.mu, stores v, and then calls tellPeers.
func (n *Node) elect(now int64, old, v *store.View) (changed bool) {
	l, members := &n.lead, n.peers.byNumber()
	if stoodStill := l.thawed.Swap(false) || n.mayBeTakenOver(now-l.checkedAt.Load()); stoodStill && !old.Known.Empty() {
		l.election.Forget(now)
		for _, m := range members {
			m.lead.status, m.lead.toldSession = nil, 0
			l.streams.Break(m.number)
		}
	}
	l.checkedAt.Store(now)
	facts := n.electionFacts(now, members, v)
	l.election.Update(&facts)
	own := l.election.Status()
	if next := (term{own.Leader, own.Term}); next != l.term {
		l.term, l.serving, changed = next, false, true
		l.since.Store(next.since)
		l.epoch.Add(1)
		l.gather.endTerm(now, members)
	}
	n.takeRole(&facts, members, v)
	if v.Starting = l.isStarting(&facts, v.Role); v.Starting {
		l.rulesBy.Store(l.joinBy)
	} else if v.Role == store.Unled || v.Role >= store.Follower || now >= l.rulesBy.Load() {
		l.rulesBy.Store(0)
	}
	if v.Role == store.Unled && old.Role != store.Unled {
		n.peers.takeover.needed.Store(true) // nobody gathers the elements of nodes that are gone
	}
	if v.TookOverAt = old.TookOverAt; changed || v.Role != old.Role {
		v.TookOverAt = now
	}
	changed = n.aimStreams(v) || changed || v.Role != old.Role || forwards(v) && !forwards(old) && n.Rules().HasLimits()
	if changed {
		n.noteLeader(now, v)
	}
	return changed
}

// electionFacts brings what is known about the peers up to date, and returns it.
func (n *Node) electionFacts(now int64, members []*member, v *store.View) election.Facts {
	p := &n.peers
	f := election.Facts{Now: now, ID: nodeID(n.ID()), Zone: p.bus.Zone, Fitness: n.fitness(), Members: len(members)}
	f.Peers = make([]election.Node, 0, len(members))
	if p.links != nil {
		f.Timeout = p.bus.Timeout().Milliseconds()
	}
	for _, m := range members {
		ml, gone := &m.lead, v.Gone.Has(m.number)
		if ml.up && !m.link.Up || gone && !ml.gone {
			n.lead.streams.Break(m.number)
		}
		if ml.relinked {
			ml.relinked = false
			n.noteNewLink(m, false)
		}
		if gone && !ml.gone {
			n.lead.gather.again = true // it may have had elements for its consumers
		}
		if ml.up, ml.gone = m.link.Up, gone; gone {
			ml.status = nil
		}
		if ml.status != nil {
			f.Peers = append(f.Peers, election.Node{ID: p.index.ID(m.number), Number: m.number, Zone: m.Zone, Status: *ml.status})
		}
		if ml.up {
			v.Current = v.Current.With(m.number)
		}
	}
	return f
}

// takeRole says in a view what the node does in the present term.
func (n *Node) takeRole(f *election.Facts, members []*member, v *store.View) {
	l := &n.lead
	switch leads := l.term.leader == f.ID; {
	case leads && len(members) == 0:
		v.Role, l.serving = store.Unled, false
		l.gather.endTerm(f.Now, members)
		l.gather.began = 0
	case leads:
		if l.gather.review(f.Now, l.term, members, v) {
			n.workSoon()
		}
		if v.Role = store.Elect; l.serving || planted.Is(planted.EagerLeader) {
			v.Role = store.Leader
		}
		v.Successors = l.election.Successors(f.Peers)
	case l.term.leader == store.NodeID{}:
		v.Role = store.Undecided
	default:
		leader := n.peers.members[l.term.leader]
		if v.Role, v.Leader = store.Joining, leader.number; leader.lead.status.Serves {
			v.Role = store.Follower
		}
		v.LeaderEnds = leader.lead.status.Fitness == wire.Ending
	}
}

// isStarting reports whether the node has just heard of its first leader, which does not serve it yet.
func (l *lead) isStarting(f *election.Facts, role store.Role) bool {
	hasLeader := func(p election.Node) bool { return p.Status.Leader != store.NodeID{} }
	switch {
	case role >= store.Follower:
		l.joinBy = f.Now
	case l.joinBy == 0 && slices.ContainsFunc(f.Peers, hasLeader):
		l.joinBy = f.Now + joinWait
	}
	return f.Now < l.joinBy
}

// aimStreams lets new streams go to the leader, and reports whether that has changed anything. The streams to an earlier
// leader stay open if it has resigned, because it says which commands it has not run.
func (n *Node) aimStreams(v *store.View) (changed bool) {
	l, target := &n.lead, uint16(0)
	if v.Role == store.Follower && v.Current.Has(v.Leader) {
		target = v.Leader
	}
	if target == l.target {
		return false
	}
	if id := n.peers.index.ID(l.target); l.target != 0 {
		if m := n.peers.members[id]; m == nil || m.lead.status == nil || m.lead.status.Serves {
			l.streams.Break(l.target)
		}
	}
	l.target = target
	l.streams.SetTarget(target)
	return true
}

// noteLeader sets the results of Leader and LeaderlessSince.
func (n *Node) noteLeader(now int64, v *store.View) {
	l, id := &n.lead, n.ID()
	if l.target != 0 || v.Role == store.Leader || v.Role == store.Unled {
		l.vacantAt.Store(0)
	} else {
		l.vacantAt.CompareAndSwap(0, now)
	}
	if v.Role == store.Follower || v.Role == store.Joining {
		id = hex.EncodeToString(l.term.leader[:])
	}
	if v.Role != store.Undecided && v.Role != store.Joining {
		l.unsettled.Store(v.Role != store.Follower)
	}
	if v.Role == store.Undecided {
		l.leader.Store(nil)
	} else {
		l.leader.Store(&id)
	}
}

// tellPeers sends the node's status to the peers that do not have it. The caller holds peers.mu.
func (n *Node) tellPeers(now int64) {
	own := n.lead.election.Status()
	for _, m := range n.peers.byNumber() {
		ml, status := &m.lead, own
		status.Serves = ml.served
		ask := ml.status == nil && !ml.gone && now-ml.askedAt >= askStatusEvery
		if !ml.up || !ask && status == ml.told && ml.toldSession == m.link.Session {
			continue
		}
		ml.told, ml.toldSession = status, m.link.Session
		if status.Asks = ml.status == nil; status.Asks {
			ml.askedAt = now
		}
		n.peers.links.Post(n.peers.index.ID(m.number), replication.AppendFrame(nil, byte(wire.KindLead), status.Append), nil)
	}
}

// noteNewLink is called when a link to or from a peer has begun or ended, so messages may be lost. The caller holds
// peers.mu.
func (n *Node) noteNewLink(m *member, restarted bool) {
	if restarted {
		m.lead.status = nil
		n.lead.streams.Break(m.number)
	}
	n.lead.streams.Probe(m.number)
	n.lead.gather.disturb(m)
}

// forgetFollower is called when a peer has left the cluster. The caller holds peers.mu.
func (n *Node) forgetFollower(m *member) {
	n.lead.streams.Break(m.number)
	n.lead.gather.leaveOut(m.number)
	n.lead.gather.again = true
}
