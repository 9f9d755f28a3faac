// Package election decides which node is the leader, the node that serves all lists.
//
// Each node tells its peers its [Status], and calls [Election.Update] with theirs. The rules are:
//
//   - A node follows a peer that says that it leads, and keeps following it.
//   - Of two leaders that meet, the one with more followers stays, then the older one, then the one with the lower id.
//   - If nobody leads, the best candidate takes the lead, unless a leader that this node cannot reach is still alive.
//   - A leader needs half of the nodes that are not gone. So during the first seconds of a partition, only the larger side has one.
//   - A leader that is about to go, slow or short of room resigns if a peer is not.
//   - A node that has started or stood still first searches for its peers.
//
// The package has no I/O, no clock and no lock. Times are in milliseconds.
package election

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Status is what a node tells its peers.
type Status = wire.Lead

// Node is this node or a peer.
type Node struct {
	ID     nodeset.ID
	Number nodeset.Node // for the caller
	Zone   string
	Status Status

	Roomier    bool // this node is short of memory or disk space, and the peer has room for the leader's queues
	ReachesAll bool // it has a link to each peer that this node has one to; only set if this node is slow, or with Roomier
}

// Facts is what a node knows when it decides.
type Facts struct {
	Now     unit.Millis
	Timeout unit.Millis // how long it searches for its peers at most

	ID      nodeset.ID
	Zone    string
	Fitness wire.Fitness
	Slow    bool
	Busy    bool // it runs a long command
	Alone   bool // it has been told to find only itself

	Peers        []Node // those that run and have sent their status
	Members      int    // the number of all peers
	Absent, Gone int    // how many of all peers have these verdicts

	LeaderLives bool // this node has lost touch with its leader, but others have not
}

// Election is the state of one node.
type Election struct {
	own        Status
	joins      bool        // the node has been told to find others, and has known none yet
	searchFrom unit.Millis // when the search began
	vacantFrom unit.Millis // since when nobody leads; 0: somebody does
	lastTerm   unit.Millis
	lastZone   string // of the last leader
}

// claimAnyway is how long a node waits for a better candidate, which may wait for one that this node cannot reach.
const claimAnyway = 2000

// New returns the state of a node that has started. joins says that it expects peers.
func New(now unit.Millis, joins bool) *Election {
	return &Election{own: Status{Started: now, Searching: joins}, joins: joins, searchFrom: now}
}

// Status returns what the node must tell its peers.
func (e *Election) Status() Status { return e.own }

// Forget is called when the node has stood still for so long that its peers may have chosen another leader.
func (e *Election) Forget(now unit.Millis) {
	e.follow(nodeset.ID{}, 0)
	e.own.Searching = true
	e.searchFrom = now
	e.joins = false
}

// Update decides whom the node follows. It must be called when a fact has changed, and several times a second.
func (e *Election) Update(f *Facts) {
	own := &e.own
	own.Fitness = f.Fitness
	own.Slow = f.Slow
	e.joins = e.joins && !f.Alone && f.Members == 0 // if it forgets these members, there is nobody left to find
	own.Searching = own.Searching && !e.hasFound(f)
	if f.Members == 0 && !own.Searching {
		e.lead(f)
		return
	}
	if f.Fitness == wire.Sick {
		e.follow(nodeset.ID{}, 0)
		return
	}
	switch leader := e.chooseLeader(f); {
	case leader == nil:
		e.follow(nodeset.ID{}, 0)
		e.fillVacancy(f)
	case leader.ID == f.ID:
		e.lead(f)
	default:
		e.follow(leader.ID, leader.Status.Term)
		e.vacantFrom = 0
		e.lastZone = leader.Zone
	}
}

// hasFound reports whether the search is over.
func (e *Election) hasFound(f *Facts) bool {
	all := len(f.Peers) == f.Members && (f.Members > 0 || !e.joins)
	knowsMore := func(p Node) bool { return !p.Status.Searching }
	return all || slices.ContainsFunc(f.Peers, knowsMore) || f.Now-e.searchFrom >= f.Timeout
}

func (e *Election) follow(leader nodeset.ID, term unit.Millis) {
	e.own.Leader = leader
	e.own.Term = term
	e.own.Followers = 0
}

// lead makes this node the leader, unless it is.
func (e *Election) lead(f *Facts) {
	if e.own.Leader != f.ID {
		e.lastTerm = max(e.lastTerm+1, f.Now)
		e.follow(f.ID, e.lastTerm)
	}
	e.own.Followers = e.followers(f)
	e.vacantFrom = 0
	e.lastZone = f.Zone
}

func (e *Election) followers(f *Facts) (n uint16) {
	for i := range f.Peers {
		if s := &f.Peers[i].Status; s.Leader == f.ID && s.Term == e.own.Term {
			n++
		}
	}
	return n
}

// chooseLeader returns the node to follow among those that lead now, or nil.
func (e *Election) chooseLeader(f *Facts) (best *Node) {
	if e.own.Leader == f.ID && !e.shouldResign(f) && !e.isOutnumbered(f) {
		best = &Node{ID: f.ID, Status: e.own}
		best.Status.Followers = e.followers(f)
	}
	for i := range f.Peers {
		switch p := &f.Peers[i]; {
		case p.Status.Leader != p.ID:
		case p.ID == e.own.Leader:
			return p
		case best == nil, stays(p, best) && !(best.ID == f.ID && planted.Is(planted.TwoLeaders)):
			best = p
		}
	}
	return best
}

// stays reports whether leader a stays when it meets leader b.
func stays(a, b *Node) bool {
	if planted.Is(planted.Usurper) {
		return a.Status.Term > b.Status.Term
	}
	return cmp.Or(cmp.Compare(b.Status.Followers, a.Status.Followers), cmp.Compare(a.Status.Term, b.Status.Term), bytes.Compare(a.ID[:], b.ID[:])) < 0
}

// shouldResign reports whether this node is about to go, and a peer stays, or whether it is slow or short of room, and a peer is healthy.
func (e *Election) shouldResign(f *Facts) bool {
	if f.Busy && f.Fitness < wire.Ending { // its successor would serve no list until that command has ended
		return false
	}
	return slices.ContainsFunc(f.Peers, func(p Node) bool {
		if f.Fitness >= wire.Leaving {
			return p.Status.Fitness < min(f.Fitness, wire.Ending)
		}
		faster := f.Slow && p.Status.Fitness <= f.Fitness
		roomier := p.Roomier && p.Status.Fitness == wire.Fit
		return (faster || roomier) && !p.Status.Slow && p.ReachesAll
	})
}

// isHalf reports whether this node and so many peers are at least half of the nodes that are not gone.
func (f *Facts) isHalf(peers int) bool { return 2*(1+peers) >= 1+f.Members-f.Gone }

// isOutnumbered reports whether this leader must give way to one that it cannot meet: most nodes are absent and may have elected
// one, or more peers follow such a leader than this node.
func (e *Election) isOutnumbered(f *Facts) bool {
	others := uint16(0)
	for i := range f.Peers {
		leader := f.Peers[i].Status.Leader
		if leader != f.ID && leader != (nodeset.ID{}) && !slices.ContainsFunc(f.Peers, func(p Node) bool { return p.ID == leader }) {
			others++
		}
	}
	return others > e.followers(f) || !f.isHalf(f.Members-f.Gone-f.Absent)
}

// fillVacancy takes the lead if no other node will.
func (e *Election) fillVacancy(f *Facts) {
	vouches := func(p Node) bool { return p.Status.Leader != nodeset.ID{} && p.Status.Leader != f.ID }
	if e.own.Searching || e.shouldResign(f) || f.LeaderLives || !f.isHalf(len(f.Peers)) || slices.ContainsFunc(f.Peers, vouches) {
		e.vacantFrom = 0
		return
	}
	e.vacantFrom = cmp.Or(e.vacantFrom, f.Now)
	self := Node{ID: f.ID, Zone: f.Zone, Status: e.own}
	better := func(p Node) bool { return e.compare(&p, &self) < 0 }
	if !slices.ContainsFunc(f.Peers, better) || f.Now-e.vacantFrom >= claimAnyway {
		e.lead(f)
	}
}

// compare orders candidates. The node that has run longest is likely to have all copies. Copies are in other zones than the
// leader.
func (e *Election) compare(a, b *Node) int {
	handicap := func(n *Node) int {
		switch {
		case n.Status.Slow:
			return 2
		case n.Zone != "" && n.Zone == e.lastZone:
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.Status.Fitness, b.Status.Fitness), cmp.Compare(handicap(a), handicap(b)),
		cmp.Compare(a.Status.Started, b.Status.Started), bytes.Compare(a.ID[:], b.ID[:]))
}

// Successors returns the numbers of the peers in the order in which they would succeed the leader.
func (e *Election) Successors(peers []Node) []nodeset.Node {
	sorted := make([]*Node, len(peers))
	for i := range peers {
		sorted[i] = &peers[i]
	}
	slices.SortFunc(sorted, e.compare)
	numbers := make([]nodeset.Node, 0, len(peers))
	for _, p := range sorted {
		numbers = append(numbers, p.Number)
	}
	return numbers
}
