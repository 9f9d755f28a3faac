//go:build integration

package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// In a terminal, redis-cli first sends COMMAND DOCS to get its hints. If that fails, it tries COMMAND. The program
// script provides the terminal, with TERM=dumb because redis-cli asks other terminals for the position of the cursor.
func TestInteractive(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string]string{"RESP2": "", "RESP3": "-3 "} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servertest.Need(t, "script")
			p := broker(t)
			cli := redisCLI(t, p, "TERM=dumb")
			terminal := tool{t, "script", nil, cli.env}
			command := "redis-cli " + flags + strings.Join(cli.host, " ")
			out := terminal.run("ADDJOB mail hello 0\nSHOW nobody\nGETJOB NOHANG FROM nobody\nQLEN mail\nexit\n", "-qec", command, "/dev/null")
			// The position of the prompts depends on when the terminal shows the input.
			require.Regexp(t, jobID+`\r\n`, out)
			require.Contains(t, out, "(error) BADID Invalid Job ID format.\r\n")
			require.Contains(t, out, "(nil)\r\n")
			require.Contains(t, out, "(integer) 1\r\n")
			require.Equal(t, 1, strings.Count(out, "(error)"), out)
			require.NotContains(t, out, "failed")
			require.Contains(t, p.Dial(t).Do("INFO", "commandstats"), "cmdstat_command:calls=1,", "redis-cli must not need a second attempt")
		})
	}
}
