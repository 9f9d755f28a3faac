package aof_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/tests/seed"
)

// forEachDisk runs a test on three kinds of disks: one that writes in place, and two that copy on write. Of
// these, one reports a lack of space at the write, and the other at the sync.
func forEachDisk(t *testing.T, test func(*testing.T, memfs.CopyOnWrite)) {
	t.Parallel()
	for name, disk := range map[string]memfs.CopyOnWrite{"in place": memfs.Never, "at write": memfs.AtWrite, "at sync": memfs.AtSync} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, disk)
		})
	}
}

// fillDisk appends records until that fails.
func fillDisk(w *owner) error {
	for {
		if err := w.traffic(); err != nil {
			return err
		}
	}
}

// TestOpenOnFullDisk opens a log on a full disk. The log continues in its spare or in its head.
func TestOpenOnFullDisk(t *testing.T) { forEachDisk(t, testOpenOnFullDisk) }

func testOpenOnFullDisk(t *testing.T, disk memfs.CopyOnWrite) {
	var full *aof.FullError
	c := newCrashRun(aof.Always, seed.Of(t))
	c.randomStates = 1
	c.sizes.hugeOneIn = 0
	c.fs.SetCopyOnWrite(disk)
	c.fs.SetCapacity(4 * c.opts.SegmentSize)
	require.NoError(t, c.open())
	require.ErrorAs(t, fillDisk(c.owner), &full)
	c.fs.SetCapacity(c.fs.Used())
	c.log.Abandon()
	require.NoError(t, c.open())
	require.ErrorAs(t, fillDisk(c.owner), &full)
	require.NoError(t, c.err)

	c = newCrashRun(aof.Always, seed.Of(t))
	c.randomStates = 1
	c.sizes.hugeOneIn = 0
	c.fs.SetCopyOnWrite(disk)
	c.fs.SetCapacity(c.opts.SegmentSize + c.opts.SegmentSize/2)
	if disk != memfs.Never {
		// With copy on write, filling a segment with zeros needs its space twice.
		c.fs.SetCapacity(2*c.opts.SegmentSize + c.opts.SegmentSize/2)
	}
	require.NoError(t, c.open())
	require.ErrorAs(t, fillDisk(c.owner), &full)
	c.fs.SetCapacity(c.fs.Used())
	for range 3 {
		c.log.Abandon()
		require.NoError(t, c.open(), "it continues in its only segment")
		require.ErrorAs(t, fillDisk(c.owner), &full)
	}
	c.fs.SetCapacity(0)
	c.log.Tick()
	require.NoError(t, c.traffic())
	require.NoError(t, c.err)
}
