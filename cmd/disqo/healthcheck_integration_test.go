//go:build integration

package main

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// If a broker hangs, the kernel still accepts connections, but nobody replies.
func TestHealthcheckEnds(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	_, port, err := net.SplitHostPort(l.Addr().String())
	require.NoError(t, err)
	code, _, errOut := call("--healthcheck", "--port", port)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "timeout")
}
