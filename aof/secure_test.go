package aof_test

import (
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
)

func inMemory(fs *memfs.FS, policy aof.Policy) aof.Options {
	return aof.Options{FS: fs, Dir: "log", SegmentSize: 64 << 10, Policy: policy}
}

func TestSecureSyncsAsThePolicySays(t *testing.T) {
	t.Parallel()
	for policy, survives := range map[aof.Policy]bool{aof.Auto: true, aof.Always: true, aof.EverySec: false, aof.No: false} {
		synctest.Test(t, func(t *testing.T) {
			fs := memfs.New()
			l, _, _ := open(t, inMemory(fs, policy))
			require.NoError(t, l.Secure(put(t, l, "job")))
			_, _, got := open(t, inMemory(fs.CrashNone(), policy))
			require.Equal(t, survives, len(got) == 1, policy)
		})
	}
}

func TestSecureSharesSyncsAndDelaysNoCommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := memfs.New()
		l, _, _ := open(t, inMemory(fs, aof.Auto))
		synctest.Wait()
		before := l.Sizes().Syncs
		thaw := make(chan struct{})
		fs.OnOp(func(op memfs.Op) error {
			if op.Kind == memfs.Sync {
				<-thaw
			}
			return nil
		})
		results := make(chan error, 32)
		var producers sync.WaitGroup
		for _, rec := range testRecords("job", cap(results)) {
			pos := put(t, l, rec)
			producers.Go(func() { results <- l.Secure(pos) })
			synctest.Wait()
		}
		commit(t, l, "acknowledgement")
		require.Empty(t, results)

		close(thaw)
		producers.Wait()
		for range cap(results) {
			require.NoError(t, <-results)
		}
		require.EqualValues(t, 2, l.Sizes().Syncs-before)
	})
}

func TestSecureReportsAFailedSyncToAll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := memfs.New()
		l, _, _ := open(t, inMemory(fs, aof.Auto))
		synctest.Wait()
		thaw := make(chan struct{})
		fs.OnOp(func(op memfs.Op) error {
			if op.Kind != memfs.Sync {
				return nil
			}
			<-thaw
			return syscall.EIO
		})
		results := make(chan error, 3)
		for _, rec := range testRecords("job", cap(results)) {
			pos := put(t, l, rec)
			go func() { results <- l.Secure(pos) }()
			synctest.Wait()
		}
		close(thaw)
		for range cap(results) {
			require.ErrorIs(t, <-results, syscall.EIO)
		}
	})
}

// A copy-on-write file system may find no space only at the sync.
func TestSecureRepeatsASyncThatFoundNoSpace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := memfs.New()
		l, _, _ := open(t, inMemory(fs, aof.Auto))
		synctest.Wait()
		var once sync.Once
		fs.OnOp(func(op memfs.Op) (err error) {
			if op.Kind == memfs.Sync {
				once.Do(func() { err = syscall.ENOSPC })
			}
			return err
		})
		require.NoError(t, l.Secure(put(t, l, "job")))
		_, _, got := open(t, inMemory(fs.CrashNone(), aof.Auto))
		require.Equal(t, []string{"job"}, got)
	})
}
