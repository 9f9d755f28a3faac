//go:build integration

package processes

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The directive of one node counts for all, and follows its file. QSET wins until QUNSET.
func TestLimitsInTheConfiguration(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "disqo.conf")
	dir := t.TempDir()
	write := func(text string) { require.NoError(t, os.WriteFile(file, []byte(text), 0o600)) }
	write("queue \"api:*\" ACTIVE 1\nqueue old FAIR\n")
	p := servertest.ExecFile(t, file, dir)
	other := servertest.Exec(t, "--port", strconv.Itoa(process.FreePort()))
	servertest.JoinAt(t, p.Addr, other.Addr)
	reload := func(text string) {
		write(text)
		require.NoError(t, p.Cmd.Process.Signal(syscall.SIGHUP))
	}
	c := other.Dial(t)
	origin := " configured-at " + p.Dial(t).Self().ID + "]"
	c.Await("[pattern api:* active 1"+origin, "QGET api:x")
	c.Job("api:x", "first")
	second := c.Job("api:x", "second")
	c.GetOne("api:x")
	servertest.Until(t, "the second job waits for the limit", servertest.Timeout, func() bool {
		stat := c.Fields("QSTAT", "api:x", "FULL")
		return stat["len"] == int64(1) && stat["waits-for"] == "active"
	})

	reload("queue \"api:*\" ACTIVE 2\n")
	require.Equal(t, second, c.GetOne("api:x").ID)
	c.Await("[[pattern api:* active 2"+origin+"]", "QGET")

	c.Expect("OK", "QSET api:* ACTIVE 7")
	reload("queue \"api:*\" ACTIVE 3\nqueue new FAIR\n")
	c.Await("[[pattern api:* active 7] [pattern new fair 1"+origin+"]", "QGET")
	c.Expect("1", "QUNSET api:*")
	c.Await("[pattern api:* active 3"+origin, "QGET api:x")

	reload("queue new RATE 0 1\n")
	servertest.Until(t, "the log names the mistake", servertest.Timeout, func() bool { return strings.Contains(p.Log(), "RATE takes") })
	c.Expect("[pattern api:* active 3"+origin, "QGET api:x")
}

// A node without a log learns from its peers what it has declared before its restart, and removes that.
func TestLimitsDirectiveRemovedWhileStopped(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "disqo.conf")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(file, []byte("appendonly no\nqueue old FAIR\n"), 0o600))
	p := servertest.ExecFile(t, file, dir)
	other := servertest.Exec(t)
	servertest.JoinAt(t, p.Addr, other.Addr)
	c := other.Dial(t)
	id := p.Dial(t).Self().ID
	c.Await("[[pattern old fair 1 configured-at "+id+"]]", "QGET")
	require.Zero(t, p.Terminate(t))
	require.NoError(t, os.WriteFile(file, []byte("appendonly no\nqueue new FAIR\n"), 0o600))
	servertest.ExecFile(t, file, dir)
	c.Await("[[pattern new fair 1 configured-at "+id+"]]", "QGET")
}
