package clustered

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// firewall blocks or unblocks the connections that one node opens to another, and its packets.
func (s *testCluster) firewall(from, to int, blocks bool) {
	change := servertest.Network(s.t).Unblock
	if blocks {
		change = servertest.Network(s.t).Block
	}
	change(s.nodes[from].IP(), s.nodes[to].IP())
}

// isolate cuts the links of a node to all others. Its clients still reach it.
func (s *testCluster) isolate(node int) { s.cutLinks(node, true) }

// reconnect undoes isolate.
func (s *testCluster) reconnect(node int) { s.cutLinks(node, false) }

func (s *testCluster) cutLinks(node int, cut bool) {
	for other := range s.nodes {
		if other != node {
			s.firewall(node, other, cut)
			s.firewall(other, node, cut)
		}
	}
}

// restart starts a node that has ended again, at its address, and connects to it.
func (s *testCluster) restart(node int, directives ...string) {
	s.t.Helper()
	s.nodes[node] = s.nodes[node].Restart(s.t, directives...)
	s.c[node] = s.nodes[node].Dial(s.t)
	s.ids[node] = s.c[node].Self().ID
}

// bus returns the address at which a node listens for the others.
func (s *testCluster) bus(node int) netip.AddrPort {
	return netip.AddrPortFrom(s.nodes[node].IP(), uint16(s.c[node].InfoNumber("cluster_bus_port")))
}

// dialBus connects to the bus of a node, as a stranger.
func (s *testCluster) dialBus(node int) net.Conn {
	s.t.Helper()
	nc, err := servertest.Connect(s.t.Context(), s.t, s.bus(node).String())
	require.NoError(s.t, err)
	require.NoError(s.t, nc.SetDeadline(time.Now().Add(servertest.Timeout)))
	return nc
}

// sendPacket sends a packet to the bus of a node, as a stranger.
func (s *testCluster) sendPacket(node int, packet []byte) {
	s.t.Helper()
	udp, err := servertest.Network(s.t).Host(netip.MustParseAddr("127.0.0.1")).ListenPacket("", 0)
	require.NoError(s.t, err)
	_, err = udp.WriteToUDPAddrPort(packet, s.bus(node))
	require.NoError(s.t, errors.Join(err, udp.Close()))
}
