package cluster

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/cluster/admission"
)

// A node of version 0.3 or older is outdated: package replication refuses its links. It still takes part in gossip, which
// cannot be prevented while nodes of 0.4 talk to both sides. So memberlist tells whether it runs.
//
//   - An outdated node cannot join, neither by MEET nor by gossip. Versions 0.3 and 0.4 say the same in gossip, so a node
//     of 0.3 is listed until it has answered the first dial; see NoteVersion.
//   - If it is a member already, it stays one, and counts as failed. It holds copies of jobs, so it must hear of their
//     acknowledgements after its upgrade.
//   - A node of 0.3 also stays while a member runs 0.4, because that one shares jobs with both. Removing it would strike it
//     from the holders of those jobs.

// linkVersion is what a peer's answer to the latest dial has shown about its version.
type linkVersion uint8

const (
	linkUnanswered linkVersion = iota
	linkSupported
	linkOutdated
)

func (p *peer) outdated() bool { return p.meta.outdated || p.linkVersion == linkOutdated }

// versionKnown reports whether the result of outdated is certain.
func (p *peer) versionKnown() bool { return p.meta.showsVersion() || p.linkVersion != linkUnanswered }

// NoteVersion is called each time a member has answered a dial with its hello.
func (c *Cluster) NoteVersion(id string, outdated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	if p == nil || !p.shown() {
		return
	}
	if outdated {
		p.linkVersion, p.failed = linkOutdated, true
	} else {
		p.linkVersion, p.admitted = linkSupported, true
	}
	if p.alive {
		p.failed = p.outdated()
	}
	c.peers.settleOutdated()
	for _, h := range c.handshakes {
		if slices.Contains(h.answeredBy, id) {
			h.noteVersion(p.member(id))
		}
	}
	c.wake()
}

// settleOutdated admits or refuses the new nodes of 0.3, as soon as it is certain whether a member runs 0.4.
func (t peerTable) settleOutdated() {
	shared, certain := false, true
	for _, p := range t {
		if p.shown() && !p.meta.showsVersion() {
			unanswered := p.alive && p.linkVersion == linkUnanswered
			shared = shared || p.linkVersion == linkSupported
			certain = certain && !unanswered
		}
	}
	if !shared && !certain {
		return
	}
	for _, p := range t {
		if p.shown() && p.outdated() && !p.admitted {
			p.admitted, p.refused = shared, !shared
		}
	}
}

// noteVersion is called when it is certain whether a node that has replied is outdated.
func (h *handshake) noteVersion(m Member) {
	if m.Outdated {
		h.outdated.Store(&m)
	}
	signal(h.tried)
}

// refusal returns admission.ErrOutdated if an outdated node has replied.
func (h *handshake) refusal() error {
	if m := h.outdated.Load(); m != nil {
		return admission.Outdated(m.ID, m.Address())
	}
	return nil
}

// CheckVersions returns admission.ErrOutdated if most of the other running nodes are outdated, and names one of them. Then this
// node must not report that it is ready: a rolling upgrade would go on, and the last outdated node could hand its jobs to nobody.
//
// One outdated node does not make a working cluster fail the check. An outdated node that is no member counts only if
// this node wants to join a cluster.
func (c *Cluster) CheckVersions() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	joins := len(c.o.Join) > 0
	var outdated []string
	current := 0
	for id, p := range c.peers {
		switch {
		case !p.alive:
		case p.refused && !p.hidden && joins, p.outdated() && p.shown():
			outdated = append(outdated, id)
		case p.shown():
			current++
		}
	}
	if len(outdated) <= current {
		return nil
	}
	id := slices.Min(outdated)
	return fmt.Errorf("most other nodes are too old; %w", admission.Outdated(id, c.peers[id].member(id).Address()))
}
