package server_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/network"
	"github.com/disqo/disqo/cluster/socket"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// lateNetwork accepts a connection only after its client has left, like a node that stood still.
type lateNetwork struct{ network.Network }

func (n lateNetwork) Listen(host string, port int) (net.Listener, error) {
	l, err := n.Network.Listen(host, port)
	return lateListener{l}, err
}

type lateListener struct{ net.Listener }

func (l lateListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err == nil {
		servertest.Within(waitLimit, func() bool { return socket.HungUp(socket.Raw(nc)) })
	}
	return nc, err
}

// helloOnly lets a TLS client send its hello, but not read the answer.
type helloOnly struct{ net.Conn }

func (helloOnly) Read([]byte) (int, error) { return 0, io.EOF }

func TestClientThatHasLeftGetsNoHandshake(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	b := servertest.StartWith(t, func(o *server.Options) { o.Network = lateNetwork{network.OrSystem(nil)} },
		"--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key, "--sentinel-port", "any", "--cluster-secret", strings.Repeat("s", 32)).Broker
	for name, port := range map[string]int{"tls-port": b.TLSPort, "sentinel-port": b.Sentinel.Port, "cluster-port": b.Cluster.BusPort()} {
		nc := servertest.Dial(t, fmt.Sprint("127.0.0.1:", port)).Conn
		require.ErrorIs(t, tls.Client(helloOnly{nc}, &tls.Config{ServerName: "localhost"}).Handshake(), io.EOF)
		require.NoError(t, nc.(*net.TCPConn).CloseWrite())
		answer, err := io.ReadAll(nc)
		if err != nil {
			require.ErrorIs(t, err, syscall.ECONNRESET, "the hello was not even read")
		}
		const alertBytes = 7
		require.LessOrEqual(t, len(answer), alertBytes, name)
	}
	require.Zero(t, b.Stats.Connections.Total())
	require.Zero(t, b.Cluster.Refused(), "a node that has given up is no stranger")
}
