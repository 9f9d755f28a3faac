package cluster

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"
)

func TestMeetOneself(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	a.meet(a)
	eventually(t, "over", func() bool { return len(a.Members()) == 1 })
	require.Equal(t, "127.0.0.1", a.Members()[0].Host, "the node has learned its own address")
	require.Zero(t, a.log.count("MEET failed"))
}

func TestMeetRefusals(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	for name, test := range map[string]struct {
		host      string
		port, bus int
		why       string
	}{
		"no host":   {"", 7711, 0, "neither an address nor a host name"},
		"odd host":  {"a b\n", 7711, 0, `"a b\n" is neither`},
		"long host": {strings.Repeat("a", 256), 7711, 0, "neither"},
		"no port":   {"127.0.0.1", 0, 0, "out of range"},
		"high port": {"127.0.0.1", 55536, 0, "out of range"},
		"high bus":  {"127.0.0.1", 7711, 65536, "out of range"},
	} {
		err := a.Meet(test.host, test.port, test.bus)
		require.ErrorContains(t, err, test.why, name)
		require.NotContains(t, err.Error(), "\n", name)
	}
	for _, far := range []string{"192.0.2.1", "2001:db8::1"} { // unlike Meet, addHandshake never dials
		_, err := a.addHandshake(target{far, 7711, 17711}, false)
		require.ErrorContains(t, err, far+" is not a loopback address: set cluster-secret, or cluster-protected-mode no")
	}
	require.Len(t, a.Members(), 1)
	for range handshakesMax {
		_, err := a.addHandshake(target{"127.0.0.1", 1, 1}, true)
		require.NoError(t, err)
	}
	require.ErrorIs(t, a.Meet("127.0.0.1", 7711, 0), errHandshakes)
}

func TestVersions(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	b := startNode(t, nil)
	mesh(t, []*testNode{a, b})
	next := meta{low: versionHigh + 1, high: versionHigh + 2, port: 1, bus: 2}
	g := a.gossip.Load()
	id := newID()
	for range 2 {
		err := g.NotifyAlive(&memberlist.Node{Name: id, Meta: next.append(nil)})
		require.ErrorContains(t, err, "it speaks versions 3..4 of the cluster protocol, this node 1..2; upgrade all nodes one release at a time")
	}
	require.Equal(t, 1, a.log.count("a node is refused"))
	require.Equal(t, 1, a.log.count(id))
	require.NoError(t, b.gossip.Load().send(netip.AddrPortFrom(loopback(1), uint16(a.BusPort())), message{kind: msgMeet, id: newID(), meta: next}))
	eventually(t, "logged", func() bool { return a.log.count("cannot be understood") == 1 })

	wider := meta{low: 0, high: 9, port: 1, bus: 2, epoch: 3}
	require.NoError(t, g.NotifyAlive(&memberlist.Node{Name: newID(), Meta: append(wider.append(nil), "later"...)}))
	for _, bad := range []memberlist.Node{{Name: "x", Meta: wider.append(nil)}, {Name: newID()}, {Name: newID(), Meta: []byte{1, 1, 0}}} {
		require.Error(t, g.NotifyAlive(&bad))
	}
	far := meta{low: 1, high: 1, ip: netip.MustParseAddr("10.0.0.1")}
	require.ErrorContains(t, g.NotifyAlive(&memberlist.Node{Name: newID(), Meta: far.append(nil)}), "cluster-secret")
	clone := meta{low: 1, high: 1, epoch: time.Now().Add(time.Hour).UnixMilli()}
	require.NoError(t, g.NotifyAlive(&memberlist.Node{Name: a.id(), Meta: clone.append(nil)}))
	require.Equal(t, 1, a.log.count("was nodes.conf copied?"))
	require.Len(t, a.Members(), 2)
}
