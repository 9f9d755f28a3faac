//go:build integration

package durable

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A broker opens a log with what 0.5 added: jobs that were imported after a purge, kinds of jobs, and two kinds of pause.
// The broker that wrote it was killed.
func TestReleasedImportedJobs(t *testing.T) {
	t.Parallel()
	eachArchive(t, releases[4:], "restored", func(t *testing.T, data string, open opener) {
		checkRestored(t, data, open(t, filepath.Join(data, "restored")))
	})
}

// A release's export has the same state as its archive "restored".
func TestReleasedExport(t *testing.T) {
	t.Parallel()
	for _, release := range releases[4:] {
		eachArchive(t, []string{release}, "restored", func(t *testing.T, data string, open opener) {
			broker := open(t, t.TempDir())
			importExport(t, filepath.Join("testdata", release, "export.jsonl"), broker)
			checkRestored(t, data, broker)
		})
	}
}

func importExport(t *testing.T, file string, broker addresses) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), servertest.Binary(t), "import", file, "--to", broker.resp).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func checkRestored(t *testing.T, data string, broker addresses) {
	c := servertest.Dial(t, broker.resp)
	do := func(words ...string) string { return fmt.Sprint(servertest.Decode(t, c.Do(words...))) }
	id, err := os.ReadFile(filepath.Join(data, "restored", "id"))
	require.NoError(t, err)
	require.Equal(t, strings.TrimSpace(string(id)), c.Job("mail", "again", "UNIQUE", "key"))
	for _, body := range []string{"first", "second", ""} {
		require.Equal(t, body, get(c, "mail"))
	}
	dead := scanJobs(t, c, "STATE", "dead")
	require.Len(t, dead, 1)
	require.Contains(t, c.Do("SHOW", dead[0], "FULL"), "no such user")
	require.Equal(t, "[a b c]", do("LRANGE", "timed", "0", "-1"))
	require.Equal(t, "[pattern timed ttl 3153600000]", do("QGET", "timed"))
	require.Equal(t, "[a 1 b 2]", do("ZRANGE", "ranked", "0", "-1", "WITHSCORES"))
	require.Contains(t, do("SCHEDULES"), "name yearly when 30 3 1 1 *")

	tube := servertest.Dial(t, broker.tubes)
	tube.Send("watch tube\r\nreserve-with-timeout 0\r\npause-tube tube 0\r\nreserve-with-timeout 30\r\nquit\r\n")
	require.NoError(t, tube.Conn.SetReadDeadline(time.Now().Add(time.Minute)))
	replies, err := io.ReadAll(tube.Conn)
	require.NoError(t, err)
	require.Regexp(t, `TIMED_OUT\r\nPAUSED\r\nRESERVED \d+ 5\r\nready\r\n$`, string(replies))
	require.Equal(t, "+in\r\n", c.Do("PAUSE", "tube", "state"))
}
