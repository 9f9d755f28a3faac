//go:build integration

package exporter

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestJobsThatTransactionsMoveAreExportedOnce(t *testing.T) {
	t.Parallel()
	listOf := func(round, element int) string { return fmt.Sprint("list", round, "-", element) }
	for _, size := range []int{1, 3} {
		nodes := servertest.Cluster(t, size)
		c := nodes[0].Dial(t)
		elements := largeBodies("element")
		jobs := largeBodies("job")
		var ids []string
		for i := range elements {
			c.Do("RPUSH", listOf(0, i), elements[i])
			ids = append(ids, c.Job("jobs", jobs[i], "KEEP", "1"))
		}
		round := -1
		w := &busyWriter{change: func() {
			round++
			if round == 0 { // the header; an element that is popped now may still exist at the first page
				return
			}
			for i, body := range elements {
				exec(t, c, []string{"LPOP", listOf(round-1, i)}, []string{"ZADD", "set", "1", body})
				exec(t, c, []string{"ZINCRBY", "set", "1", body}, []string{"RPUSH", "working", body}, []string{"ZREM", "set", body})
				c.Do("RPOPLPUSH", "working", "done")
				exec(t, c, []string{"DEL", "done"}, []string{"RPUSH", listOf(round, i), body})
				end := [][]string{{"ACKJOB", ids[i]}, {"FASTACK", ids[i]}, {"DELJOB", ids[i], "CLUSTER"}, {"ACKJOB", ids[i], "RESULT", "r"}}[i%4]
				ids[i] = fmt.Sprintf("%s", exec(t, c, end, []string{"ADDJOB", fmt.Sprint("jobs", round+i), jobs[i], "0", "KEEP", "1"})[1])
			}
		}}
		code, stderr := call(nodes[size-1], w, "-", "--state", "queued,leased")
		require.Equal(t, exitDone, code, stderr)
		require.Equal(t, 200, len(jobsIn(t, w.text.String())), "%d nodes", size)
	}
}
