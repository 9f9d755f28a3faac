//go:build integration

package clustered

import (
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/netnstest"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// startLogging starts a node that writes its log to l.
func startLogging(t *testing.T, l *servertest.Log, directives ...string) *servertest.Server {
	t.Helper()
	return servertest.StartWith(t, func(o *server.Options) { o.Log = slog.New(slog.NewTextHandler(l, nil)) }, directives...)
}

// Without cluster-secret, a node listens for other nodes on loopback only, and logs that.
func TestNoSecretNoStrangers(t *testing.T) {
	t.Parallel()
	if netnstest.Delegate(t) {
		return
	}
	var l servertest.Log
	s := startLogging(t, &l, "--bind", "0.0.0.0")
	c := servertest.Dial(t, net.JoinHostPort("127.0.0.1", s.Addr[strings.LastIndexByte(s.Addr, ':')+1:]))
	require.True(t, l.Has("cluster-secret"), "the log has the reason")
	nc, err := net.DialTimeout("tcp", net.JoinHostPort("127.0.0.2", c.Self().Bus), time.Second)
	if err == nil {
		_ = nc.Close()
	}
	require.Error(t, err, "the bus listens on all addresses")
}

// Nodes with different secrets or names do not form a cluster.
func TestOtherSecretOrName(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		a, b []string
		why  string
	}{
		"secrets":        {[]string{"--cluster-secret", "a"}, []string{"--cluster-secret", "b"}, "another cluster-secret"},
		"one has none":   {[]string{"--cluster-secret", "a"}, nil, ""},
		"other has none": {nil, []string{"--cluster-secret", "b"}, ""},
		"names":          {[]string{"--cluster-name", "a"}, []string{"--cluster-name", "b"}, "cluster-name"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var l servertest.Log
			a := startLogging(t, &l, append(test.a, "--cluster-node-timeout", "500")...).Dial(t)
			b := servertest.Start(t, test.b...).Dial(t)
			a.Meet(b)
			servertest.Until(t, "the log has the reason", waitTimeout, func() bool { return l.Has("MEET failed") && l.Has(test.why) })
			servertest.Until(t, "the handshake ends", waitTimeout, func() bool { return len(a.Rows()) == 1 })
			require.Len(t, b.Rows(), 1)
		})
	}
	t.Run("the same", func(t *testing.T) {
		t.Parallel()
		s := cluster(t, 3, "--cluster-secret", "a b c", "--cluster-name", "prod")
		require.Equal(t, 3, s.copies(s.c[0].Job("q", "b", "REPLICATE", "3")))
	})
}

// Garbage on the bus, by TCP and UDP, has no effect.
func TestGarbageOnTheBus(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	const seed = 7
	random := rand.NewChaCha8([32]byte{seed})
	bus := net.JoinHostPort("127.0.0.1", s.c[0].Self().Bus)
	udp, err := net.Dial("udp", bus)
	require.NoError(t, err)
	defer func() { _ = udp.Close() }()
	first := []byte{'D', 0x16, 'G', 0, 1, 6, 8, 9, 10, 12, 13, 244, '*', 'P', 255}
	for i := range 150 {
		junk := make([]byte, 1+i*17)
		_, _ = random.Read(junk)
		junk[0] = first[i%len(first)]
		if junk[0] == 'G' && len(junk) > 21 {
			copy(junk[1:], "01234567890123456789")
		}
		nc, err := net.Dial("tcp", bus)
		require.NoError(t, err)
		_, _ = nc.Write(junk)
		if i%3 == 0 {
			_ = nc.(*net.TCPConn).CloseWrite()
			require.NoError(t, nc.SetReadDeadline(time.Now().Add(waitTimeout)))
			_, _ = io.Copy(io.Discard, nc)
		}
		_ = nc.Close()
		_, _ = udp.Write(junk)
		if i%25 == 0 {
			require.Equal(t, 3, s.copies(s.c[0].Job("q", "b", "REPLICATE", "3")))
		}
	}
	servertest.Whole(t, s.c...)
	require.Equal(t, 3, s.copies(s.c[1].Job("q", "b", "REPLICATE", "3")))
}
