package goruntime

import (
	"os"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// The runtime ends the program if it cannot scan the stack of a goroutine in the call, or cannot resume it.
func TestYieldingFdatasyncDuringCollections(t *testing.T) {
	f, err := os.Create(t.TempDir() + "/file")
	require.NoError(t, err)
	defer f.Close()
	var collections sync.WaitGroup
	defer collections.Wait()
	for range 10 {
		_, err = f.WriteString("data")
		require.NoError(t, err)
		collections.Go(runtime.GC)
		require.NoError(t, YieldingFdatasync(int(f.Fd())))
		require.ErrorIs(t, YieldingFdatasync(-1), unix.EBADF)
	}
}
