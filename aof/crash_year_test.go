package aof_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/tests/seed"
)

// TestDiskStaysSmall appends short-lived records for a year, beside some that stay live. It uses the owner's
// rule: while the sealed segments are more than twice the live bytes, it reclaims the oldest one. The disk
// must never have more than three times the live bytes plus three segments.
func TestDiskStaysSmall(t *testing.T) { testDiskStaysSmall(t, quick) }

func testDiskStaysSmall(t *testing.T, d depth) {
	t.Parallel()
	for name, keep := range map[string]uint16{"one long-lived record": 1, "a lot of them": 300} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newOwner(aof.Options{SegmentSize: 16 << 10}, rand.New(rand.NewPCG(seed.Of(t), 11)))
			w.keys = keep + 10
			w.setFS(memfs.New())
			require.NoError(t, w.open())
			y := yearRun{owner: w, t: t, keep: keep}
			for key := range keep {
				y.add(w.put(key))
			}
			hours := d.of(10*24, 30*24, 365*24)
			for range hours {
				for range 4 {
					key := keep + uint16(w.rng.IntN(10))
					y.add(w.put(key))
					y.add(w.newRecord(key, 0))
				}
			}
			require.NoError(t, w.close())
			require.NoError(t, w.open())
			require.Len(t, w.live, int(keep))
			t.Logf("%d hours, %d records, at most %.1f segments above 3 x live (%d bytes), %d segments were made",
				hours, w.lastID, float64(y.most)/float64(w.opts.SegmentSize), y.bytes(), w.log.Head())
		})
	}
}

// yearRun is an owner that keeps its log small.
type yearRun struct {
	*owner
	t    *testing.T
	keep uint16
	most int64 // greatest number of bytes on the disk above three times the live bytes
}

// add appends a record, and reclaims segments by the rule.
func (y *yearRun) add(r rec) {
	require.NoError(y.t, y.append(r))
	require.NoError(y.t, y.commit(y.log.End()))
	y.check()
	for y.log.Sizes().Sealed > 2*y.bytes() {
		require.NoError(y.t, y.reclaim(1))
		y.check()
	}
}

// bytes returns the size of all live records.
func (y *yearRun) bytes() (sum int64) {
	for _, e := range y.live {
		sum += int64(aof.RecordOverhead + recHeader + e.rec.pad)
	}
	return sum
}

// check checks the size on the disk. The end of a sealed segment takes a whole sector.
func (y *yearRun) check() {
	sizes := y.log.Sizes()
	used := y.fs.Used()
	require.LessOrEqual(y.t, sizes.Disk, used)
	require.Less(y.t, used, sizes.Disk+512*int64(sizes.Files))
	above := used - 3*y.bytes()
	y.most = max(y.most, above)
	require.LessOrEqual(y.t, above, 3*y.opts.SegmentSize)
}
