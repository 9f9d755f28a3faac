package sentinel_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestHostnames(t *testing.T) {
	t.Parallel()
	leader, plain := start(t, "--advertise-addr", "localhost")
	follower, named := start(t, "--advertise-addr", "localhost", "--sentinel-announce-hostnames", "yes")
	servertest.Join(t, leader, follower)
	c, other := servertest.Dial(t, named), servertest.Dial(t, plain)
	servertest.Until(t, "both name the same node", waitTimeout, func() bool {
		port, isAddress := strings.CutPrefix(master(t, other), "127.0.0.1")
		return isAddress && master(t, c) == "localhost"+port
	})
	require.Equal(t, "localhost", records(t, c.Do("SENTINEL", "SENTINELS", "mymaster"))[0]["ip"])
}

func TestNodeWithoutMajorityNamesNoMaster(t *testing.T) {
	t.Parallel()
	exec := func() *servertest.Process {
		return servertest.Exec(t, "--sentinel-port", "any", "--cluster-require-majority", "yes")
	}
	survivor, a, b := exec(), exec(), exec()
	servertest.JoinAt(t, survivor.Addr, a.Addr, b.Addr)
	c := servertest.Dial(t, "127.0.0.1:"+survivor.Dial(t).Info("server", "sentinel_port"))
	await := func(status string) {
		servertest.Until(t, status, waitTimeout, func() bool { return strings.Contains(c.Info("sentinel", "master0"), status) })
	}
	await("status=ok")
	a.Kill(t)
	b.Kill(t)
	await("status=sdown")
	c.Send("HELLO 3\r\n")
	c.Closed()
}
