package goruntime

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// CalmMonitor assumes that goroutines can reach all threads but runtimeThreads. Otherwise it gives up without a word.
func TestGoroutinesReachAllOtherThreads(t *testing.T) {
	usual, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	require.NoError(t, err)
	reached := false
	for try := 0; try < 20 && !reached; try++ { // the scheduler may spoil an attempt
		reached = restoreSlack(uintptr(usual))
	}
	require.True(t, reached, "the runtime no longer has %d threads of its own", runtimeThreads)
}

// From outside, only timing would show these assumptions. So the test reads the source of the runtime.
func TestSchedulerWorksAsAssumed(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	require.NoError(t, err)
	source, err := os.ReadFile(strings.TrimSpace(string(root)) + "/src/runtime/proc.go")
	require.NoError(t, err)
	for _, assumed := range []struct{ function, has, meaning string }{
		{"entersyscallblock", "handoffp(", "the processor is handed over at once"},
		{"sysmon", "usleep(", "the monitor sleeps in a call to which the timer slack applies"},
		{"sysmon", "retake(", "the monitor takes processors from threads in system calls"},
		{"LockOSThread", "startTemplateThread(", "the first locked goroutine starts the runtime's second thread"},
	} {
		_, body, _ := strings.Cut(string(source), "\nfunc "+assumed.function+"() {\n")
		body, _, _ = strings.Cut(body, "\n}\n")
		require.Contains(t, body, assumed.has, "check in runtime.%s that %s", assumed.function, assumed.meaning)
	}
}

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
