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

func TestRemovedNodeKeepsTheGoodFile(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	servertest.Replied(t, "+OK\r\n", nodes[0].Dial(t).Do("CLUSTER", "FORGET", nodes[1].Dial(t).Self().ID))
	servertest.Until(t, "the node knows of its removal", servertest.Timeout, nodes[1].Broker.Cluster.Removed)
	requireIncomplete(t, nodes[1])
}
