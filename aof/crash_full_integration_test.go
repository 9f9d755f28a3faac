//go:build integration

package aof_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/tests/seed"
)

// TestFullDisk fills a disk several times and crashes at every operation. New records are refused, records
// that free space are accepted, and nothing is lost.
func TestFullDisk(t *testing.T) { forEachDisk(t, testFullDisk) }

func testFullDisk(t *testing.T, disk memfs.CopyOnWrite) {
	c := newCrashRun(aof.Always, seed.Of(t))
	c.randomStates = long.of(1, 1, 20)
	c.sizes.hugeOneIn = 0
	c.opts.SegmentSize = 16 << 10
	c.fs.SetCopyOnWrite(disk)
	c.fs.SetCapacity(5 * c.opts.SegmentSize)
	require.NoError(t, c.open())
	for range long.of(2, 2, 6) {
		err := fillDisk(c.owner)
		var full *aof.FullError
		require.ErrorAs(t, err, &full)
		require.NoError(t, c.err)
		require.NoError(t, c.log.Err())
		require.NotNil(t, c.log.Full())

		c.class = aof.Urgent
		c.sizes = paddingRange{}
		for key := range c.keys - 3 {
			require.NoError(t, c.remove(key))
		}
		require.NoError(t, c.reclaim(9))
		c.class = aof.Ordinary
		c.sizes = paddingRange{min: 20, max: 250}
		c.log.Tick()
		require.Nil(t, c.log.Full())
		require.NoError(t, c.append(c.put(1)))
		require.NoError(t, c.commit(c.log.End()))
		require.NoError(t, c.err)
	}
	t.Logf("%d operations, %d crash states, %d more of recoveries", c.ops, c.states, c.recoveryStates)
}

// remove deletes a key on a full disk. If there is no space even for that, it reclaims the oldest segment and
// tries again.
func (w *owner) remove(key uint16) error {
	for range 5 {
		err := w.append(w.newRecord(key, 0))
		if full := (*aof.FullError)(nil); !errors.As(err, &full) && !errors.Is(err, aof.ErrBusy) {
			return err
		}
		if err := w.reclaim(1); err != nil {
			return err
		}
	}
	return errors.New("reclaiming five segments freed no space")
}
