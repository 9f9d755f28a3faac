package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// membersMax limits the peer table, including hidden nodes. So a faulty node cannot fill the memory with invented
// nodes, even if it has the secret.
const membersMax = 4096

// resetTime is how long the table keeps a node that was RESET. Gossip may name it for so long.
const resetTime = 60 * time.Second

// resetGrace is the time between a node's death and its report as failed. If the node has sent msgReset, that arrives
// meanwhile and hides the node.
const resetGrace = 100 * time.Millisecond

// peer is another node. It may be alive or not, and shown as a member or not.
type peer struct {
	meta       meta       // from gossip; epoch is 0 if gossip has not reported it
	knownIP    netip.Addr // replaces meta.ip: from the hello of a link, or known from before a restart; invalid = none
	alive      bool       // memberlist considers it alive
	stateSince time.Time  // when alive changed
	dead       bool       // memberlist considers it dead. If neither alive nor dead is set, memberlist does not know it yet
	failed     bool       // shown as failed, because it is dead, outdated, or was silent for too long

	onlyFromLink bool // known from the hello of a link but not from gossip, so it is not shown

	outdated bool // its latest hello has shown that its version is too old; see outdated.go

	hidden      bool // because of FORGET, or because it was RESET
	didReset    bool // hidden because it was RESET
	hiddenAt    time.Time
	hiddenEpoch int64  // the epoch that is hidden; a later one may be shown
	author      string // of its tombstone, see entry
	readmitted  bool   // its tombstone was dropped without a MEET

	presumedRemoved bool // it is hidden because it was removed when gossip first reported it

	forgotEpoch int64 // the epoch of this node that the peer has forgotten; 0 = none
	binding     bool  // that alone removes this node

	joinedAt      time.Time // when gossip first reported it; zero if it was known before
	moved         bool      // it has had another address, since it joined or was replaced
	returnedAt    time.Time // when it last came back after it was replaced; zero if it never did
	replacedAt    int64     // Unix milliseconds; 0 = never
	replacedEpoch int64     // the epoch that was replaced
	dialledAt     time.Time // when its address last accepted a link
	inviting      bool      // an invitation, or the pause after it, is in progress

	notified   bool      // it was sent the roster
	notifying  bool      // a notice is in progress
	calling    bool      // it is forgotten or replaced, and has opened a link since its last notice
	nextNotice time.Time // no notice is sent to it before

	tries      int       // since it was lost
	nextTry    time.Time // when to try again
	contacting bool      // a try is in progress

	reported visibleState // what reportChanges has seen last
}

// visibleState is the part of a peer that is visible in Members.
type visibleState struct {
	shown, failed, replaced, outdated bool
	meta                              meta
	knownIP                           netip.Addr
}

func (p *peer) visible() visibleState {
	if !p.shown() {
		return visibleState{}
	}
	return visibleState{true, p.failed, p.replaced(), p.outdated, p.meta, p.knownIP}
}

// shown reports whether the peer is shown as a member.
func (p *peer) shown() bool {
	switch {
	case p.meta.isolated, p.onlyFromLink:
		return false
	case !p.hidden:
		return true
	case p.didReset:
		return p.meta.epoch > p.hiddenEpoch
	}
	return !p.forgotten()
}

// living reports whether the peer is a member that runs. Gossip may still consider a replaced one alive.
func (p *peer) living() bool { return p.alive && p.shown() && !p.replaced() }

// forgotten reports whether the peer is hidden because of a FORGET that no MEET has undone.
func (p *peer) forgotten() bool { return p.hidden && !p.didReset && p.meta.metEpoch <= p.hiddenEpoch }

// knownBefore reports whether the peer was alive before t, or is hidden because of a FORGET.
func (p *peer) knownBefore(t time.Time) bool {
	wasAlive := p.alive && p.stateSince.Before(t)
	return wasAlive || p.forgotten()
}

// bus returns the address of the peer's bus. It is not valid if it is unknown.
func (p *peer) bus() netip.AddrPort {
	ip := p.ip()
	if !ip.IsValid() || p.meta.bus == 0 {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip, uint16(p.meta.bus))
}

// ip returns the peer's address. It is not valid if it is unknown.
func (p *peer) ip() netip.Addr {
	if p.knownIP.IsValid() {
		return p.knownIP
	}
	return p.meta.ip
}

func (p *peer) member(id string) Member {
	m := p.meta.member(id)
	if p.knownIP.IsValid() {
		m.Host = p.knownIP.String()
	}
	m.Replaced = p.replaced()
	m.Outdated = p.outdated
	m.NoAddr = m.Host == ""
	m.Failed = p.failed || m.Replaced
	return m
}

// peerTable holds the other nodes, by id. memberlist drops dead nodes, but the table keeps them until FORGET. It also
// hides forgotten nodes. Not safe for concurrent use: Cluster.mu guards it.
type peerTable map[string]*peer

// addSaved adds a node from nodes.conf. The node is neither alive nor failed until gossip reports it, or until it was
// silent for too long.
func (t peerTable) addSaved(m Member, now time.Time) {
	p := &peer{meta: meta{high: m.Version, leaving: m.Leaving, port: m.Port, bus: m.BusPort, zone: m.Zone}, stateSince: now, failed: m.Failed}
	if ip, err := netip.ParseAddr(m.Host); err == nil {
		p.meta.ip = ip.Unmap()
	}
	p.meta.hostname = m.Hostname
	t[m.ID] = p
}

// hasCapacity reports whether the node is in the table or may be added.
func (t peerTable) hasCapacity(id string) bool { return t[id] != nil || len(t) < membersMax }

// setAlive stores what gossip says about a living node.
func (t peerTable) setAlive(id string, m meta, now time.Time) {
	p := t[id]
	wasMember := p != nil && p.shown()
	stranger := t.isStranger(id)
	if p == nil {
		p = &peer{}
		t[id] = p
	}
	if m.epoch != p.meta.epoch {
		p.notified = false
		p.nextNotice = time.Time{}
		p.outdated = p.outdated && wasMember // it may have been upgraded, and only members are dialled
	}
	if p.replaced() && m.epoch > p.replacedEpoch {
		p.returnedAt = now
	}
	old := p.ip()
	oldBus := p.bus()
	p.meta = m
	p.knownIP = netip.Addr{}
	if !m.ip.IsValid() {
		p.knownIP = old // the node was restarted and does not know its address yet
	}
	p.markAlive(now)
	if stranger {
		p.joinedAt = now
	} else if oldBus.IsValid() && oldBus != p.bus() {
		p.moved = true
	}
	if !wasMember && p.shown() {
		p.nextNotice = now.Add(noticePause)
	}
}

func (p *peer) markAlive(now time.Time) {
	if !p.alive {
		p.stateSince = now
		p.notified = false
	}
	p.alive = true
	p.dead = false
	p.failed = p.outdated
	p.onlyFromLink = false
	p.tries = 0
	p.nextTry = time.Time{}
}

// setDead notes that a node died or left. memberlist does not say which. A node that was RESET also sends msgReset,
// which may arrive a little later, see resetGrace.
func (t peerTable) setDead(id string, now time.Time) {
	if p := t[id]; p != nil {
		p.alive = false
		p.dead = true
		p.stateSince = now
		if p.forgotten() {
			t.repeatNotices()
		}
	}
}

// forgetLiveness is called when memberlist is restarted. Then nothing is known about the peers that were alive. They
// are reported as failed only if they stay silent.
func (t peerTable) forgetLiveness(now time.Time) {
	for _, p := range t {
		if p.alive {
			p.alive = false
			p.stateSince = now
			p.tries = 0
			p.nextTry = time.Time{}
		}
	}
}

// hide hides a node until a MEET, see shown. didReset says that the node itself was RESET. If its epoch is unknown, the
// time stands for it.
func (t peerTable) hide(id string, didReset bool, epoch int64, now time.Time) {
	p := t[id]
	if p == nil {
		if !t.hasCapacity(id) {
			return
		}
		p = &peer{stateSince: now}
		t[id] = p
	}
	p.hidden = true
	p.didReset = didReset
	p.hiddenAt = now
	p.readmitted = false
	if didReset {
		p.forgotEpoch = 0
	}
	p.hiddenEpoch = cmp.Or(max(epoch, p.meta.epoch), now.UnixMilli())
}

// unhide shows a node again that has answered or sent a MEET. It ignores an epoch that ended with a RESET, because the
// message may be late. It undoes a FORGET only for a MEET that an operator has given to this node.
func (t peerTable) unhide(id string, epoch int64, byOperator bool) {
	switch p := t[id]; {
	case p == nil:
	case p.didReset && epoch > p.hiddenEpoch, !p.didReset && byOperator:
		p.hidden = false
	}
}

// expire reports peers as failed if they are dead or were silent for too long. It drops peers that were RESET
// long enough ago.
func (t peerTable) expire(now time.Time, silence time.Duration) {
	for id, p := range t {
		switch {
		case p.alive:
			if p.hidden && p.shown() {
				p.hidden = false
			}
		case p.forgotten():
		case p.hidden && min(now.Sub(p.hiddenAt), now.Sub(p.stateSince)) >= resetTime, p.meta.isolated, p.onlyFromLink && now.Sub(p.stateSince) >= silence:
			delete(t, id)
		case p.dead && now.Sub(p.stateSince) >= resetGrace, now.Sub(p.stateSince) >= silence:
			p.failed = true
		}
	}
}

// members returns the peers that are shown, ordered by id.
func (t peerTable) members() []Member {
	var list []Member
	for id, p := range t {
		if p.shown() {
			list = append(list, p.member(id))
		}
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// findAt returns the living member whose bus is at an address, or "".
func (t peerTable) findAt(addr netip.AddrPort) string {
	for id, p := range t {
		if p.living() && p.bus() == addr {
			return id
		}
	}
	return ""
}

const (
	retryFirst = 500 * time.Millisecond
	retryLast  = 2 * time.Second
	retriesMax = 16 // at the same time
)

// dueForRetry returns the lost members to contact now, and sets their contacting flag. If many members are lost, each
// of them is tried less often.
func (t peerTable) dueForRetry(now time.Time, jitter func(time.Duration) time.Duration) (ids []string) {
	lost := 0
	contacting := 0
	living := true
	for _, p := range t {
		living = living && p.alive
		if !p.alive && p.shown() {
			lost++
		}
		if p.contacting {
			contacting++
		}
	}
	if living {
		return nil
	}
	for id, p := range t {
		wanted := p.shown() || t.isStranger(id)
		if p.alive || p.contacting || contacting >= retriesMax || !wanted || now.Before(p.nextTry) || !p.bus().IsValid() {
			continue
		}
		wait := min(retryFirst<<min(p.tries, 8), retryLast)
		wait *= time.Duration(1 + lost/retriesMax)
		p.contacting = true
		p.nextTry = now.Add(wait/2 + jitter(wait))
		p.tries++
		contacting++
		ids = append(ids, id)
	}
	return ids
}
