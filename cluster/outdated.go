package cluster

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/cluster/admission"
)

// A node of version 0.6 or older is outdated, and package replication refuses its links. Gossip cannot refuse it, because all
// releases up to 0.7 name the same version there. So the hello of a link decides.
//
// An outdated node is a member that counts as failed, and gets no job. It must stay a member: it may share jobs with this node or
// with a peer of 0.7, and must hear of their acknowledgements after its upgrade.

// NoteVersion is called with each hello of a node, on a link in either direction.
func (c *Cluster) NoteVersion(id string, outdated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	if p == nil {
		return
	}
	p.outdated = outdated
	if p.alive || outdated {
		p.failed = outdated
	}
	c.wake()
}

// CheckVersions returns admission.ErrOutdated if most of the other running members are outdated, and names one of them. Then this
// node must not report that it is ready: a rolling upgrade would go on, and the last outdated node could hand its jobs to nobody.
func (c *Cluster) CheckVersions() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var outdated []string
	current := 0
	for id, p := range c.peers {
		switch {
		case !p.alive || !p.shown():
		case p.outdated:
			outdated = append(outdated, id)
		default:
			current++
		}
	}
	if len(outdated) <= current {
		return nil
	}
	id := slices.Min(outdated)
	return fmt.Errorf("most other nodes are too old; %w", admission.Outdated(id, c.peers[id].member(id).Address()))
}
