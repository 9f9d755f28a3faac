//go:build integration

package clients_test

import (
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestRedisPy(t *testing.T) {
	t.Parallel()
	interpreter := servertest.Interpreter(t, "python")
	_, port, err := net.SplitHostPort(broker(t, "--requirepass", "s3cret").Addr)
	require.NoError(t, err)
	_, open, err := net.SplitHostPort(broker(t).Addr)
	require.NoError(t, err)
	cmd := exec.CommandContext(testContext(t), interpreter, "-W", "error", "testdata/redispy.py", port, "s3cret", open)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "ok\n", string(out))
}

func TestRedisPyLostReply(t *testing.T) {
	t.Parallel()
	checkLostReply(t, addWithRedisPy)
	checkLostReplyOfFinishedJob(t, addWithRedisPy)
}

func addWithRedisPy(t *testing.T, addr string, options ...string) string {
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	args := append([]string{"-W", "error", "testdata/lost_reply.py", port, "ADDJOB", "mail", "to ann", "1000"}, options...)
	out, err := exec.CommandContext(testContext(t), servertest.Interpreter(t, "python"), args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return strings.TrimSpace(string(out))
}
