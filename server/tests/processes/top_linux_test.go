package processes

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestWatch(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(process.FreePort()) // the broker is started again there
	b := servertest.Exec(t, "--port", port)
	c := b.Dial(t)
	c.Job("mail", "x")
	c.Job("mail", "x")
	c.Job("evil\x1b[2J", "x")
	s := onTerminal(t, "NO_COLOR=", b.Addr, "--interval", "100ms")
	s.waitFor(`(?s)^disqo \S+ at ` + b.Addr + `.*\nmail +2 +0.*\nevil\\x1b\[2J +1`)
	require.Len(t, s.lines(), 24)
	require.Contains(t, s.output(), "\x1b[7m", "in color")
	require.NotContains(t, s.output(), "ROUND TRIP\x1b[0m\x1b[K", "that would erase the last column of a full line")

	s.press("n")
	s.waitFor(`(?s)\nevil.*\nmail.*\[n name\]`)
	s.press("p")
	s.waitFor(`^disqo \S+ paused`)
	c.Job("later", "x")
	s.press("l")
	s.waitFor(`(?s)^disqo \S+ paused.*\nmail.*\nevil.*\[l length\]`)
	require.NotContains(t, strings.Join(s.lines(), "\n"), "later")
	s.press("p")
	s.waitFor(`\nlater +1`)

	s.resize(120, 12)
	servertest.Until(t, "it is drawn for another size", testTimeout, func() bool { return len(s.lines()) == 12 })
	s.resize(80, 24)
	servertest.Until(t, "and back", testTimeout, func() bool { return len(s.lines()) == 24 })

	require.Zero(t, b.Terminate(t))
	s.waitFor(`(?s)^away: ` + b.Addr + `: .*; next try in \S+.*\nmail`)
	c = servertest.Exec(t, "--port", port).Dial(t)
	c.Job("again", "x")
	s.waitFor(`(?s)^disqo \S+ at.*\nagain +1`)
	require.NotContains(t, strings.Join(s.lines(), "\n"), "mail")

	s.press("q")
	s.requireExit(0)
	s.waitRestored()
}

// The terminal is restored whatever ends the command.
func TestTerminalIsRestored(t *testing.T) {
	t.Parallel()
	b := servertest.Exec(t)
	for name, end := range map[string]func(s *terminal){
		"ctrl-C":  func(s *terminal) { s.press("\x03") },
		"SIGTERM": func(s *terminal) { require.NoError(t, s.cmd.Process.Signal(syscall.SIGTERM)) },
		"SIGHUP":  func(s *terminal) { require.NoError(t, s.cmd.Process.Signal(syscall.SIGHUP)) },
		"SIGINT":  func(s *terminal) { require.NoError(t, s.cmd.Process.Signal(syscall.SIGINT)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := onTerminal(t, "NO_COLOR=1", b.Addr)
			s.waitFor(`\nQUEUE `)
			raw, err := unix.IoctlGetTermios(int(s.tty.Fd()), unix.TCGETS)
			require.NoError(t, err)
			require.NotEqual(t, s.before, raw)
			end(s)
			s.requireExit(0)
			s.waitRestored()
			require.NotRegexp(t, `\x1b\[[0-9;]*m`, s.output(), "NO_COLOR")
		})
	}
}

// If the command cannot start, it prints the error and does not switch the screen.
func TestTerminalIsLeftAlone(t *testing.T) {
	t.Parallel()
	b := servertest.Exec(t)
	for _, test := range []struct{ env, addr, want string }{
		{"TERM=xterm", "127.0.0.1:1", "disqo top: 127.0.0.1:1: connect: connection refused"},
		{"TERM=dumb", b.Addr, `disqo top: a terminal of the kind "dumb" cannot be drawn on: say --once`},
		{"TERM=", b.Addr, `of the kind ""`},
	} {
		s := onTerminal(t, test.env, test.addr)
		s.requireExit(1)
		servertest.Until(t, test.want, testTimeout, func() bool { return strings.Contains(s.output(), test.want) })
		require.NotContains(t, s.output(), "\x1b")
	}
	out, err := exec.Command(servertest.Binary(t), "top", b.Addr).CombinedOutput()
	require.Error(t, err)
	require.Equal(t, "disqo top: standard input and output are not a terminal: say --once\n", string(out))
}
