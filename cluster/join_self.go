package cluster

import "net/netip"

// JoinsOnlyItself reports whether all configured nodes are this node. It looks up their names, so it may block.
func (c *Cluster) JoinsOnlyItself() bool {
	for _, s := range c.o.Join {
		t, _ := parseTarget(s) // New has checked it
		ips, err := c.lookup(t.host)
		if err != nil || len(ips) == 0 {
			return false
		}
		for _, ip := range ips {
			if !c.isOwnAddress(netip.AddrPortFrom(ip, uint16(t.bus))) {
				return false
			}
		}
	}
	return true
}
