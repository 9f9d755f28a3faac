package peers

import (
	"cmp"
	"encoding/hex"
	"slices"
	"time"
	"unique"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// slowPing is how long a peer may take to answer a ping before the node prefers other peers, in milliseconds.
const slowPing = 1000

// View returns the latest view of the cluster, which never changes. It takes no lock.
func (p *Peers) View() *model.View { return p.view.Load() }

// Member is a copy of what the last Observe has found out about a peer.
type Member struct {
	ID         nodeset.ID
	Number     nodeset.Node // in the node index
	Zone       string
	Leaving    bool
	Up         bool   // the link to it
	Session    uint64 // of that link
	Contact    wire.Contact
	Verdict    verdict.Verdict
	Suspect    bool        // silent for longer than the timeout
	Stale      bool        // see verdict.Evidence.IsStale
	Denies     bool        // it does not back this node, and is not about to
	BacksUntil unit.Millis // ms
}

// Members returns the members in the order of their numbers.
func (p *Peers) Members() []Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	return describe(nil, p.ordered)
}

// describe reuses the memory of list.
func describe(list []Member, members []*member) []Member {
	list = slices.Grow(list[:0], len(members))[:len(members)]
	for i, m := range members {
		list[i] = Member{
			ID: m.id, Number: m.number, Zone: m.Zone, Leaving: m.Leaving, Up: m.link.Up, Session: m.link.Session,
			Contact: m.contact, Verdict: m.verdict, Suspect: m.suspect, Stale: m.stale, Denies: m.backsFrom == 0, BacksUntil: m.backsUntil,
		}
	}
	return list
}

// Draft is a view that still lacks the result of the election, with the facts for that. It is valid until the next Observe.
type Draft struct {
	View       *model.View
	Members    []Member      // in the order of their numbers
	Contacts   wire.Contacts // what this node reports about them
	Rule       quorum.Rule
	Voters     quorum.Voters
	VotersText string

	peers   *Peers
	members []*member
	resets  int // of majority
}

// Observe reads the links, and drafts the next view. statusOf returns the last LEAD of a peer, or nil; it runs under Peers.mu. The
// caller must Publish the draft before anybody calls Observe again.
func (p *Peers) Observe(now unit.Millis, statusOf func(nodeset.ID) *wire.Lead) *Draft {
	p.mu.Lock()
	defer p.mu.Unlock()
	members := p.ordered
	mj := &p.majority
	for _, m := range members {
		if status := statusOf(m.id); status != m.status {
			m.setStatus(status)
		}
	}
	p.learnVoters(now, members)
	p.judgePeers(now, members)
	v := &model.View{Complete: p.Self.complete.Load(), Departure: p.Self.departure(), ByMajority: mj.inForce(), Zones: p.zones}
	d := &p.draft
	*d = Draft{
		View: v, Members: d.Members, Contacts: p.report.contacts, Rule: mj.rule, Voters: mj.voters, VotersText: mj.text,
		peers: p, members: members, resets: mj.resets,
	}
	v.NeedsLeavers = p.needsLeavers()
	for _, m := range members {
		m.addVerdict(now, v)
		p.noteFailure(m, now)
		d.addLink(now, m)
	}
	v.Minority = p.countVotes(now, members)
	p.readiness.noteRuleGap(now, p.findRuleGap(members))
	d.Members = describe(d.Members, members)
	return d
}

// setStatus takes the last LEAD of a peer, or nil.
func (m *member) setStatus(status *wire.Lead) {
	m.status = status
	clear(m.reported)
	if status != nil {
		m.voters = unique.Make(status.Voters)
	}
}

// needsLeavers returns View.NeedsLeavers. The caller holds Peers.mu.
func (p *Peers) needsLeavers() bool {
	if !p.majority.inForce() || p.Self.Ending() || planted.Is(planted.HastyLeaver) {
		return false
	}
	staying := 0
	if !p.Self.Leaving() {
		staying++
	}
	for _, m := range p.ordered {
		if m.link.Up && !m.Failed && !m.suspect && !m.isLeaving() {
			staying++
		}
	}
	return 2*staying <= len(p.majority.voters.New)
}

// isLeaving reports whether a peer leaves the cluster. Its status says so before gossip does, and before it refuses a copy.
func (m *member) isLeaving() bool {
	return m.Leaving || m.status != nil && m.status.Fitness == wire.Leaving
}

// TakesCopies reports whether this node stays, or leaves but is still needed for a majority.
func (p *Peers) TakesCopies() bool { return !p.Self.Ending() && !p.refusesCopies.Load() }

// NoteStatusSent is called when the status of this node for a view is on the links.
//
// Invariant: a peer learns that this node leaves before it gets the refusal of a copy, so its producers do not count on that copy.
func (p *Peers) NoteStatusSent(v *model.View) {
	p.refusesCopies.Store(v.IsLeaving() && !v.NeedsLeavers)
}

// addLink adds a peer to the sets that depend on its link.
func (d *Draft) addLink(now unit.Millis, m *member) {
	v := d.View
	link := &m.link
	addIf := func(set *nodeset.Set, condition bool) {
		if condition {
			*set = set.With(m.number)
		}
	}
	prompt := link.PingSent == 0 || now-link.PingSent < slowPing
	pongs := link.Up && prompt
	answers := pongs && d.peers.Links.HasCapacity(m.id)
	lives := !m.Failed && !m.suspect
	needed := v.NeedsLeavers && !m.ending
	leaves := m.isLeaving() && !needed
	reachable := lives && !leaves
	if link.Up {
		m.heardID = cmp.Or(m.heardID, link.Boot)
	}
	v.Known = v.Known.With(m.number)
	addIf(&v.Ended, m.hasEnded())
	addIf(&v.Stopping, m.ending)
	addIf(&v.Lost, m.lost)
	addIf(&v.Replaced, m.Replaced)
	addIf(&v.Restarted, link.Up && m.heardID != link.Boot)
	addIf(&v.Congested, pongs && !answers && !m.Failed)
	addIf(&v.Ready, answers && lives)
	addIf(&v.Reachable, reachable)
	full := MemoryLevel(link.MemoryUsed, link.MemoryMax) > 0 || m.status != nil && m.status.DiskFull
	addIf(&v.Full, reachable && full)
	addIf(&v.Short, reachable && m.status != nil && m.status.Fitness == wire.Full)
}

// Publish makes a draft the view. The shards use it from their next change on.
func (p *Peers) Publish(now unit.Millis, d *Draft) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.view.Load()
	p.noteChanges(d.members, old, d.View)
	p.readiness.review(now, d.members, d.View)
	p.node.ViewChanges(old, d.View)
	p.view.Store(d.View)
}

// SetLostAfter sets after which time the copies of a failed peer are replaced; 0: never.
func (p *Peers) SetLostAfter(d time.Duration) { p.lostAfter.Store(d.Milliseconds()) }

// noteFailure notes whether a peer is lost.
func (p *Peers) noteFailure(m *member, now unit.Millis) {
	after := unit.Millis(p.lostAfter.Load())
	timedOut := m.Failed || m.suspect
	switch {
	case m.contact == wire.ContactLinked:
		m.failedAt = 0
		m.lost = false
	case m.Replaced && m.verdict != verdict.Alive: // it is not just restarting, so there is nothing to wait for
		m.lost = true
	case m.verdict != verdict.Gone:
		m.failedAt = 0
	case m.failedAt == 0 && timedOut:
		m.failedAt = now
	case m.failedAt != 0 && !m.lost && after > 0 && now-m.failedAt >= after:
		m.lost = true
	}
}

// Reachable returns how many peers could hold a copy of a job.
func (p *Peers) Reachable() int { return p.view.Load().Reachable.Len() }

// Size returns how many nodes the cluster has. It counts this node and dead ones, but not those that were replaced.
func (p *Peers) Size() int { return int(p.size.Load()) }

// Names returns the ids of the nodes in a set.
func (p *Peers) Names(set nodeset.Set) []string {
	names := make([]string, 0, set.Len())
	set.Each(func(number nodeset.Node) bool {
		id := p.Index.ID(number)
		names = append(names, hex.EncodeToString(id[:]))
		return true
	})
	return names
}

// Reaches reports whether the process that a consumer has connected to is this one, or a peer that answers.
func (p *Peers) Reaches(c wire.Consumer) bool {
	for number := range p.view.Load().Responsive().Each {
		if link := p.Link(number); link.Up && c.IsAt(link.Boot) {
			return true
		}
	}
	return c.IsAt(p.Self.StartID)
}

// HasSilent reports whether some node neither answers nor is gone.
func (p *Peers) HasSilent() bool {
	v := p.view.Load()
	return !v.Members().In(v.Responsive().Or(v.Gone))
}

// Standalone reports whether the node serves its own lists without further ado, because it has no peers.
func (p *Peers) Standalone() bool { return p.view.Load().Role == model.Standalone }
