package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/disqo/disqo/cluster/admission"
)

// A node of version 0.5 or older is outdated, and package replication refuses its links. It still takes part in gossip, which cannot be
// prevented while nodes of 0.6 talk to both sides. Gossip cannot tell 0.5 from 0.6, so the hello of a link decides.
//
//   - An outdated node cannot join, neither by MEET nor by gossip. A node of 0.5 is listed until its first hello, but gets no job.
//   - If it is a member already, it stays one, and counts as failed. It holds copies of jobs, so it must hear of their
//     acknowledgements after its upgrade.
//   - So does a new node of 0.5 if this node has a supported peer. That peer may run 0.6 and share jobs with both, and no message tells
//     0.6 from this version. A holder that is no member would miss acknowledgements.

// versionPause is the time between two checks of Meet for the version of a node.
const versionPause = 2 * time.Millisecond

func (p *peer) outdated() bool { return p.meta.outdated || p.outdatedHello }

// NoteVersion is called with each hello of a node, on a link in either direction.
func (c *Cluster) NoteVersion(id string, outdated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	if p == nil {
		return
	}
	p.outdatedHello = outdated
	if !outdated {
		p.admit()
	}
	if p.alive || outdated {
		p.failed = p.outdated()
	}
	c.peers.endTrials()
	c.wake()
}

// admit lets a peer stay a member, whatever version it runs.
func (p *peer) admit() {
	p.onTrial = false
	p.refused = false
}

// endTrials admits or refuses the new nodes of 0.5, as soon as it is certain whether this node has a supported peer.
func (t peerTable) endTrials() {
	hasSupported := false
	awaitsHello := false
	for _, p := range t {
		if p.shown() && !p.outdated() {
			hasSupported = hasSupported || !p.onTrial
			awaitsHello = awaitsHello || p.onTrial && p.alive
		}
	}
	for _, p := range t {
		switch {
		case !p.onTrial || !p.outdatedHello || p.meta.outdated:
		case hasSupported:
			p.admit()
		case !awaitsHello:
			p.refused = true
		}
	}
}

// refusal returns admission.ErrOutdated if an outdated node has replied. pending says that the version of a node that has replied is
// not known yet.
func (c *Cluster) refusal(h *handshake) (pending bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range h.answeredBy {
		switch p := c.peers[id]; {
		case id == c.id:
		case p == nil || !p.alive:
			pending = true
		case p.outdated():
			return false, admission.Outdated(id, p.member(id).Address())
		case p.onTrial:
			pending = true
		}
	}
	return pending, nil
}

// awaitRefusal waits until the versions of the nodes that have replied are known, or until the timeout. Its result is that of refusal.
func (c *Cluster) awaitRefusal(h *handshake, timeout <-chan time.Time) error {
	for {
		pending, err := c.refusal(h)
		if !pending {
			return err
		}
		select {
		case <-timeout:
			return nil
		case <-time.After(versionPause):
		}
	}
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
