//go:build integration

package torture_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench/torture"
	"github.com/disqo/disqo/server/tests/servertest"
)

// script writes a shell script that runs instead of the broker. Scripts in these tests start the broker with only the
// first six arguments (address, port and directory).
func script(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "broker")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+text), 0o755))
	return path
}

// brokerWithoutLog returns a script that starts a broker without a log.
func brokerWithoutLog(t *testing.T) string {
	t.Helper()
	return script(t, "exec "+servertest.Binary(t)+` "$1" "$2" "$3" "$4" "$5" "$6" --appendonly no`)
}

// Kill notices that a broker without a log loses all jobs.
func TestKillFindsLoss(t *testing.T) {
	t.Parallel()
	r, err := torture.Kill(context.Background(), torture.KillOptions{
		Server: brokerWithoutLog(t), Dir: t.TempDir(), Cycles: 1, Seed: 7, DrainTimeout: time.Second,
	})
	require.NoError(t, err)
	run := r.Runs[0]
	require.Positive(t, run.Verdict.Lost.Count)
	require.ErrorContains(t, r.Err(), " lost; its files are in "+run.Kept+", the seed was 7")
	require.DirExists(t, run.Kept)
	require.Len(t, run.Rounds, 1)
	require.Positive(t, run.Rounds[0].Acked)
}

// If the test cannot continue, the error shows the broker's log.
func TestKillThatCannotGoOn(t *testing.T) {
	t.Parallel()
	binary := servertest.Binary(t)
	for name, test := range map[string]struct{ server, want string }{
		"does not start":  {script(t, "echo no way >&2; exit 1"), "did not start: it ended; its log ends:\nno way"},
		"ends by itself":  {script(t, binary+` "$1" "$2" "$3" "$4" "$5" "$6" & sleep 0.3; echo farewell >&2; kill $!`), "farewell"},
		"is not there":    {"/no/such/program", "no such file"},
		"answers refusal": {script(t, "exec "+binary+` "$1" "$2" "$3" "$4" "$5" "$6" --maxmemory 100kb`), "the broker says: OOM"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := torture.Kill(context.Background(), torture.KillOptions{Server: test.server, Dir: t.TempDir(), Cycles: 1})
			require.ErrorContains(t, err, test.want)
		})
	}
}

// With a log, a broker loses nothing when it is killed.
func TestKill(t *testing.T) {
	t.Parallel()
	var progress bytes.Buffer
	r, err := torture.Kill(context.Background(), torture.KillOptions{
		Server: servertest.Binary(t), Dir: t.TempDir(), Cycles: 2, Progress: &progress,
	})
	require.NoError(t, err, "%s", &progress)
	require.NoError(t, r.Err(), "%s", &r)
	require.GreaterOrEqual(t, len(r.Runs[0].Rounds), 2)
	require.Empty(t, r.Runs[0].Kept)
	require.GreaterOrEqual(t, r.Added(), 1000)
	require.Contains(t, progress.String(), "cycle 2")
}
