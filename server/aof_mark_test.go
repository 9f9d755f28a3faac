package server_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/servertest"
)

// runIn runs a broker in a directory while use runs.
func runIn(t *testing.T, dir string, use func(*servertest.Client), directives ...string) {
	t.Helper()
	s := servertest.Start(t, append([]string{"--dir", dir}, directives...)...)
	use(s.Dial(t))
	s.Stop(t)
}

func addsOneJob(c *servertest.Client) { c.Job("q", "x") }
func hasOneJob(c *servertest.Client)  { c.Expect("1", "QLEN q") }
func hasNoJob(c *servertest.Client)   { c.Expect("0", "QLEN q") }

// requireOutdated checks that a start without options is refused, and that the check of the configuration says so.
func requireOutdated(t *testing.T, dir string) {
	t.Helper()
	const choices = "may be outdated.*--appendonly yes.*move that directory"
	args := []string{"--bind", "127.0.0.1", "--port", "any", "--dir", dir}
	for range 2 {
		broker, err := newBroker(t, nil, args...)
		require.NoError(t, err)
		require.Regexp(t, choices, broker.Run(t.Context()))
	}
	set, err := config.Load(args)
	require.NoError(t, err)
	require.Regexp(t, choices, server.CheckStart(set))
}

func TestCurrentAOFIsLoadedByDefault(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "old")
	require.NoError(t, os.Mkdir(dir, 0o700))
	runIn(t, dir, addsOneJob)
	runIn(t, dir, hasOneJob, "--profile", "disque")
	require.NoError(t, os.Rename(dir, dir+"-moved"))
	runIn(t, dir+"-moved", hasOneJob)
}

func TestAOFIsOutdatedAfterARunWithoutIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	runIn(t, dir, addsOneJob)
	runIn(t, dir, hasNoJob, "--appendonly", "no")
	requireOutdated(t, dir)
	require.NoError(t, os.Rename(filepath.Join(dir, "appendonlydir"), filepath.Join(t.TempDir(), "outdated")))
	runIn(t, dir, hasNoJob)
}

func TestSnapshotIsNotLoadedByDefault(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	runIn(t, dir, func(c *servertest.Client) {
		addsOneJob(c)
		c.ConfigSet("appendonly", "no")
		c.Do("BGREWRITEAOF")
		servertest.Until(t, "the snapshot is complete", servertest.Timeout, func() bool { return c.InfoNumber("aof_rewrite_in_progress") == 0 })
	})
	requireOutdated(t, dir)
}

func TestAOFThatWasSwitchedOnIsCurrent(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	runIn(t, dir, func(c *servertest.Client) {
		addsOneJob(c)
		c.ConfigSet("appendonly", "yes")
	}, "--appendonly", "no")
	runIn(t, dir, hasOneJob)
}

func TestAOFWithoutAMarkIsLoadedOnRequest(t *testing.T) {
	t.Parallel()
	for _, request := range [][]string{{"--appendonly", "yes"}, {"--profile", "production"}, {"--aof-enqueue-jobs-once", "yes"}} {
		dir := t.TempDir()
		runIn(t, dir, addsOneJob)
		identity := filepath.Join(dir, "nodes.conf")
		text, err := os.ReadFile(identity)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(identity, regexp.MustCompile("vars aof .*\n").ReplaceAll(text, nil), 0o600))
		requireOutdated(t, dir)
		runIn(t, dir, hasOneJob, request...)
		runIn(t, dir, hasOneJob)
	}
}
