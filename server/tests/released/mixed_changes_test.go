//go:build integration

package released

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Commands that change or search the jobs of a node of the other version work, and need no message that it does not know.
func TestMixedClusterChangesJobs(t *testing.T) {
	t.Parallel()
	inBothDirections(t, func(t *testing.T, origin, other string) {
		nodes := startCluster(t, withLog, origin, other)
		for name, test := range map[string]func(t *testing.T, origin, other *servertest.Client){
			"REPLACE": mixedReplacing, "PROGRESS": mixedProgress, "UNFINISHED": mixedCancelling, "SAMECAUSE and SOONEST": mixedCauses,
			"WORKING BODY": mixedSaving,
		} {
			t.Run(name, func(t *testing.T) { test(t, nodes[0].dial(t), nodes[1].dial(t)) })
		}
		for _, c := range nodes.dial(t) {
			require.Equal(t, "0", c.Info("cluster", "link_messages_unknown"))
		}
	})
}

func mixedReplacing(t *testing.T, origin, other *servertest.Client) {
	other.Job("replaced", "old", "UNIQUE", "key", "REPLACE", "REPLICATE", "2")
	replacement := origin.Job("replaced", "new", "UNIQUE", "key", "REPLACE", "REPLICATE", "2")
	id, _ := fetch(t, other, "replaced")
	require.Equal(t, replacement, id)
	require.Equal(t, one, other.Do("ACKJOB", id))
	awaitEmpty(t, []*servertest.Client{origin, other}, "replaced")
}

func mixedProgress(t *testing.T, origin, other *servertest.Client) {
	other.Job("running", "body", "REPLICATE", "2", "RETRY", "600")
	id, token := fetch(t, other, "running")
	require.Equal(t, ":600\r\n", origin.Do("WORKING", fmt.Sprint(id, ":", token), "PROGRESS", "42%"))
	awaitField(t, other, id, "progress", "42%")
	awaitField(t, origin, id, "progress", "42%")
}

func mixedCancelling(t *testing.T, origin, other *servertest.Client) {
	waiting := other.Job("cancelled", "body", "REPLICATE", "1")
	finished := other.Job("spared", "body", "REPLICATE", "1", "KEEP", "600")
	require.Equal(t, one, other.Do("ACKJOB", finished))
	require.Equal(t, one, origin.Do("DELJOB", waiting, finished, "UNFINISHED", "CLUSTER"))
	awaitEmpty(t, []*servertest.Client{other}, "cancelled")
	awaitField(t, other, finished, "state", "finished")
}

func mixedCauses(t *testing.T, origin, other *servertest.Client) {
	search := func(filter ...string) any {
		return servertest.Decode(t, origin.Do(append([]string{"JSCAN", "BUSYLOOP", "CLUSTER", "QUEUE", "hooks"}, filter...)...)).([]any)[1]
	}
	later := origin.Job("hooks", "body", "REPLICATE", "1", "DELAY", "7200")
	sooner := other.Job("hooks", "body", "REPLICATE", "1", "DELAY", "3600")
	require.Equal(t, []any{sooner, later}, search("STATE", "delayed", "SOONEST"))
	require.Equal(t, one, origin.Do("BURY", later, "REASON", "HTTP 503"))
	require.Equal(t, one, other.Do("BURY", sooner, "REASON", "HTTP 410"))
	require.Equal(t, []any{sooner}, search("SAMECAUSE", "HTTP 410"))
}

func mixedSaving(t *testing.T, origin, other *servertest.Client) {
	other.Job("saved", "old", "REPLICATE", "2", "RETRY", "600")
	id, token := fetch(t, other, "saved")
	require.Equal(t, ":600\r\n", origin.Do("WORKING", fmt.Sprint(id, ":", token), "BODY", "new"))
	awaitField(t, other, id, "body", "new")
	awaitField(t, origin, id, "body", "new")
}
