//go:build integration && unix

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The programs of workersPage, in their order.
const (
	firstWorker = iota
	resumingWorker
	workerWithHooks
	deadJobListener
	workersPagePrograms
)

// startExample starts a program of workersPage, and returns its standard output.
func startExample(t *testing.T, number int, addr string) (*exec.Cmd, *servertest.Log) {
	t.Helper()
	programs := blocksOf(t, workersPage, "python", addr)
	require.Len(t, programs, workersPagePrograms)
	var out servertest.Log
	cmd := pythonIn(t, t.TempDir(), "-c", programs[number])
	cmd.Stdout = &out
	cmd.Stderr = os.Stderr
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context kills it
	return cmd, &out
}

func TestWorkersPageFirstWorker(t *testing.T) {
	t.Parallel()
	runners["python"](t, blocksOf(t, workersPage, "python", "127.0.0.1:7711")[firstWorker])
}

// A second worker continues with the row after the last one that the stopped worker has imported.
func TestWorkersPageContinuesAfterStop(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t)
	p.Dial(t).Job("imports", "0")
	first, before := startExample(t, resumingWorker, p.Addr)
	servertest.Until(t, "the import has begun", waitTimeout, func() bool { return before.Has("row 0\n") })
	require.NoError(t, first.Process.Signal(syscall.SIGTERM))
	require.NoError(t, first.Wait())

	next := fmt.Sprintln("row", strings.Count(before.String(), "\n"))
	_, after := startExample(t, resumingWorker, p.Addr)
	servertest.Until(t, "the import continues", waitTimeout, func() bool { return after.Has("\n") })
	require.True(t, strings.HasPrefix(after.String(), next), "want %q first, got %q", next, after.String())
}

// The hooks see a failure in their worker. The listener also hears of a job that no worker has seen.
func TestWorkersPageReportsDeadJobs(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t)
	c := p.Dial(t)
	_, heard := startExample(t, deadJobListener, p.Addr)
	servertest.Until(t, "the listener has subscribed", waitTimeout, func() bool { return strings.Contains(c.Do("PUBSUB", "CHANNELS"), "exports") })
	expired := c.Job("exports", "for ann", "TTL", "1")
	servertest.Until(t, "the expiry is announced", waitTimeout, func() bool { return heard.Has(expired + " expired\n") })

	failed := c.Job("exports", "for bob", "MAXTRIES", "1")
	_, hooks := startExample(t, workerWithHooks, p.Addr)
	servertest.Until(t, "both hooks have run", waitTimeout, func() bool { return hooks.Has("failed: no such customer\n") && hooks.Has("dead: for bob\n") })
	servertest.Until(t, "the failure is announced", waitTimeout, func() bool { return heard.Has(failed + " ") })
	require.False(t, hooks.Has("for ann"))
}
