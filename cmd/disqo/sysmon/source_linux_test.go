//go:build integration

package sysmon

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// From outside, only timing would show these assumptions. So the test reads the source of the runtime. The first assumption is that of
// goruntime.YieldingFdatasync, on which Calm relies: a calm monitor is late to notice a thread that waits for the disk.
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
