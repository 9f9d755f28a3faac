package main

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestSIGHUP(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "disqo.conf")
	log := filepath.Join(dir, "disqo.log")
	write := func(text string) {
		require.NoError(t, os.WriteFile(conf, []byte("port any\nbind 127.0.0.1\ncluster-port any\ndir "+dir+"\nlogfile disqo.log\n"+text), 0o600))
	}
	write("timeout 100\n")
	s := start(t, dir, "", conf, "--maxclients", "100") // a value that had to be lowered would change with each reload
	c := servertest.Dial(t, logged(t, log, `addresses=\[([0-9.]+:\d+)`))
	hup := func(wait string) {
		t.Helper()
		require.NoError(t, os.Rename(log, log+".1"))
		require.NoError(t, s.Cmd.Process.Signal(syscall.SIGHUP))
		logged(t, log, wait)
	}
	write("timeout 200\ntcp-backlog 7\nuser worker on >pw ~* +@all\n")
	hup(`was read again" changed="?\[timeout user\]`)
	logged(t, log, `need a restart; restart the broker to apply them" directives=\[tcp-backlog\]`)
	require.Equal(t, "*2\r\n$7\r\ntimeout\r\n$3\r\n200\r\n", c.Do("CONFIG", "GET", "timeout"))
	worker := servertest.Dial(t, c.Conn.RemoteAddr().String())
	require.Equal(t, "+OK\r\n", worker.Do("AUTH", "worker", "pw"))

	write("timeout soon\n")
	hup(`was not read again; it is as before; fix the error, then send SIGHUP again" error=".*disqo.conf:6`)
	require.Equal(t, "+PONG\r\n", worker.Do("PING"))
	write("timeout 200\n")
	hup(`changed=\[user\]`)
	worker.Closed()
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
	require.Zero(t, s.Terminate(t))
}

// --configcheck reports the same errors as the running broker after SIGHUP.
func TestConfigcheck(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "disqo.conf")
	log := filepath.Join(dir, "log")
	write := func(text string) { require.NoError(t, os.WriteFile(conf, []byte(text), 0o600)) }
	write("")
	args := []string{conf, "--port", "any", "--bind", "127.0.0.1", "--cluster-port", "any", "--dir", dir, "--logformat", "json", "--logfile", "log"}
	s := start(t, dir, "", args...)
	logged(t, log, `ready for clients`)
	for text, want := range map[string]string{
		"":                                   "",
		"timeout 7\nuser ann on >pw +@all\n": "",
		"timeout soon\n":                     `disqo.conf:1: 'timeout soon': `,
		"\nappendfsink no\n":                 `disqo.conf:2: 'appendfsink no': unknown directive 'appendfsink', did you mean 'appendfsync'?`,
		"include none.conf\n":                `no such file or directory`,
		"cluster-secret-also x\n":            `cluster-secret-also is a second secret`,
		"rename-command GTEJOB get\n":        `rename-command GTEJOB: there is no such command`,
		"tls-port 7712\n":                    `tls-port needs tls-cert-file and tls-key-file`,
		"tls-port 7712\ntls-cert-file none.pem\ntls-key-file none.key\n": `none.pem: no such file or directory`,
		"cluster-tls-cert-file none.pem\n":                               `need each other`,
	} {
		write(text)
		require.NoError(t, os.Truncate(log, 0))
		require.NoError(t, s.Cmd.Process.Signal(syscall.SIGHUP))
		line := logged(t, log, `(?m)^.*the configuration was (?:not )?read again.*$`)
		var entry struct{ Error string }
		require.NoError(t, json.Unmarshal([]byte(line), &entry))
		require.Contains(t, entry.Error, want, text)

		code, out, errOut := call(append([]string{"--configcheck"}, args...)...)
		require.Empty(t, out)
		if want == "" {
			require.Empty(t, entry.Error, text)
			require.Equal(t, 0, code, errOut)
			require.Empty(t, errOut)
			continue
		}
		require.Equal(t, 1, code, text)
		require.Equal(t, "disqo: "+entry.Error+"\n", errOut)
	}
	require.Zero(t, s.Terminate(t))
}

// The broker tells systemd when it starts and when it stops serving clients.
func TestNotify(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: filepath.Join(dir, "notify")})
	require.NoError(t, err)
	defer socket.Close()
	heard := func() string {
		b := make([]byte, 1024)
		require.NoError(t, socket.SetReadDeadline(time.Now().Add(testTimeout)))
		n, err := socket.Read(b)
		require.NoError(t, err)
		return strings.TrimSpace(string(b[:n]))
	}
	s := startWith(t, []string{"NOTIFY_SOCKET=" + filepath.Join(dir, "notify")}, dir, "", "--port", "any", "--bind", "127.0.0.1", "--cluster-port", "any", "--logfile", "log")
	require.Equal(t, "READY=1", heard())
	require.Equal(t, "+PONG\r\n", servertest.Dial(t, logged(t, filepath.Join(dir, "log"), `addresses=\[([0-9.]+:\d+)`)).Do("PING"))
	require.NoError(t, s.Cmd.Process.Signal(syscall.SIGTERM))
	require.Equal(t, "STOPPING=1", heard())
	require.Zero(t, s.ExitCode(t))
}
