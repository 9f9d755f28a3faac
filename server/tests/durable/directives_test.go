package durable

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The broker is killed each time, so that the files of a setting stay behind. Package clustered has the other lasting settings.
func TestSettingsWithFilesCanBeSwitchedOff(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var jobs []string
	const files = "--pidfile pid --unixsocket s --http-port any"
	const identity = "--cluster-config-file other.conf --appendonly yes"
	for _, setting := range []string{"", files, files, "", identity, identity, ""} {
		p := servertest.ExecIn(t, dir, strings.Fields(setting)...)
		c := p.Dial(t)
		require.Equal(t, len(jobs), c.InfoNumber("registered_jobs"), setting)
		jobs = append(jobs, c.Job("q", "body"))
		if setting == files {
			reply, err := servertest.HTTPClient(t).PostForm("http://127.0.0.1:"+c.Info("server", "http_port")+"/p/news", url.Values{"policy": {"broadcast"}})
			require.NoError(t, err)
			require.NoError(t, reply.Body.Close())
			require.FileExists(t, filepath.Join(dir, "nodes.conf.restmq"))
		}
		p.Kill(t)
	}
	c := servertest.ExecIn(t, dir).Dial(t)
	for _, id := range jobs {
		require.Equal(t, id, c.GetOne("q").ID)
	}
}

func TestJobsOutliveALowerMaxmemory(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const jobs = 8
		srv := servertest.Start(t, "--maxmemory", "100mb")
		c := srv.Dial(t)
		for range jobs {
			c.Job("q", strings.Repeat("x", 1<<20))
		}
		srv.Stop(t)
		c = srv.Restart(t, "--maxmemory", "4mb").Dial(t)
		for range jobs {
			c.Expect("1", "ACKJOB "+c.GetOne("q").ID)
		}
		c.Job("q", "there is room again")
	})
}

// A node that has run without its AOF must not load it. The way out that the error names gives a node that works and keeps its jobs.
func TestAOFIsSwitchedOffAndOnAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, appendOnly := range []string{"yes", "no", "no"} {
		p := servertest.ExecIn(t, dir, "--appendonly", appendOnly)
		p.Dial(t).Job("q", "outdated")
		p.Kill(t)
	}
	p := servertest.Launch(t, dir)
	require.Equal(t, 1, p.ExitCode(t))
	require.Contains(t, p.Log(), "move that directory")
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "appendonlydir")))
	p = servertest.ExecIn(t, dir)
	id := p.Dial(t).Job("q", "current")
	p.Kill(t)
	require.Equal(t, id, servertest.ExecIn(t, dir).Dial(t).GetOne("q").ID)
}
