package clustered

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// awaitCanStop adds jobs until the check passes, so that some copies are always on their way.
func awaitCanStop(t *testing.T, c *servertest.Client) {
	t.Helper()
	reply := ""
	passed := servertest.Within(time.Minute, func() bool {
		c.Do("ADDJOB", "load", "x", "100", "ASYNC", "TTL", "2", "RETRY", "1")
		reply = c.Do("CLUSTER", "CANSTOP")
		return reply == "+OK\r\n"
	})
	require.True(t, passed, reply)
}

// lackingCopies returns how many jobs are at fewer than three of some nodes.
func lackingCopies(ids []string, nodes []*servertest.Client) int {
	copies := make([]int, len(ids))
	for _, c := range nodes {
		for i, reply := range servertest.Each(c, ids, func(id string) []string { return []string{"SHOW", id} }) {
			if strings.Contains(reply, ids[i]) {
				copies[i]++
			}
		}
	}
	return len(slices.DeleteFunc(copies, func(n int) bool { return n >= 3 }))
}
