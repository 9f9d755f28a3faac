package sim

import (
	"cmp"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store/wire"
)

// A node of the previous version runs today's code behind the links of version 0.3. It and its peers use only wire.CommonKinds, their
// LEAD ends where it did then, and it sends no pings by gossip.

// downgrade restarts a node with the previous version, and after some time with the present one.
func (n *faultInjector) downgrade(p *proc, ms int64) {
	n.install(p, true)
	n.endAfter(ms, func() { n.install(p, false) })
}

// install chooses the version with which a process starts, and restarts it if it runs another one.
func (n *faultInjector) install(p *proc, outdated bool) {
	if p.startsOutdated = outdated; p.outdated != outdated {
		p.faults.begin(nodeDown)
		n.stop(p, n.s.rng.Int64N(second), func() { n.restart(p) })
	}
}

// startVersion is called when a process starts.
func (p *proc) startVersion() {
	if p.outdated = p.startsOutdated; p.outdated {
		p.faults.begin(oldVersion)
	} else {
		p.faults.end(oldVersion, p.s.now)
	}
}

// mixesVersions returns an excuse if a node has had the previous version since a time.
func (s *sim) mixesVersions(since int64) (why excuse) {
	for _, p := range s.procs {
		why = cmp.Or(why, p.faults.since(oldVersion, since))
	}
	return why
}

// noteVersion is called when a link connects. Only then does a node learn the version of its peer.
func (l *link) noteVersion() {
	if l.isOutdated() {
		l.version.begin(oldVersion)
	} else {
		l.version.end(oldVersion, l.from.s.now)
	}
}

// missesUpgrade returns an excuse if, since a time, a node has had no link to a member after that one was upgraded.
func (s *sim) missesUpgrade(since int64) (why excuse) {
	for _, p := range s.procs {
		for _, l := range p.links.order {
			why = cmp.Or(why, l.version.since(oldVersion, since).when(p.alive))
		}
	}
	return why
}

func (l *link) isOutdated() bool { return l.from.outdated || l.to.outdated }

// lastKind returns the highest kind of message that both ends of a link know.
func (l *link) lastKind() wire.Kind {
	if l.isOutdated() {
		return wire.CommonKinds
	}
	return wire.LastKind
}

// inCommonVersion checks that the receiver knows the kind of a frame, and returns the frame without what one of the ends does not know.
func (l *link) inCommonVersion(data []byte) []byte {
	if !l.isOutdated() {
		return data
	}
	s, kind := l.from.s, frameKind(data)
	if s.violates("known kinds", nil, kind > wire.CommonKinds) {
		s.failAfterEvent("known kinds", nil, "node %d sends %v to node %d, although one of them has version 0.3", l.from.num, kind, l.to.num)
	}
	if kind != wire.KindLead {
		return data
	}
	m, _ := wire.DecodeLead(data[replication.FrameOverhead:]) // a node has just encoded it
	m.Slow, m.Contacts, m.Voters = false, "", ""
	return replication.AppendFrame(nil, byte(kind), m.Append)
}
