//go:build integration

package cluster

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// If the node's address has disappeared from the interfaces, the one that leads to the other nodes replaces it.
func TestAddressLeavesTheInterfaces(t *testing.T) {
	t.Parallel()
	var outside netip.Addr
	for _, ip := range interfaces() {
		if ip.Is4() && !ip.IsLoopback() {
			outside = ip
		}
	}
	if !outside.IsValid() {
		t.Skip("this host has loopback addresses only")
	}
	a := startNode(t, func(o *Options) { o.LoopbackOnly = false })
	a.mu.Lock()
	a.ip = netip.MustParseAddr("192.0.2.9")
	a.peers.setAlive(newID(), meta{low: 1, high: 1, bus: 9, ip: outside}, time.Now())
	a.mu.Unlock()
	eventually(t, "found", func() bool { return a.Members()[0].Host == outside.String() })
	require.True(t, a.isOwnAddress(netip.AddrPortFrom(outside, uint16(a.BusPort()))))
	require.False(t, a.isOwnAddress(netip.AddrPortFrom(outside, 1)))
}
