//go:build integration

package redis

import (
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Programs that were written for lists in Redis do the same on Disqo: on one node, and behind a proxy that spreads their
// connections over three. Each takes the port as its argument.
func TestPrograms(t *testing.T) {
	t.Parallel()
	redis := strconv.Itoa(process.FreePort())
	runRedis(t, "127.0.0.1:"+redis, "--bind", "127.0.0.1", "--port", redis)
	_, single, err := net.SplitHostPort(servertest.Start(t).Addr)
	require.NoError(t, err)
	proxy := startProxy(t, servertest.StartNodes(t, 3).Addrs())
	programs, err := filepath.Glob("testdata/*.*")
	require.NoError(t, err)
	require.NotEmpty(t, programs)
	for _, program := range programs {
		t.Run(filepath.Base(program), func(t *testing.T) {
			t.Parallel()
			want := runProgram(t, program, redis)
			require.Equal(t, want, runProgram(t, program, single), "one node")
			require.Equal(t, want, runProgram(t, program, proxy), "three nodes")
		})
	}
}

// languages has the language of the programs, by the ends of their names.
var languages = map[string]string{".py": "python", ".php": "php"}

// runProgram returns what a program prints, with its errors.
func runProgram(t *testing.T, program, port string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), servertest.Interpreter(t, languages[filepath.Ext(program)]), program, port)
	cmd.WaitDelay = time.Minute
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}
