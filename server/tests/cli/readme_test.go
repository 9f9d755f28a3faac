//go:build integration

package cli_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReleaseReadme executes the first commands of the README in a release archive, with another port.
func TestReleaseReadme(t *testing.T) {
	t.Parallel()
	blocks := consoleBlocks(t, ".ci/release-readme.in")
	firstJob := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, "ACKJOB") })
	require.NotEqual(t, -1, firstJob, "no block acknowledges a job")
	out := redisCLI(t, broker(t)).shell(blocks[firstJob])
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
	for range 3 {
		next("mail", jobID, "newsletter", "1")
	}
	next("0", jobID)
	shown := lines[:len(lines)-1]
	kicked := lines[len(lines)-1]
	require.Regexp(t, `(?s)^id\n`+jobID+`\nqueue\nmail\nstate\ndead\n.*\npriority\n1024\nmax-tries\n3\ntries\n3\nbackoff-base\n1\nbackoff-max\n300\n`+
		`backing-off\n0\ngeneration\n1\nreason\n550 mailbox full\ndied-at\n\d+\nfailed-at\n`, strings.Join(shown, "\n"))
	require.Equal(t, "1", kicked)
	require.Regexp(t, `(?s)^name\nmail\nlen\n1\n.*\ndead\n0\n.*\nnacked\n3\n.*\nkicked\n1\n.*\nretrying\n0\ndone\n0\nfailed\n3\n`, cli.run("", "QSTAT", "mail", "FULL"))
}
