package peers

import (
	"bytes"
	"context"
	"encoding/hex"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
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
	// Seeds has the addresses of the directive join. IsNew says that the node has no memory of an earlier run.
	Seeds []string
	IsNew bool
	// Dial opens a connection to a peer.
	Dial func(ctx context.Context, id string) (net.Conn, error)
	// Probe pings a peer by gossip, and calls answered if it answers. It must not block. It may be nil.
	Probe func(id string, answered func())
	// Rule is the majority rule with which the node starts; see Peers.SetRule.
	Rule quorum.Rule
	// Voters is what SaveVoters got last. SaveVoters must not block.
	Voters     string
	SaveVoters func(voters string)
	// Heard is called when a peer says its address. It may be nil.
	Heard func(id, host string, port, busPort int)
	// Greeted is called with each hello of a node. outdated says that its version is too old for a link. It may be nil.
	Greeted func(id string, outdated bool)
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

// Peer is another node of the cluster.
type Peer struct {
	ID      string
	Address string // for clients; "" if it is unknown
	Zone    string // "" if it has none
	Failed  bool   // the cluster says that it is dead
	Leaving bool   // it leaves the cluster and takes no copies

	Replaced bool // it has failed, and a node with another ID answers at its address
}

// Node is what the package needs from the rest of the node. Only ViewChanges is called under a lock.
type Node interface {
	// UpdateView makes a new view of the cluster.
	UpdateView()
	// Memory returns the used memory and its limit, in bytes.
	Memory() (used, limit int64)
	// MembersChanged is called after nodes have joined or left, before the links follow.
	MembersChanged()
	// LinkOpened is called when a node has opened a link to this one, before its first message. restarted is empty, or has that node.
	LinkOpened(id nodeset.ID, restarted nodeset.Set)
	// NewSession is called when a peer uses another link than before.
	NewSession(peer nodeset.Node)
	// ViewChanges is called under Peers.mu, just before v replaces old.
	ViewChanges(old, v *model.View)
}

// Options are the options of New. All but Bus are required.
type Options struct {
	ID      string // of this node
	Rand    func() uint64
	Clock   clock.Clock
	Alarm   *clock.Alarm
	Bus     *Bus // nil: the node never has peers
	Receive func(from nodeset.ID, session uint64, kind byte, payloads ...[]byte)
}

// Peers are the other nodes and the links to them. All methods are safe for concurrent use, and the exported fields are set only by New,
// apart from Bus.Voters.
type Peers struct {
	Self     Self
	Bus      Bus
	Links    Links                  // nil if the node never has peers
	Index    *replication.NodeIndex // numbers the nodes
	Warnings *admission.Lines       // limits the log lines about peers

	node  Node
	clock clock.Clock
	alarm *clock.Alarm

	size      atomic.Int64 // number of nodes in the cluster, this one included
	view      atomic.Pointer[model.View]
	senders   atomic.Pointer[replication.NodeMap[*Sender]] // the members
	lostAfter atomic.Int64                                 // see SetLostAfter

	refusesCopies atomic.Bool // see NoteStatusSent

	mu         sync.Mutex
	members    map[nodeset.ID]*member
	ordered    []*member // by number, so that simulations are repeatable; Set replaces it
	zones      model.Zones
	draft      Draft            // the result of Observe
	reports    []verdict.Report // the result of reportsOn
	viewTime   unit.Millis      // when Observe ran last, ms
	awakeSince unit.Millis      // when this process last stood still, ms
	report     report
	majority   majority
	readiness  readiness
	changes
}

// New returns the Peers of a node that knows none yet.
func New(n Node, o Options) *Peers {
	p := &Peers{
		Self: Self{StartID: o.Rand() | 1, Rand: o.Rand}, Index: replication.NewNodeIndex(ParseID(o.ID)), Warnings: admission.NewLines(nil),
		node: n, clock: o.Clock, alarm: o.Alarm,
	}
	p.Self.SetID(o.ID)
	p.senders.Store(replication.NewNodeMap[*Sender](nil))
	p.view.Store(&model.View{})
	p.size.Store(1)
	if o.Bus != nil {
		p.Warnings = admission.NewLines(o.Bus.Log)
		p.Bus = *o.Bus
		p.zones = p.groupByZone()
		p.ExpectPeers()
		p.loadVoters()
		p.Links = p.newLinks(&o)
	}
	return p
}

// member is a peer with what this node knows about it.
type member struct {
	Peer
	id          nodeset.ID
	number      nodeset.Node // in the node index
	timeoutFrom unit.Millis  // silence before this time does not count, ms
	suspect     bool         // silent for longer than the timeout
	startID     uint64       // changes when the peer restarts; 0 if unknown
	heardID     uint64       // the StartID with which it last opened a link to this node
	heardAt     unit.Millis  // when that was, ms
	session     uint64       // of the link to the peer; 0 without a link
	failedAt    unit.Millis  // when it failed, ms; 0: it did not
	lost        bool         // it failed so long ago that its copies are replaced
	away        bool         // it could not be reached, or one of the two links is new

	mayHaveRestarted bool // since this node first reached it

	inSession  uint64   // of the latest link that the peer has used
	copiedOver sessions // when TakeReplaced last ran

	link   replication.LinkState // when the view was made
	status *wire.Lead            // its last LEAD at that time; nil: not known
	voters unique.Handle[string] // status.Voters, which is too long to compare for each view
	standing
	vote
}

// Sender is a peer that sends messages to this node.
type Sender struct {
	Number  nodeset.Node  // in the node index
	session atomic.Uint64 // of its latest link
	Reused  wire.Reused   // only for the goroutine that receives its messages
}

// ParseID converts an id from its 40 hexadecimal digits.
func ParseID(id string) (out nodeset.ID) {
	_, _ = hex.Decode(out[:], []byte(id))
	return out
}

// Set sets the other nodes of the cluster, dead ones included. A node that is no longer in the list has left the cluster: it does
// not count as a holder of jobs any more.
func (p *Peers) Set(list []Peer) {
	p.mu.Lock()
	members := make(map[nodeset.ID]*member, len(list))
	known := p.senders.Load().All
	senders := make(map[nodeset.ID]*Sender, len(list))
	ids := make([]nodeset.ID, 0, len(list))
	for _, peer := range list {
		ids = append(ids, ParseID(peer.ID))
	}
	indexed := p.Index.Members(ids)
	linked := ids[:0]
	for i, peer := range list {
		id := ids[i]
		number := indexed[i]
		if number == nodeset.Self { // this node, or there are too many nodes
			continue
		}
		m := p.members[id]
		if m == nil {
			m = &member{id: id, number: number, timeoutFrom: p.clock.Now(), away: true} // its link may be older
		}
		m.Peer = peer
		m.reported = nil // a number may now be that of another node
		members[id] = m
		senders[id] = known[id]
		if senders[id] == nil {
			senders[id] = &Sender{Number: number}
		}
		linked = append(linked, id)
	}
	for id, m := range p.members {
		if members[id] == nil {
			p.removed = append(p.removed, m.number)
		}
	}
	slices.Sort(p.removed) // the order of a map is random, and simulations must be repeatable
	isMember := func(number nodeset.Node) bool { return members[p.Index.ID(number)] != nil }
	p.removed = slices.DeleteFunc(p.removed, isMember) // a removed node may have joined again
	p.members = members
	p.report.outdated = true
	p.ordered = slices.SortedFunc(maps.Values(members), func(a, b *member) int { return int(a.number) - int(b.number) })
	p.zones = p.groupByZone()
	p.senders.Store(replication.NewNodeMap(senders))
	p.size.Store(int64(clusterSize(p.ordered)))
	p.mu.Unlock()
	p.node.MembersChanged()
	if p.Links != nil {
		p.Links.SetPeers(linked)
	}
	p.node.UpdateView()
	p.alarm.WakeAt(0)
}

// clusterSize is 1 only if there are no peers at all, because a replaced one may return.
func clusterSize(members []*member) int {
	peers := 0
	for _, m := range members {
		if !m.Replaced {
			peers++
		}
	}
	return 1 + max(peers, min(1, len(members)))
}

// IDs returns the ids of all other nodes, in order. Dead ones are included, unless they were replaced.
func (p *Peers) IDs() []string {
	v := p.view.Load()
	ids := p.Names(v.Members())
	slices.Sort(ids)
	return ids
}

// CreatorOf returns the one of some nodes that has made a job, or Self.
func (p *Peers) CreatorOf(id *jobid.ID, among nodeset.Set) (creator nodeset.Node) {
	among.Each(func(number nodeset.Node) bool {
		if peer := p.Index.ID(number); bytes.HasPrefix(peer[:], id.Node()[:]) {
			creator = number
		}
		return creator == nodeset.Self
	})
	return creator
}

// Sender returns a member, or nil. It takes no lock.
func (p *Peers) Sender(id nodeset.ID) *Sender {
	peer, _ := p.senders.Load().Get(&id)
	return peer
}

// Reset forgets the former members of a node that has no peers and no jobs. It gives the node another id unless id is "".
func (p *Peers) Reset(id string) {
	if id != "" {
		p.Self.SetID(id)
	}
	p.mu.Lock()
	p.removed = nil
	p.forgetVoters()
	p.mu.Unlock()
	p.Index.Reset(p.Self.NodeID())
	p.node.UpdateView() // the leader has another id
}
