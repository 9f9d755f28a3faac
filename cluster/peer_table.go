package cluster

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// membersMax limits the peer table, including hidden nodes. So a faulty node cannot fill the memory with invented
// nodes, even if it has the secret.
const membersMax = 4096

// forgetTime is how long a forgotten node stays hidden if it has been restarted since. If it has not been restarted,
// it stays hidden until a MEET between it and any node.
const forgetTime = 60 * time.Second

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
	refused      bool // outdated, and was no member before, so it is not shown

	hidden      bool // because of FORGET, or because it was RESET
	didReset    bool // hidden because it was RESET
	hiddenAt    time.Time
	hiddenEpoch int64 // the epoch that is hidden; a later one may be shown

	tries      int       // since it was lost
	nextTry    time.Time // when to try again
	contacting bool      // a try is in progress

	reported visibleState // what reportChanges has seen last
}

// visibleState is the part of a peer that is visible in Members.
type visibleState struct {
	shown, failed bool
	meta          meta
	knownIP       netip.Addr
}

func (p *peer) visible(now time.Time) visibleState {
	if !p.shown(now) {
		return visibleState{}
	}
	return visibleState{true, p.failed, p.meta, p.knownIP}
}

// shown reports whether the peer is shown as a member.
func (p *peer) shown(now time.Time) bool {
	switch {
	case p.meta.isolated, p.onlyFromLink, p.refused:
		return false
	case !p.hidden:
		return true
	}
	return p.meta.epoch > p.hiddenEpoch && (p.didReset || p.meta.met || now.Sub(p.hiddenAt) >= forgetTime)
}

// knownBefore reports whether the peer was alive before t, or is hidden because of a FORGET.
func (p *peer) knownBefore(t time.Time) bool {
	return p.hidden && !p.didReset || p.alive && p.stateSince.Before(t)
}

// goneSince returns when a hidden peer was forgotten, or when it was last alive if that was later. Gossip may name it
// for a while after that.
func (p *peer) goneSince(now time.Time) time.Time {
	switch {
	case p.alive:
		return now
	case p.stateSince.After(p.hiddenAt):
		return p.stateSince
	}
	return p.hiddenAt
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
	m.NoAddr, m.Failed = m.Host == "", p.failed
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
	t[m.ID] = p
}

// hasCapacity reports whether the node is in the table or may be added.
func (t peerTable) hasCapacity(id string) bool { return t[id] != nil || len(t) < membersMax }

// setAlive stores what gossip says about a living node.
func (t peerTable) setAlive(id string, m meta, now time.Time) {
	p := t[id]
	wasMember := p != nil && p.shown(now)
	if p == nil {
		p = &peer{}
		t[id] = p
	}
	p.refused = m.outdated && !wasMember
	old := p.ip()
	p.meta, p.knownIP = m, netip.Addr{}
	if !m.ip.IsValid() {
		p.knownIP = old // the node was restarted and does not know its address yet
	}
	p.markAlive(now)
}

func (p *peer) markAlive(now time.Time) {
	if !p.alive {
		p.stateSince = now
	}
	p.alive, p.dead, p.failed, p.onlyFromLink, p.tries, p.nextTry = true, false, p.meta.outdated, false, 0, time.Time{}
}

// setDead notes that a node died or left. memberlist does not say which. A node that was RESET also sends msgReset,
// which may arrive a little later, see resetGrace.
func (t peerTable) setDead(id string, now time.Time) {
	if p := t[id]; p != nil {
		p.alive, p.dead, p.stateSince = false, true, now
	}
}

// forgetLiveness is called when memberlist is restarted. Then nothing is known about the peers that were alive. They
// are reported as failed only if they stay silent.
func (t peerTable) forgetLiveness(now time.Time) {
	for _, p := range t {
		if p.alive {
			p.alive, p.stateSince, p.tries, p.nextTry = false, now, 0, time.Time{}
		}
	}
}

// hide hides a node until a MEET, or until it is restarted, see shown. didReset says that the node itself was RESET.
func (t peerTable) hide(id string, didReset bool, epoch int64, now time.Time) {
	p := t[id]
	if p == nil {
		if !t.hasCapacity(id) {
			return
		}
		p = &peer{stateSince: now}
		t[id] = p
	}
	p.hidden, p.didReset, p.hiddenAt, p.hiddenEpoch = true, didReset, now, max(epoch, p.meta.epoch)
}

// forgottenNodes returns the nodes that are hidden because of a FORGET, ordered by id.
func (t peerTable) forgottenNodes(now time.Time) (list []forgottenNode) {
	for id, p := range t {
		if at := p.goneSince(now); p.hidden && !p.didReset && now.Sub(at) < forgetTime {
			list = append(list, forgottenNode{id, at.UnixMilli(), p.hiddenEpoch})
		}
	}
	slices.SortFunc(list, func(a, b forgottenNode) int { return strings.Compare(a.id, b.id) })
	return list
}

// restoreForgotten hides a node that was forgotten before this node was restarted.
func (t peerTable) restoreForgotten(f forgottenNode, now time.Time) {
	at := time.UnixMilli(f.at)
	if past := now.Sub(at); past < 0 || past >= forgetTime {
		return
	}
	t.hide(f.id, false, f.epoch, at)
}

// unhide shows a node again after a MEET. It ignores an epoch that ended with a RESET, because the message may be
// late.
func (t peerTable) unhide(id string, epoch int64) {
	if p := t[id]; p != nil && (!p.didReset || epoch > p.hiddenEpoch) {
		p.hidden = false
	}
}

// expire reports peers as failed if they are dead or were silent for too long. It drops peers that were hidden for
// long enough.
func (t peerTable) expire(now time.Time, silence time.Duration) {
	for id, p := range t {
		switch {
		case p.alive:
			if p.hidden && p.shown(now) {
				p.hidden = false
			}
		case p.hidden && now.Sub(p.goneSince(now)) >= forgetTime, p.meta.isolated, p.onlyFromLink && now.Sub(p.stateSince) >= silence:
			delete(t, id)
		case p.refused && !p.hidden:
			delete(t, id)
		case p.dead && now.Sub(p.stateSince) >= resetGrace, now.Sub(p.stateSince) >= silence:
			p.failed = true
		}
	}
}

// members returns the peers that are shown, ordered by id.
func (t peerTable) members(now time.Time) []Member {
	var list []Member
	for id, p := range t {
		if p.shown(now) {
			list = append(list, p.member(id))
		}
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// findAt returns the living member whose bus is at an address, or "".
func (t peerTable) findAt(addr netip.AddrPort, now time.Time) string {
	for id, p := range t {
		if p.alive && p.shown(now) && p.bus() == addr {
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
	lost, contacting, living := 0, 0, true
	for _, p := range t {
		living = living && p.alive
		if !p.alive && p.shown(now) {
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
		if p.alive || p.contacting || contacting >= retriesMax || !p.shown(now) && !p.onlyFromLink || now.Before(p.nextTry) || !p.bus().IsValid() {
			continue
		}
		wait := min(retryFirst<<min(p.tries, 8), retryLast)
		wait *= time.Duration(1 + lost/retriesMax)
		p.contacting, p.nextTry = true, now.Add(wait/2+jitter(wait))
		p.tries++
		contacting++
		ids = append(ids, id)
	}
	return ids
}
