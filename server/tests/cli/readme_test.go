//go:build integration

package cli_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReadme executes the first commands of README.md, with another port.
func TestReadme(t *testing.T) {
	t.Parallel()
	blocks := consoleBlocks(t, "README.md")
	require.Contains(t, blocks[2], "ADDJOB")
	out := redisCLI(t, broker(t)).shell(blocks[2])
	require.Regexp(t, `^mail\n`+jobID+`\nhello\n1$`, out)
}

// shell runs lines of the manual with sh.
func (c tool) shell(lines string) string {
	c.t.Helper()
	port := c.host[len(c.host)-1]
	require.Contains(c.t, lines, "-p 7711")
	out, err := exec.CommandContext(c.t.Context(), "sh", "-ec", strings.ReplaceAll(lines, "-p 7711", "-p "+port)).CombinedOutput()
	require.NoError(c.t, err, "%s: %s", lines, out)
	return strings.TrimSuffix(string(out), "\n")
}

// TestRetriesGuide executes the example of dead jobs as one script.
func TestRetriesGuide(t *testing.T) {
	t.Parallel()
	var script string
	for _, block := range consoleBlocks(t, "docs/develop/retries.md") {
		if strings.Contains(block, "redis-cli") {
			script += block
		}
	}
	require.NotEmpty(t, script)
	cli := redisCLI(t, broker(t))
	lines := strings.Split(cli.shell(script), "\n")
	next := func(want ...string) {
		t.Helper()
		for _, w := range want {
			require.NotEmpty(t, lines, w)
			require.Regexp(t, "^"+w+"$", lines[0])
			lines = lines[1:]
		}
	}
	next("mail", jobID, "password reset", "1")
	for range 5 {
		next("mail", jobID, "newsletter", "1")
	}
	next("0", jobID)
	rest := strings.Join(lines, "\n")
	require.Regexp(t, `(?s)^id\n`+jobID+`\nqueue\nmail\nstate\ndead\n.*\npriority\n2000\nmax-tries\n5\ntries\n5\nbackoff-base\n1\nbackoff-max\n3600\n`+
		`backing-off\n0\ngeneration\n1\nreason\n550 mailbox full\ndied-at\n\d+\nfailed-at\n.*\nname\nmail\nlen\n0\n.*\ndead\n1\n.*\nnacked\n5\n.*`+
		`\npurged\n0\nreturned\n0\nretrying\n0\ndone\n1\nfailed\n5\nmemory-bytes\n\d+\n1\n1$`, rest)
}
