package exporter

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// requireIncomplete checks that an export through a node never replaces a file.
func requireIncomplete(t *testing.T, s *servertest.Server) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(path, []byte("good"), 0o600))
	code, stderr := call(s, nil, path)
	require.Equal(t, exitFailed, code, stderr)
	require.Contains(t, stderr, "export through another node")
	code, stderr = call(s, nil, path, "--force")
	require.Equal(t, exitIncomplete, code, stderr)
	kept, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "good", string(kept))
}

func TestUnjoinedNodeKeepsTheGoodFile(t *testing.T) {
	t.Parallel()
	member := servertest.Start(t, "--cluster-secret", "the secret of the whole cluster..")
	self := member.Broker.Cluster.Self()
	requireIncomplete(t, servertest.Start(t, "--cluster-secret", "a secret that somebody mistyped..", "--join", fmt.Sprint(member.Addr, "@", self.BusPort)))
}

func joinAddress(s *servertest.Server) string {
	return fmt.Sprint(s.Addr, "@", s.Broker.Cluster.BusPort())
}

func requireExports(t *testing.T, s *servertest.Server) {
	t.Helper()
	code, stderr := call(s, nil, filepath.Join(t.TempDir(), "backup"))
	require.Zero(t, code, stderr)
}

func TestRetiredAddressesAndLastSurvivor(t *testing.T) {
	t.Parallel()
	const retired = "127.0.0.1:1@1"
	first := servertest.Start(t, "--join", retired)
	last := servertest.Start(t, "--join", retired, joinAddress(first))
	servertest.Whole(t, first.Dial(t), last.Dial(t))
	requireExports(t, first)
	requireExports(t, last)
	id := first.Dial(t).Self().ID
	first.Stop(t)
	servertest.Replied(t, "+OK\r\n", last.Dial(t).Do("CLUSTER", "FORGET", id))
	servertest.Until(t, "the node is alone", servertest.Timeout, last.Broker.Unjoined)
	requireExports(t, last)
}
