package cluster

import "net"

// maxProbes limits the probes that wait for an answer.
const maxProbes = 4096

// Probe sends one ping of gossip to a member, and calls answered if it answers. It does not block. memberlist's own probes take
// about cluster-node-timeout to reach a result, which is too late to tell a firewall from a killed process.
func (c *Cluster) Probe(id string, answered func()) {
	g := c.gossip.Load()
	if g == nil || g.stopped.Load() || g.probes.Load() >= maxProbes {
		return
	}
	g.probes.Add(1)
	go func() { // memberlist ends it after its ProbeTimeout, and offers no way to do that earlier
		defer g.probes.Add(-1)
		if _, err := g.list.Ping(id, net.UDPAddrFromAddrPort(fakeAddress(id))); err == nil {
			answered()
		}
	}()
}
