//go:build integration

package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/netnstest"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestConfigcheckFindsAForeignAddress(t *testing.T) {
	t.Parallel()
	if netnstest.Delegate(t) {
		return
	}
	code, _, errOut := call("--bind", "192.0.2.1", "--configcheck", "--dir", t.TempDir())
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "name an address of this machine")
}

// A single node behind NAT needs no cluster-secret.
func TestOuterAddressWithoutASecret(t *testing.T) {
	t.Parallel()
	if netnstest.Delegate(t) {
		return
	}
	dir := t.TempDir()
	args := []string{"--port=any", "--bind=127.0.0.1", "--advertise-addr=192.0.2.1", "--logfile=log", "--dir", dir}
	code, _, errOut := call(append(args, "--configcheck")...)
	require.Equal(t, 0, code)
	require.Contains(t, errOut, "warning: command line: advertise-addr: without cluster-secret")
	s := start(t, dir, "", args...)
	logged(t, filepath.Join(dir, "log"), `(?s)WARN.*without cluster-secret.*ready for clients`)
	require.Zero(t, s.Terminate(t))
}

func TestAllAddressesWithoutBind(t *testing.T) {
	t.Parallel()
	if netnstest.Delegate(t) {
		return
	}
	dir := t.TempDir()
	s := start(t, dir, "", "--port=any", "--protected-mode=no", "--logfile=log", "--dir", dir)
	port := logged(t, filepath.Join(dir, "log"), `ready for clients.* addresses=\S*:(\d+)\]`)
	for _, host := range []string{"127.0.0.1", netnstest.Address} {
		require.Equal(t, "+PONG\r\n", servertest.Dial(t, host+":"+port).Do("PING"))
	}
	require.Zero(t, s.Terminate(t))
}

func TestHealthcheckSkipsAMissingOptionalAddress(t *testing.T) {
	t.Parallel()
	if netnstest.Delegate(t) {
		return
	}
	set, err := config.Load([]string{"--bind", "-192.0.2.1", "*"})
	require.NoError(t, err)
	got, err := ownAddress(set.Get(), set.Get().Port, "port")
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:7711", got)
}
