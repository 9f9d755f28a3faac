package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfigcheckFindsWhatStopsAStart(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"--http-port 7711":                          "port and http-port are both 7711",
		"--sentinel-port 17711":                     "sentinel-port and cluster-port",
		"--port 0 --http-port any --join 127.0.0.1": "set cluster-port",
		"--logfile none/log":                        "logfile: this user cannot write",
		"--cluster-config-file none/nodes.conf":     "cluster-config-file: this user cannot write",
		"--pidfile .":                               "is a directory",
		"--cluster-config-file .":                   "is a directory",
		"--logfile ./nodes.conf":                    "cluster-config-file and logfile both use",
		"--unixsocket x --pidfile x":                "unixsocket and pidfile both use",
		"--appendonly yes --logfile appendonlydir":  "logfile and appendonly both use",
		"--unixsocket " + strings.Repeat("x", 200):  "bytes at most",
	} {
		code, _, errOut := call(append(strings.Fields(args), "--configcheck", "--dir", t.TempDir())...)
		require.Equal(t, 1, code, args)
		require.Contains(t, errOut, want)
	}
	for _, args := range []string{"--logfile " + os.DevNull + " --pidfile " + os.DevNull, "--logfile x --pidfile x", "--pidfile nodes.conf"} {
		code, _, errOut := call(append(strings.Fields(args), "--configcheck", "--dir", t.TempDir())...)
		require.Equal(t, 0, code, errOut)
	}
}
