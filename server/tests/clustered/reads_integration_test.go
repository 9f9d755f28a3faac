//go:build integration

package clustered

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Reads of a backlog leave it where it is, and answer as the leader does when it has all jobs.
func TestReadsMoveNoJobs(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.spreadJobs("q", 5000, 3, 700, 1, 1, 1, 40, 4500, 2)
		before := s.shares("q")
		reads := []string{
			"LLEN q", "EXISTS q none q", "TYPE q", "TYPE none", "TTL q", "PTTL none", "EXPIRETIME q", "KEYS *", "SCAN 0 COUNT 10000", "DBSIZE",
			"LRANGE q 0 -1", "LRANGE q -3 -1", "LRANGE q -20000 2", "LRANGE q 10240 20000", "LRANGE q 5 4", "LRANGE none 0 -1", "LINDEX q 10248",
			"LINDEX q -10248", "LINDEX q -10249", "LPOS q job7", "LPOS q job7 COUNT 0", "LPOS q job7 RANK -2 COUNT 3", "LPOS q job999 MAXLEN 5", "LPOS q x",
			"MULTI", "LLEN q", "QLEN q", "LINDEX q 1", "PING", "EXEC", "WATCH q", "MULTI", "LRANGE q 1 2", "EXEC",
		}
		random := rand.New(rand.NewPCG(1, 2))
		for range 20 {
			at := random.IntN(20_000) - 10_000
			reads = append(reads, fmt.Sprint("LINDEX q ", at), fmt.Sprint("LRANGE q ", at, " ", at+random.IntN(50)))
		}
		var replies [][]any
		for _, c := range s.c {
			replies = append(replies, c.Pipeline(reads...))
			servertest.Replied(t, "-ERR value is not an integer or out of range\r\n", c.Do("LINDEX", "q", "x"))
		}
		require.Equal(t, before, s.shares("q"))
		require.Equal(t, int64(10_248), replies[0][0])

		s.c[0].Expect("0", "LREM q 1 x")
		require.Equal(t, "[10248 10248 10248]", fmt.Sprint(s.shares("q")), "a write gives the queue to the leader")
		for i, gathered := range s.c[0].Pipeline(reads...) {
			for node := range replies {
				require.Equal(t, gathered, replies[node][i], "%s at node %d", reads[i], node)
			}
		}
	})
}
