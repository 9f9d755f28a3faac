package errno

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// The errors come from real calls, so that the test proves the numbers of the system that runs it.
func TestErrorsOfSockets(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := l.Addr().String()
	_, err = net.Listen("tcp", addr)
	require.True(t, Is(err, syscall.EADDRINUSE), err)
	require.False(t, Is(err, syscall.ECONNREFUSED), err)

	client, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	served, err := l.Accept()
	require.NoError(t, err)
	require.NoError(t, l.Close())
	_, err = net.Dial("tcp", addr)
	require.True(t, Is(err, syscall.ECONNREFUSED), err)

	require.NoError(t, served.(*net.TCPConn).SetLinger(0))
	require.NoError(t, served.Close())
	_, err = client.Read(make([]byte, 1))
	require.True(t, Is(err, syscall.EPIPE, syscall.ECONNRESET), err)
	require.False(t, Is(nil, syscall.EPIPE))
}
