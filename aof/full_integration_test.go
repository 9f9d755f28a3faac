//go:build integration

package aof_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
)

// On a full disk, the live records of the oldest segment can always be written again, and the segment can be
// dropped. This works many times and after restarts, however much urgent records take.
func TestReclaimOnFullDisk(t *testing.T) {
	forEachDisk(t, func(t *testing.T, disk memfs.CopyOnWrite) {
		for extra := range int64(8) {
			reclaimOnFullDisk(t, disk, 7*256<<10+extra*32<<10)
		}
	})
}

func reclaimOnFullDisk(t *testing.T, disk memfs.CopyOnWrite, capacity int64) {
	fs := memfs.New()
	fs.SetCopyOnWrite(disk)
	fs.SetCapacity(capacity)
	o := aof.Options{FS: fs, Dir: "log", SegmentSize: 256 << 10, Manual: true, Policy: aof.EverySec}
	l, _, err := aof.Open(o, nil)
	require.NoError(t, err)
	living := map[uint32]int{} // number of live records in each segment
	pending := 0
	commit := func() error {
		err := l.Commit(l.End())
		if disk != memfs.Never {
			require.NoError(t, l.Sync(l.End())) // in production it comes each second, or after 4 MiB
		}
		living[l.Head()] += pending
		pending = 0
		return err
	}
	add := func(size int, c aof.Class) error { // makes batches as large as possible
		n := size + aof.RecordOverhead
		err := l.Reserve(n, c, 0)
		if err != nil && pending > 0 {
			require.NoError(t, commit())
			err = l.Reserve(n, c, 0)
		}
		if err != nil {
			return err
		}
		l.Append(make([]byte, size), []int{size}, n)
		if c == aof.Urgent {
			return commit()
		}
		pending++
		return nil
	}
	var full *aof.FullError
	untilFull(t, &full, func() error { return add(3000, aof.Ordinary) })
	s := l.Sizes()
	require.GreaterOrEqual(t, s.Free, s.Kept+s.Leeway)
	laps := 60
	if disk != memfs.Never {
		laps = 20
	}
	for lap := range laps {
		untilFull(t, &full, func() error { return add(40, aof.Urgent) })
		oldest := l.Sealed()[0].Number
		for i := range living[oldest] {
			require.NoError(t, add(3000, aof.Reclaim), "capacity %d, lap %d: %d of %d records", capacity, lap, i, living[oldest])
		}
		require.NoError(t, commit())
		require.NoError(t, l.Drop(oldest+1))
		if lap%3 == 0 {
			fs = fs.Clone()
			o.FS = fs
			l.Abandon()
			l, _, err = aof.Open(o, nil)
			require.NoError(t, err)
			l.Tick()
		}
	}
	l.Abandon()
}
