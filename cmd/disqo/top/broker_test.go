package top

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// silentServer returns a server that accepts connections but never replies.
func silentServer(t *testing.T) (net.Listener, *broker) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l, &broker{options: &options{Addr: l.Addr().String()}}
}
