package aof_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
)

// inPlaceFS counts the calls of SyncInPlace for the files that it makes.
type inPlaceFS struct {
	aof.FS
	calls *atomic.Int32
}

func (fs inPlaceFS) Create(path string) (aof.File, error) {
	f, err := fs.FS.Create(path)
	return inPlaceFile{f, fs.calls}, err
}

func (fs inPlaceFS) Open(path string, write bool) (aof.File, error) {
	f, err := fs.FS.Open(path, write)
	return inPlaceFile{f, fs.calls}, err
}

type inPlaceFile struct {
	aof.File
	calls *atomic.Int32
}

func (f inPlaceFile) SyncInPlace() error {
	f.calls.Add(1)
	return f.Sync()
}

func TestSyncKeepsTheProcessorOnlyIfAllWorkWaits(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		policy       aof.Policy
		alone, keeps bool
	}{{aof.Always, true, true}, {aof.Always, false, false}, {aof.EverySec, true, false}} {
		fs := inPlaceFS{memfs.New(), new(atomic.Int32)}
		l, _, err := aof.Open(aof.Options{
			FS: fs, Dir: "log", SegmentSize: 4 << 10, Policy: c.policy, Manual: true, Alone: func() bool { return c.alone },
		}, nil)
		require.NoError(t, err)
		commit(t, l, "a record")
		require.NoError(t, l.Close())
		require.Equal(t, c.keeps, fs.calls.Load() > 0, "%+v", c)
	}
}
