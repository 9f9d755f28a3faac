package cluster

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/admission"
)

func (n *testNode) connect() net.Conn {
	n.t.Helper()
	nc, err := net.Dial("tcp", netip.AddrPortFrom(loopback(1), uint16(n.BusPort())).String())
	require.NoError(n.t, err)
	n.t.Cleanup(func() { _ = nc.Close() })
	require.NoError(n.t, nc.SetDeadline(time.Now().Add(testWait)))
	return nc
}

func TestStreamIsBounded(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	here, there := net.Pipe()
	s, err := a.bus.newStream(here, []byte("x"), false)
	require.NoError(t, err)
	go func() { _, _ = there.Write([]byte("yz")) }()
	s.left = 3
	got := make([]byte, 3)
	_, err = io.ReadFull(s, got)
	require.NoError(t, err)
	require.Equal(t, "xyz", string(got))
	_, err = s.Read(got)
	require.ErrorIs(t, err, errStreamLong)
	require.NoError(t, s.Close())
	_ = s.Close()
	require.Zero(t, a.bus.streams)
	a.bus.streams = streamsMax
	_, err = a.bus.newStream(here, nil, false)
	require.ErrorIs(t, err, errStreams)
	a.bus.streams = 0
	for range streamsHostMax + 1 { // one too many: the oldest is closed
		here, _ = net.Pipe()
		s, err = a.bus.newStream(here, nil, true)
		require.NoError(t, err)
	}
	require.Equal(t, streamsHostMax, a.bus.inbound.Count())
	require.NoError(t, s.Close())
	require.Equal(t, streamsHostMax-1, a.bus.inbound.Count())
}

func TestDialALink(t *testing.T) {
	t.Parallel()
	a := startNode(t, func(o *Options) { o.Bind = []string{"127.0.0.31"} })
	b := startNode(t, func(o *Options) { o.Bind = []string{"127.0.0.32"} })
	require.NoError(t, a.Meet("127.0.0.32", 7711, b.BusPort()))
	eventually(t, "mesh", func() bool { return meshed([]*testNode{a, b}) })
	_, err := a.Dial(t.Context(), newID())
	require.ErrorIs(t, err, ErrUnknown)
	nc, err := a.Dial(t.Context(), b.id())
	require.NoError(t, err)
	defer nc.Close()
	_, err = nc.Write([]byte("Dlink"))
	require.NoError(t, err)
	link := <-b.links
	defer link.Close()
	require.Equal(t, loopback(31), admission.Host(link.RemoteAddr()), "from its own address")
	b.stop() // the link stays open after Close
	_, err = nc.Write([]byte("!"))
	require.NoError(t, err)
	got := make([]byte, 6)
	_, err = io.ReadFull(link, got)
	require.NoError(t, err)
	require.Equal(t, "Dlink!", string(got))
}

func TestNewRefusesBadOptions(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	ident, err := OpenIdentity(t.TempDir() + "/nodes.conf")
	require.NoError(t, err)
	defer ident.Close()
	for name, change := range map[string]func(o *Options){
		"address already in use": func(o *Options) { o.BusPort = a.BusPort() },
		"is not host":            func(o *Options) { o.Join = []string{"a:b"} },
		"bind":                   func(o *Options) { o.Bind = []string{"no such host"} },
	} {
		o := newNode(t, change).options
		o.Identity = ident
		_, err := New(o)
		require.ErrorContains(t, err, name)
	}
	o := newNode(t, func(o *Options) { o.Bind = []string{"192.0.2.1"} }).options
	o.Identity = ident
	c, err := New(o)
	require.NoError(t, err)
	require.Equal(t, loopback(1), c.bus.endpoints[0].ip, "loopback only")
	c.Close()
	require.ErrorIs(t, c.Start(), ErrClosed)
}
