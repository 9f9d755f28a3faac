package cluster

import "github.com/disqo/disqo/cluster/admission"

// A node of version 0.1 or 0.2 is outdated: package replication refuses its links. It still takes part in gossip, which
// cannot be prevented while nodes of 0.3 talk to both sides. So memberlist tells whether it runs, and when it has been
// upgraded.
//
//   - An outdated node never becomes a member, neither by MEET nor by gossip.
//   - If it is a member already, it stays one, and counts as failed. It holds copies of jobs, so it must hear of their
//     acknowledgements after its upgrade.

// CheckVersions returns admission.ErrOutdated if most of the other running nodes are outdated. Such a node must not
// report that it is ready: a rolling upgrade would go on, and the last outdated node could hand its jobs to nobody.
//
// One outdated node does not make a working cluster fail the check. An outdated node that is no member counts only if
// this node wants to join a cluster.
func (c *Cluster) CheckVersions() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	joins := len(c.o.Join) > 0
	outdated, current := 0, 0
	for _, p := range c.peers {
		switch {
		case !p.alive:
		case p.refused && !p.hidden && joins, p.meta.outdated && p.shown():
			outdated++
		case p.shown():
			current++
		}
	}
	if outdated > current {
		return admission.ErrOutdated
	}
	return nil
}
