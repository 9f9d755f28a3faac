package bench_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench"
	"github.com/disqo/disqo/server/tests/servertest"
)

// With a log, a broker loses nothing when it is killed.
func TestKill(t *testing.T) {
	t.Parallel()
	var progress bytes.Buffer
	r, err := bench.Kill(context.Background(), bench.KillOptions{
		Server: servertest.Binary(t), Dir: t.TempDir(), Cycles: 2, Progress: &progress,
	})
	require.NoError(t, err, "%s", &progress)
	require.NoError(t, r.Err(), "%s", &r)
	require.GreaterOrEqual(t, len(r.Runs[0].Rounds), 2)
	require.Empty(t, r.Runs[0].Kept)
	require.GreaterOrEqual(t, r.Added(), 1000)
	require.Contains(t, progress.String(), "cycle 2")
}

func TestKillOptions(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]bench.KillOptions{
		"Policy": {Policy: "sometimes"}, "Cycles": {Cycles: -1}, "Producers": {Producers: 1e6},
		"Consumers": {Consumers: -1}, "Backlog": {Backlog: 1}, "Port": {Port: 1e5},
	} {
		_, err := bench.Kill(context.Background(), o)
		require.ErrorContains(t, err, "bench: "+want+" is ")
	}
}
