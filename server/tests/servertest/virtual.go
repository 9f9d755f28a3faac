package servertest

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/memnet"
	"github.com/disqo/disqo/server/resp/respconn"
	_ "github.com/disqo/disqo/server/tests/threads" // brokers get four threads
)

// Delay is how long everything takes to arrive in virtual time, between nodes and for clients.
const Delay = 100 * time.Microsecond

// virtualStart is when each test in virtual time begins.
var virtualStart = time.Date(2030, time.January, 1, 12, 0, 0, 0, time.UTC)

// world is the network of a test in virtual time.
type world struct {
	net     *memnet.Network
	clients *memnet.Host // at 127.0.0.1
	last    netip.Addr   // of the latest broker
}

// worlds has a *world for each testing.TB that runs in virtual time.
var worlds sync.Map

// Virtual runs a parallel test in virtual time. The brokers that it starts and the clients that it dials use a network in memory, in
// which each broker has its own address.
//
// Time passes only while all goroutines wait. So time.Sleep costs little, durations are exact, and a busy machine changes neither. The
// test cannot have subtests, processes or real sockets. If it hangs, a goroutine holds a sync.Mutex while it waits, or polls the clock.
func Virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(virtualStart))
		w := &world{net: memnet.New(Delay), last: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
		w.clients = w.net.Host(w.last)
		worlds.Store(t, w)
		t.Cleanup(func() {
			worlds.Delete(t)
			w.clients.Kill()
			time.Sleep(time.Minute) // memberlist does not wait for its goroutines; any that remain after this fail the test
		})
		test(t)
	})
}

// RunVirtual runs a subtest with Virtual.
func RunVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Virtual(t, test) })
}

// worldOf returns nil for a test in real time.
func worldOf(t testing.TB) *world {
	w, _ := worlds.Load(t)
	found, _ := w.(*world)
	return found
}

// Network returns the network of a test in virtual time.
func Network(t testing.TB) *memnet.Network {
	t.Helper()
	w := worldOf(t)
	require.NotNil(t, w, "this needs virtual time: run the test with servertest.Virtual")
	return w.net
}

// Connect opens a connection in the test's network, as Dial does. Any goroutine may call it.
func Connect(ctx context.Context, t testing.TB, addr string) (net.Conn, error) {
	w := worldOf(t)
	if w == nil {
		c, err := respconn.Dial(ctx, addr, Timeout)
		if err != nil {
			return nil, err
		}
		return c.Conn, nil
	}
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	return w.clients.Dial(ctx, netip.Addr{}, to)
}

// HTTPClient returns a client for the test's network, which opens a connection for each request.
func HTTPClient(t testing.TB) *http.Client {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return Connect(ctx, t, addr) }
	return &http.Client{Timeout: Timeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}
