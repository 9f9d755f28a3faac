//go:build integration

package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
)

// BGREWRITEAOF writes a snapshot even if appendonly is no. If the disk has no space for it, the snapshot is removed,
// and the broker continues.
func TestSnapshotOnFullDisk(t *testing.T) {
	t.Parallel()
	disk := memfs.New()
	disk.SetCapacity(1<<20 + 1<<18) // space for one segment, and the reserve that must stay free
	s, stop, done := startWithLog(t, t.TempDir(), disk, "--appendonly", "no")
	c := dial(t, s)
	for i := range 3000 {
		require.Regexp(t, `^\+D-`, request(t, c, fmt.Sprintf("ADDJOB q%d %s 0", i%100, strings.Repeat("x", 1000))))
	}
	require.Regexp(t, `^\+Background`, request(t, c, "BGREWRITEAOF"))
	require.Eventually(t, func() bool { return !s.WritesSnapshot() }, 30*time.Second, time.Millisecond)
	id := request(t, c, "ADDJOB q x 0")
	require.Regexp(t, `^\+D-`, id)
	require.Equal(t, ":1\r\n", request(t, c, "ACKJOB "+strings.TrimSpace(id[1:])))
	names, err := disk.List(s.Config.Get().AOFDir())
	require.NoError(t, err)
	require.Equal(t, []string{"lock"}, names, "the files of the snapshot must be removed")

	require.Equal(t, "+OK\r\n", request(t, c, "CONFIG SET appendonly yes"))
	require.Eventually(t, func() bool { return !s.Config.Get().AppendOnly }, 30*time.Second, time.Millisecond, "appendonly must change back to no, because the disk is full")
	require.Regexp(t, `^\+D-`, request(t, c, "ADDJOB q x 0"))
	stop()
	require.NoError(t, <-done)
}
