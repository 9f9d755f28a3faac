package aof_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
)

func TestFitSegmentSize(t *testing.T) {
	t.Parallel()
	const mb = 1 << 20
	for capacity, want := range map[int64]int64{0: 32 * mb, 1024 * mb: 32 * mb, 511 * mb: 16 * mb, 40 * mb: 2 * mb, 4 * mb: mb} {
		fs := memfs.New()
		fs.SetCapacity(capacity)
		require.Equal(t, want, aof.FitSegmentSize(fs, "log", 32*mb), capacity)
	}
	require.EqualValues(t, mb, aof.FitSegmentSize(aof.OS(), filepath.Join(t.TempDir(), "log"), mb))
}

func TestSegmentsDoNotShrinkWhenTheDiskFills(t *testing.T) {
	t.Parallel()
	const size = 4 << 20
	fs := memfs.New()
	open(t, aof.Options{FS: fs, Dir: "log", SegmentSize: size, Policy: aof.No, Manual: true})
	fs.SetCapacity(fs.Used())
	require.EqualValues(t, size, aof.FitSegmentSize(fs, "log", 8*size))
}
