package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The default of maxmemory depends on the memory of the machine. The log says where the value comes from. CONFIG
// REWRITE does not write the default to the file. A value in the configuration wins.
func TestMaxMemoryOfASmallMachine(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "disqo.conf")
	require.NoError(t, os.WriteFile(conf, []byte("port any\nbind 127.0.0.1\nlogfile log\n"), 0o600))
	for _, row := range []struct{ args, value, log string }{
		{"", "104857600", `ready for clients.* maxmemory=104857600 from="half of GOMEMLIMIT"`},
		{"180mb", "188743680", `maxmemory leaves too little .* maxmemory=188743680 limit=209715200 of=GOMEMLIMIT`},
		{"50mb", "52428800", `ready for clients.* maxmemory=52428800 from="the configuration"`},
	} {
		args := []string{conf}
		if row.args != "" {
			args = append(args, "--maxmemory", row.args)
		}
		s := startWith(t, []string{"GOMEMLIMIT=200MiB"}, dir, "", args...)
		c := servertest.Dial(t, "127.0.0.1:"+logged(t, filepath.Join(dir, "log"), `addresses=\S*:(\d+)\]`))
		require.Contains(t, c.Do("CONFIG", "GET", "maxmemory"), row.value)
		logged(t, filepath.Join(dir, "log"), `(`+row.log+`)`)
		require.Contains(t, c.Do("CONFIG", "GET", "client-output-buffer-limit"), "normal 4194304 0 0")
		if row.args == "" {
			require.Equal(t, "+OK\r\n", c.Do("CONFIG", "REWRITE"))
			text, err := os.ReadFile(conf)
			require.NoError(t, err)
			require.NotContains(t, string(text), "maxmemory")
			require.NotContains(t, string(text), "client-output")
		}
		require.Zero(t, s.Terminate(t))
		require.NoError(t, os.Remove(filepath.Join(dir, "log")))
	}
}
