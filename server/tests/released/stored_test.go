//go:build integration

package released

import (
	"encoding/json/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// startStored starts the three nodes of an archive with this version, and joins them. It reads what the archive expects into want.
func startStored(t *testing.T, commit, name string, want any) (nodes cluster) {
	t.Helper()
	dir := unpack(t, commit, name)
	expected, err := os.ReadFile(filepath.Join(dir, "expected.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(expected, want))
	for _, node := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, startNodeIn(t, filepath.Join(dir, node), servertest.Binary(t), withLog))
	}
	servertest.JoinAt(t, nodes.addrs()...)
	return nodes
}

// Nodes that are too old for a rolling upgrade keep all their jobs if they are stopped together and started with this version. The
// archives have the jobs of keep.
func TestStoredCluster(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{"1a4eecd", "1de8fb5", "6fb5e40", "4ec6773", "33ec685", "12fd3036"} {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			var kept []string
			nodes := startStored(t, commit, "kept", &kept)
			fetchKept(t, nodes.dial(t), kept)
			awaitEmpty(t, nodes.dial(t), "kept", "dead")
		})
	}
}

// The parts of a list that nodes of 0.2 have stored are one list when all of them start with this version, and after the first
// leader has failed.
func TestStoredPartsOfLists(t *testing.T) {
	t.Parallel()
	var lists expectedLists
	nodes := startStored(t, "1de8fb5", "lists", &lists)
	lists.check(t, nodes.dial(t))
	lists.check(t, killLeader(t, nodes).dial(t))
}

// Version 0.4 has stored a pause-tube as a PAUSE too. That must not outlast it. The queue also has a PAUSE IN of its own.
func TestStoredTubePause(t *testing.T) {
	t.Parallel()
	today := servertest.Binary(t)
	n := startNodeIn(t, unpack(t, "4ec6773", "tube-pause"), today, withLogAndTubes)
	require.Equal(t, "+all\r\n", n.dial(t).Do("PAUSE", "default", "state"))
	n.restart(t, today)
	require.Equal(t, "+all\r\n", n.dial(t).Do("PAUSE", "default", "state"))
	require.Equal(t, "PAUSED", dialTubes(t, n.dial(t)).do(t, "pause-tube default 0"))
	for _, program := range []string{today, releasedBinary(t)} {
		n.restart(t, program)
		require.Equal(t, "+in\r\n", n.dial(t).Do("PAUSE", "default", "state"))
	}
}
