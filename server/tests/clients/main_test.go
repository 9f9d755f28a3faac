//go:build integration

package clients_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const waitTimeout = 30 * time.Second

// jobID matches the ID of a job.
const jobID = `^D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}$`

// libraryLog has everything that the libraries log. go-redis has its own logger, and the others use package log.
type libraryLog struct{ servertest.Log }

func (c *libraryLog) Printf(_ context.Context, format string, args ...any) {
	fmt.Fprintf(c, "go-redis: "+format+"\n", args...)
}

// TestMain fails if any library has logged something. The loggers are global, so the message cannot name the test.
func TestMain(m *testing.M) {
	var heard libraryLog
	log.SetOutput(&heard)
	redis.SetLogger(&heard)
	servertest.Main(m)
	if text := heard.String(); text != "" {
		fmt.Fprintf(os.Stderr, "a client library has logged something:\n%s", text)
		os.Exit(1)
	}
}

// broker starts a broker. At the end of the test it must exit with 0, without warnings in its log.
func broker(t *testing.T, directives ...string) *servertest.Process {
	t.Helper()
	p := servertest.Exec(t, directives...)
	t.Cleanup(func() {
		require.Equal(t, 0, p.Terminate(t), "exit code")
		requireNoWarnings(t, p.Log())
	})
	return p
}

// requireNoWarnings fails if the log of a server has a warning or an error. Only the warning about lost jobs is
// allowed.
func requireNoWarnings(t require.TestingT, text string) {
	for line := range strings.Lines(servertest.WithoutMachineNotices(text)) {
		if !strings.Contains(line, "all jobs are lost") {
			require.NotRegexp(t, `level=(WARN|ERROR)`, line)
		}
	}
}

// waitBlocked waits until a client is blocked in GETJOB.
func waitBlocked(t *testing.T, p *servertest.Process) {
	t.Helper()
	c := p.Dial(t)
	require.Eventually(t, func() bool {
		return strings.Contains(c.Do("INFO", "clients"), "\r\nblocked_clients:1\r\n")
	}, waitTimeout, 2*time.Millisecond)
}

// testContext returns a context that ends with the test, or after waitTimeout.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// failure records whether a check has failed, without failing the test.
type failure struct{ failed bool }

func (f *failure) Errorf(string, ...any) { f.failed = true }
func (f *failure) FailNow()              { f.failed = true }

// The checks of the logs can fail.
func TestLogChecksCanFail(t *testing.T) {
	t.Parallel()
	var c libraryLog
	c.Printf(t.Context(), "pool: %s", "unread data")
	require.Equal(t, "go-redis: pool: unread data\n", c.String())

	for text, want := range map[string]bool{
		"level=INFO msg=ready\n":                      false,
		"level=INFO msg=ready\nlevel=WARN msg=\"no\"": true,
		"level=ERROR msg=no\n":                        true,
	} {
		var f failure
		requireNoWarnings(&f, text)
		require.Equal(t, want, f.failed, text)
	}
}
