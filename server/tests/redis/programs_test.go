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

	"github.com/disqo/disqo/bench"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Programs that were written for lists in Redis do the same on Disqo. Each takes the port as its argument.
func TestPrograms(t *testing.T) {
	t.Parallel()
	redis := strconv.Itoa(bench.FreePort())
	runRedis(t, "-p", redis, "--bind", "127.0.0.1", "--port", redis)
	_, disqo, err := net.SplitHostPort(servertest.Start(t).Addr)
	require.NoError(t, err)
	programs, err := filepath.Glob("testdata/*.*")
	require.NoError(t, err)
	require.NotEmpty(t, programs)
	for _, program := range programs {
		t.Run(filepath.Base(program), func(t *testing.T) {
			t.Parallel()
			want, got := runProgram(t, program, redis), runProgram(t, program, disqo)
			require.Equal(t, want, got)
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
