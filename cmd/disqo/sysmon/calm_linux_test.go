package sysmon

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Calm assumes that goroutines can reach all threads but runtimeThreads. Otherwise it gives up without a word.
func TestGoroutinesReachAllOtherThreads(t *testing.T) {
	usual, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	require.NoError(t, err)
	reached := false
	for try := 0; try < 20 && !reached; try++ { // the scheduler may spoil an attempt
		reached = restoreSlack(uintptr(usual))
	}
	require.True(t, reached, "the runtime no longer has %d threads of its own", runtimeThreads)
}
