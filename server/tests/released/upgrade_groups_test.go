//go:build integration

package released

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Jobs with a group, and expired ones that were kept, survive the way to the release and back. Finished ones do not
// return, and each group keeps its order.
func TestLimitsDowngradeKeepsJobs(t *testing.T) {
	t.Parallel()
	for name, directives := range map[string][]string{"with a log": withLog, "without a log": withoutLog} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := releasedBinary(t)
			today := servertest.Binary(t)
			nodes := startCluster(t, directives, today, today, today)
			clients := nodes.dial(t)
			require.Equal(t, "+OK\r\n", clients[0].Do("QSET", "grouped", "ORDERED"))
			require.Equal(t, "+OK\r\n", clients[0].Do("QSET", "expired", "TTL", "1", "RETRY", "300", "ONEXPIRE", "dead"))
			left := map[string]bool{}
			var expired []string
			previous := map[string]string{} // the job before each one in its group
			var last [2]string
			for i := range 18 {
				id := clients[i%3].Job("grouped", "job", "GROUP", fmt.Sprint(i%2))
				left[id] = true
				previous[id] = last[i%2]
				last[i%2] = id
			}
			for i := range 9 {
				expired = append(expired, clients[i%3].Job("expired", "job"))
			}
			for _, id := range expired {
				for _, c := range clients {
					awaitField(t, c, id, "state", "dead")
				}
			}
			finishOne := func(c *servertest.Client, queue string) {
				t.Helper()
				id, _ := fetch(t, c, queue)
				require.True(t, left[id], "the finished job %s has returned", id)
				require.False(t, left[previous[id]], "%s has overtaken a job of its group", id)
				require.Equal(t, one, c.Do("ACKJOB", id))
				delete(left, id)
			}
			for _, program := range []string{old, today} {
				for _, n := range nodes {
					finishOne(n.dial(t), "grouped")
					n.restart(t, program)
					nodes.awaitLinks(t)
					finishOne(n.dial(t), "grouped")
					n.dial(t).Do("ACKJOB", expired[0])
					expired = expired[1:]
				}
			}
			clients = nodes.dial(t)
			for len(left) > 0 {
				finishOne(clients[len(left)%3], "grouped")
			}
			for _, id := range expired {
				left[id] = true
				require.Equal(t, one, clients[0].Do("KICKJOB", id, "CLUSTER"))
				finishOne(clients[1], "expired")
			}
			awaitEmpty(t, clients, "grouped", "expired")
		})
	}
}
