//go:build integration

package torture_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench/torture"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Cluster notices that jobs are lost if nodes are replaced faster than lost copies are. The script drops all directives
// of Cluster, so nodes count as lost only after the default of a minute. With the majority rule, so fast a change
// would stop the cluster instead.
func TestClusterFindsLoss(t *testing.T) {
	t.Parallel()
	const directives = "--cluster-node-timeout 500 --cluster-require-majority no"
	r, err := torture.Cluster(t.Context(), torture.ClusterOptions{
		Server: script(t, "exec "+servertest.Binary(t)+` "$1" "$2" "$3" "$4" "$5" "$6" `+directives), Dir: t.TempDir(),
		Faults: []string{"replace"}, Nodes: 3, ReplaceEvery: 2 * time.Second, Calm: time.Millisecond, DrainTimeout: time.Second, Least: 1,
	})
	require.NoError(t, err)
	run := r.Runs[0]
	require.Len(t, run.Rounds, 3, "none of the first nodes is left")
	require.Positive(t, run.Verdict.Lost.Count)
	require.Positive(t, run.Verdict.Acked)
	require.ErrorContains(t, r.Err(), " lost")
}
