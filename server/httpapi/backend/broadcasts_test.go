package backend

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBroadcasts(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "nodes.conf.restmq")
	b, err := readBroadcasts(file)
	require.NoError(t, err)
	require.NoError(t, b.set("none", false))
	require.NoFileExists(t, file, "nothing has changed")
	names := []string{"a", "", "\xff\n\"", "é #"}
	for _, name := range append(names, "removed") {
		require.NoError(t, b.set(name, true))
	}
	require.NoError(t, b.set("removed", false))
	b, err = readBroadcasts(file)
	require.NoError(t, err)
	for _, name := range names {
		require.True(t, b.has(name), "%q", name)
	}
	require.False(t, b.has("removed"))

	require.ErrorContains(t, b.set(strings.Repeat("x", broadcastsMax), true), "too many queues")
	require.NoError(t, os.Remove(file))
	require.NoError(t, os.Mkdir(file, 0o700))
	require.ErrorContains(t, b.set("b", true), "the policy cannot be saved")
	require.False(t, b.has("b"))
	require.NoError(t, os.Remove(file))
	require.NoError(t, os.WriteFile(file, []byte("\"a\"\nb\n"), 0o600))
	_, err = readBroadcasts(file)
	require.ErrorContains(t, err, `"b\n" is no quoted name of a queue`)
}
