//go:build integration

package processes

import (
	"net"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestStopCheckExitCode(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	require.Equal(t, "+OK\r\n", s.nodes[0].Dial(t).Do("CONFIG", "SET", "requirepass", "secret"))
	_, port, err := net.SplitHostPort(s.nodes[0].Addr)
	require.NoError(t, err)
	expect := func(code int, text string, args ...string) {
		t.Helper()
		cmd := exec.Command(servertest.Binary(t), append(args, "--port", port)...)
		out, _ := cmd.CombinedOutput()
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s", out)
		require.Contains(t, string(out), text)
	}
	expect(1, "NOAUTH", "--stopwait")
	expect(0, "", "--stopwait", "--requirepass", "secret")
	s.nodes[1].Kill(t)
	expect(1, "NOTSAFE", "--stopcheck", "--requirepass", "secret")
}
