//go:build integration

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A random state is the same after an export and an import into a cluster of another size.
func TestBackupRoundTrip(t *testing.T) {
	t.Parallel()
	for i, size := range []struct{ from, to int }{{1, 1}, {1, 3}, {3, 1}, {5, 3}} {
		t.Run(fmt.Sprintf("%d nodes to %d", size.from, size.to), func(t *testing.T) {
			t.Logf("-backup-seed %d", *backupSeed)
			source := startCluster(t, size.from)
			target := startCluster(t, size.to)[0]
			state, c := newRandomState(t, *backupSeed+uint64(i), source), target.Dial(t)
			started := time.Now()
			file := exportFrom(t, source[0].Addr)

			mustCall(t, "import", file, "--to", target.Addr, "--dry-run")
			require.Empty(t, readExport(t, exportFrom(t, target.Addr)))
			for range 2 { // the second import changes nothing
				mustCall(t, "import", file, "--to", target.Addr)
				becomeEqual(t, func() []string { return differences("", state.view(state.nodes[0]), state.view(c), 0) })
				becomeEqual(t, func() []string {
					again := readExport(t, exportFrom(t, target.Addr))
					return differences("", readExport(t, file), again, time.Since(started)+2*time.Second)
				})
			}
			for id, key := range state.keys {
				require.Equal(t, id, c.Job(key[0], "x", "UNIQUE", key[1]), "the key is still reserved")
			}
			require.Equal(t, state.drain(state.nodes[0]), state.drain(c))
		})
	}
}
