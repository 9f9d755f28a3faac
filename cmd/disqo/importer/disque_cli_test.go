package importer

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImportRefusesCommandLines(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"which file?":                     {"--dry-run"},
		"not defined: -bogus":             {"--bogus", "file"},
		"missing port":                    {"--to", "localhost", "file"},
		"--user goes with a password":     {"file", "--user", "me"},
		"invalid value":                   {"--replicate", "-1", "file"},
		"no such file or directory":       {"--dry-run", "/nowhere/file"},
		"/tmp: read /tmp: is a directory": {"--dry-run", "/tmp"},
	} {
		code, out, errOut := call(append([]string{"import-disque"}, args...)...)
		require.Equal(t, importFailed, code, want)
		require.Empty(t, out, want)
		require.Regexp(t, `^disqo: import-disque: .*\n$`, errOut)
		if want != "/tmp: read /tmp: is a directory" {
			require.Contains(t, errOut, want)
		}
	}
}

// If a file is corrupt, the error names the file, the offset and a remedy. If only the last command is incomplete, the
// other jobs are imported, as Disque does.
func TestImportOfDamagedFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	whole := disqueFile(t, "stopped.aof")
	second := bytes.Index(whole[1:], []byte("*2\r\n")) + 1
	dry := func(text []byte) (code int, out, errOut, path string) {
		path = filepath.Join(dir, "some.aof")
		require.NoError(t, os.WriteFile(path, text, 0o600))
		code, out, errOut = imports(t, "--dry-run", path)
		return code, out, errOut, path
	}
	damaged := bytes.Clone(whole)
	damaged[second] = 'x'
	code, out, errOut, path := dry(damaged)
	require.Equal(t, importCorrupt, code)
	require.Empty(t, out)
	advice := fmt.Sprintf("head -c %d %s", second, path)
	require.Equal(t, fmt.Sprintf("disqo: import-disque: %s: corrupt at offset %d: 'x' instead of '*'\nTo import what stands before that: %s > before.aof\n",
		path, second, advice), errOut)
	code, out, errOut, _ = dry(damaged[:second]) // what the advice writes
	require.Equal(t, importDone, code, errOut)
	require.Contains(t, out, " 1 LOADJOB, ")

	code, out, errOut, path = dry(whole[:second+7])
	require.Equal(t, importDone, code)
	require.Contains(t, out, " 1 LOADJOB, ")
	require.Equal(t, fmt.Sprintf("disqo: import-disque: %s: warning: the last command, at offset %d, is cut after 7 bytes, as when a node is killed: it is left out\n",
		path, second), errOut)

	code, _, errOut, _ = dry([]byte("REDIS0009"))
	require.Equal(t, importCorrupt, code)
	require.Contains(t, errOut, "\nThis is no append-only file of Disque. One of disque-module begins with a snapshot of Redis")

	code, out, _, _ = dry(nil)
	require.Equal(t, importDone, code)
	require.Contains(t, out, "\n0 jobs to put\n")
}

// The address can belong to something that is not a broker. Import then stops with a clear error and does not wait
// forever.
func TestImportIntoSomethingElse(t *testing.T) {
	t.Parallel()
	file := unpack(t, t.TempDir(), "stopped.aof")[0]
	for name, test := range map[string]struct {
		answer string
		code   int
		want   string
	}{
		"loading":    {"-LOADING Disqo is loading\r\n", importFailed, `SELECT at \S+: LOADING Disqo is loading \(try again when it is done\)`},
		"Disque":     {"-ERR unknown command 'SELECT'\r\n", importFailed, `is not Disqo: is it Disque\? Stop that, start Disqo`},
		"no RESP":    {"HTTP/1.1 400 Bad Request\r\n\r\n", importFailed, `not a reply of a broker: "HTTP/1.1 400 Bad Request`},
		"no end":     {strings.Repeat("+", 1<<20), importFailed, `not a reply of a broker: "\+\+`},
		"closed":     {"", importFailed, `SELECT at \S+: EOF; does the port speak TLS\?\n`},
		"short":      {"\n", importFailed, "not a reply of a broker"},
		"hello only": {"+OK\r\n", importStopped, "30 were sent and not answered"},
		"no id":      {"+OK\r\n+QUEUED\r\n", importStopped, `answers ADDJOB with "QUEUED", no id`},
		"no command": {"+OK\r\n" + strings.Repeat("-ERR unknown command\r\n", 30), importStopped, `is refused: ERR unknown command\n30 jobs are not put`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			t.Cleanup(func() { _ = l.Close() })
			go func() {
				nc, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = io.WriteString(nc, test.answer)
				_ = nc.(*net.TCPConn).CloseWrite()
				_, _ = io.Copy(io.Discard, nc)
			}()
			code, _, errOut := imports(t, "--to", l.Addr().String(), "--progress", filepath.Join(t.TempDir(), "p"), file)
			require.Equal(t, test.code, code, errOut)
			require.Regexp(t, test.want, errOut)
		})
	}
	code, _, errOut := imports(t, "--to", "127.0.0.1:1", file)
	require.Equal(t, importFailed, code)
	require.Contains(t, errOut, "refused; start the broker, or say --to where it is\n")
}
