//go:build integration && unix

package browser

import (
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A frozen node keeps its connections. The page calls it silent long before the cluster suspects it.
func TestSilentNode(t *testing.T) {
	t.Parallel()
	c := servertest.Exec(t, "--http-port", "any", "--cluster-node-timeout", "600000").Dial(t)
	peer := servertest.Exec(t, "--cluster-node-timeout", "600000")
	c.Meet(peer.Dial(t))
	b := open(t, c, "", false)
	b.seeIn("#nodes .badge", "up")
	require.NoError(t, peer.Cmd.Process.Signal(syscall.SIGSTOP))
	b.seeIn("#nodes .badge", "silent")
	b.seeIn("#membership", "is silent")
	require.NoError(t, peer.Cmd.Process.Signal(syscall.SIGCONT))
	b.shows("#membership", 0)
}

func TestJoinWithoutPeer(t *testing.T) {
	t.Parallel()
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, mute.Close()) }()
	join := fmt.Sprintf("%s@%d", mute.Addr(), mute.Addr().(*net.TCPAddr).Port)
	c := servertest.Start(t, "--http-port", "any", "--join", join).Dial(t)
	b := open(t, c, "", false)
	b.seeIn("#membership", "has found no peer")
	c.Meet(servertest.Start(t).Dial(t))
	b.shows("#membership", 0)
}
