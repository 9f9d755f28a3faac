package peers

import (
	"cmp"
	"math/bits"
	"sync/atomic"

	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Package verdict decides who is gone. This file collects the evidence, and puts the verdicts into the view. Its private functions
// run under Peers.mu.

// Times in milliseconds.
const (
	probeSoon   = 50  // between probes of a peer that has just stopped answering
	probeEvery  = 400 // between later ones
	reportEvery = 50  // contacts change together, so the peers get them at most this often
)

// standing is the evidence about a peer, and what follows from it.
type standing struct {
	refusedAt unit.Millis // see verdict.Evidence
	probedAt  unit.Millis
	gossipAt  atomic.Int64
	missed    atomic.Int32
	ending    bool   // its last status said that it stops
	endingID  uint64 // the StartID of the process that has said so
	stopped   bool   // its last process has handed its jobs over, and does no more work

	contact  wire.Contact
	stale    bool // see verdict.Evidence.IsStale
	verdict  verdict.Verdict
	absentAt unit.Millis // since when the verdict is Absent; 0: it is not

	reported []reported // by node number: what contactWith has found in its status
}

// reported is a peer's contact with another node.
type reported struct {
	contact wire.Contact
	known   bool // the node is among its peers
	cached  bool
}

// contactWith returns what the status of a peer says about a node. Each view may ask about each pair of peers, so the result is cached.
func (m *member) contactWith(number nodeset.Node, id *nodeset.ID) (contact wire.Contact, known bool) {
	if missing := int(number) + 1 - len(m.reported); missing > 0 {
		m.reported = append(m.reported, make([]reported, missing)...)
	}
	r := &m.reported[number]
	if !r.cached {
		r.contact, r.known = m.status.Contacts.With(*id)
		r.cached = true
	}
	return r.contact, r.known
}

// report is what this node tells the others about its peers.
type report struct {
	contacts wire.Contacts
	madeAt   unit.Millis
	outdated bool
}

// judgePeers reads the links, and reaches a verdict on each peer.
func (p *Peers) judgePeers(now unit.Millis, members []*member) {
	timeout := unit.Millis(p.Bus.Timeout().Milliseconds())
	p.noteOwnStall(now, timeout)
	for _, m := range members {
		m.link = p.Links.State(m.id)
		if m.link.Up && m.link.Boot != m.endingID {
			m.ending = false // the status of its next process may never arrive
		}
		if m.link.Up && m.link.Boot != m.heardID {
			m.stopped = false
		}
		m.suspect = now-max(m.link.Pong, m.timeoutFrom) > timeout
		e := p.evidenceOf(now, timeout, m)
		contact := e.Contact()
		p.report.outdated = p.report.outdated || contact != m.contact
		m.contact = contact
		m.stale = e.IsStale()
		p.probe(&e, m)
	}
	for _, m := range members {
		c := verdict.Case{Last: m.verdict, Own: m.contact, Reports: p.reportsOn(m, members)}
		if p.majority.inForce() {
			c.IsMajority = p.isMajority
		}
		m.verdict = verdict.Judge(c)
		if m.verdict == verdict.Absent {
			m.absentAt = cmp.Or(m.absentAt, now)
		} else {
			m.absentAt = 0
		}
	}
	p.report.update(now, members)
}

// noteOwnStall gives the peers time to answer if this process has not run for a while, and so could not hear them.
func (p *Peers) noteOwnStall(now, timeout unit.Millis) {
	pause := now - p.viewTime
	p.viewTime = now
	if pause > MinFreeze {
		p.awakeSince = now
	}
	if pause > timeout/2 {
		for _, m := range p.members {
			m.timeoutFrom = now
			if m.failedAt != 0 {
				m.failedAt = now
			}
		}
	}
}

func (p *Peers) evidenceOf(now, timeout unit.Millis, m *member) verdict.Evidence {
	displaced := m.Replaced && !m.link.Up // another process has its address
	stopped := m.stopped && !m.link.Up
	m.refusedAt = cmp.Or(m.refusedAt, now)
	if !m.link.Refused && !displaced && !stopped {
		m.refusedAt = 0
	}
	e := verdict.Evidence{
		Now: now, Timeout: timeout, TimeoutFrom: m.timeoutFrom, AwakeSince: max(p.awakeSince, m.timeoutFrom),
		Linked: m.link.Up, PongAt: m.link.Pong, RTT: unit.Millis(m.link.RTT.Milliseconds()), HelloAt: m.heardAt, RefusedAt: m.refusedAt,
		Probed: p.probes(m) && !m.isEnding(), GossipAt: unit.Millis(m.gossipAt.Load()), Missed: int(m.missed.Load()),
	}
	if p.majority.inForce() { // a peer works for as long as its links give it a majority, whatever gossip or a firewall says
		e.Timeout = max(timeout, verdict.AbsentAfter)
		if now-max(e.PongAt, e.TimeoutFrom) < verdict.AbsentAfter && !stopped {
			e.RefusedAt = 0
		}
	}
	return e
}

// probes reports whether this node asks gossip about a peer.
func (p *Peers) probes(m *member) bool {
	return p.Bus.Probe != nil && !m.link.Unfit && !p.majority.inForce()
}

// isEnding reports whether a peer's answers to gossip come from a process that has said that it stops. An answer long after the end of
// its link comes from the next process, which a firewall may keep from linking.
func (m *member) isEnding() bool {
	return m.ending && m.gossipAt.Load() < int64(m.link.Pong+verdict.AbsentAfter)
}

// probe asks gossip about a peer whose link does not answer.
func (p *Peers) probe(e *verdict.Evidence, m *member) {
	if e.Linked && e.Now-e.PongAt < min(slowPing, e.Timeout/2) {
		m.missed.Store(0)
		return
	}
	now := e.Now
	pause := min(probeEvery, e.Timeout/4)
	if m.contact == wire.ContactQuiet {
		pause = probeSoon
	}
	if !p.probes(m) || now-m.probedAt < pause {
		return
	}
	m.probedAt = now
	m.missed.Add(1)
	p.Bus.Probe(m.ID, func() {
		m.gossipAt.Store(int64(max(now, unit.Millis(m.gossipAt.Load()))))
		m.missed.Store(0)
	})
}

// reportsOn returns what the other peers say about one that this node has no working link to. The result is valid until the next call.
func (p *Peers) reportsOn(about *member, members []*member) []verdict.Report {
	if about.contact == wire.ContactLinked {
		return nil
	}
	reports := p.reports[:0]
	for _, m := range members {
		if !p.isWitness(m) {
			continue
		}
		if contact, ok := p.reportOf(m, about); ok {
			reports = append(reports, verdict.Report{Witness: m.id, Contact: contact})
			if contact <= wire.ContactHeard && !p.majority.inForce() {
				break // it is alive, whatever the others say
			}
		}
	}
	p.reports = reports
	return reports
}

// reportOf returns a witness's contact with a peer. A node that has joined after the peer's end may not know it. It does not back that
// peer either, so it counts for the takeover. ok is false if it has not reported on its members yet.
func (p *Peers) reportOf(witness, about *member) (contact wire.Contact, ok bool) {
	if contact, ok = witness.contactWith(about.number, &about.id); ok {
		return contact, true
	}
	self := p.Index.ID(nodeset.Self)
	_, ok = witness.contactWith(nodeset.Self, &self)
	return wire.ContactLost, ok
}

// isWitness reports whether the last report of a peer counts. Without the majority rule, a report can only delay a takeover.
// Under the rule it allows one, so it must be more recent.
func (p *Peers) isWitness(m *member) bool {
	if m.status == nil {
		return false
	}
	if p.majority.inForce() {
		return m.contact == wire.ContactLinked
	}
	return !m.stale && m.contact < wire.ContactAbsent
}

// isDistant reports whether a peer is alive, although this node's link to it does not work.
func (m *member) isDistant() bool {
	return m.verdict == verdict.Alive && m.contact != wire.ContactLinked
}

// addVerdict puts the verdict on a peer into a view.
func (m *member) addVerdict(now unit.Millis, v *model.View) {
	switch {
	case m.verdict == verdict.Gone:
		v.Gone = v.Gone.With(m.number)
	case m.verdict == verdict.Absent:
		if v.Absent == nil {
			v.Absent = map[nodeset.Node]unit.Millis{}
		}
		periods := uint64(1 + (now-m.absentAt)/verdict.AbsentAfter)
		v.Absent[m.number] = verdict.AbsentAfter << (bits.Len64(periods) - 1)
	case m.isDistant(), v.ByMajority && m.contact != wire.ContactLinked:
		v.Distant = v.Distant.With(m.number)
	}
}

func (r *report) update(now unit.Millis, members []*member) {
	if !r.outdated || now-r.madeAt < reportEvery {
		return
	}
	contacts := make(map[nodeset.ID]wire.Contact, len(members))
	for _, m := range members {
		contacts[m.id] = m.contact
	}
	*r = report{contacts: wire.NewContacts(contacts), madeAt: now}
}

// MayBeTakenOver reports whether peers may have taken the lead or jobs from a node that was silent for so many milliseconds.
func (p *Peers) MayBeTakenOver(silence unit.Millis) bool {
	if silence <= MinFreeze || p.Size() == 1 || p.Links == nil {
		return false
	}
	return silence+SilenceMargin > verdict.AbsentAfter || p.MayBeGone(silence)
}

// MayBeGone reports whether peers may call a node gone that was silent for so many milliseconds.
func (p *Peers) MayBeGone(silence unit.Millis) bool {
	return silence > unit.Millis(p.Bus.Timeout().Milliseconds()*3/4)
}

// Times in milliseconds.
const (
	// SilenceMargin is how much longer a node's silence can be for its peers, which count from its last answer to a ping.
	SilenceMargin = 1000
	// MinFreeze is the shortest pause of this process that counts as a freeze.
	MinFreeze = 1000
)

// NoteEnding says whether the last status of a peer has said that it stops.
func (p *Peers) NoteEnding(id nodeset.ID, ending bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.members[id]; m != nil {
		m.ending = ending
		m.endingID = cmp.Or(m.heardID, m.link.Boot)
	}
}

// NoteStopped is called when a peer has made its last report. It is gone as soon as its link ends, also under the majority rule.
func (p *Peers) NoteStopped(id nodeset.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.members[id]; m != nil {
		m.stopped = true
	}
}

// hasEnded reports whether this node was in touch with a peer until its process ended, and would have noticed a new process.
func (m *member) hasEnded() bool {
	closedAt := m.link.ClosedAt
	inTouch := closedAt != 0 && closedAt-m.link.Pong < verdict.AbsentAfter
	return inTouch && m.heardAt <= closedAt && unit.Millis(m.gossipAt.Load()) < closedAt+verdict.QuietAfter
}
