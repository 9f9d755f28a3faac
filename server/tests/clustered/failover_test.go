package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The node of a consumer is killed, and then the only other holder. Its log knows of the lease.
func TestLeaseOutlastsRestartOfOtherHolder(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2, "--appendonly", "yes")
		s.c[0].Job("q", "leased", "REPLICATE", "2")
		s.c[0].Do("GETJOB", "WITHTOKEN", "FROM", "q")
		s.c[0].Job("q", "waits", "REPLICATE", "2") // its copy comes after the announcement of the lease
		s.c[0].Job("q", "waits too", "REPLICATE", "2")
		require.Equal(t, "+OK\r\n", s.c[1].Do("CLUSTER", "SAVECONFIG"))
		s.nodes[1].Kill(t)
		s.nodes[0].Kill(t)
		c := s.nodes[1].Restart(t).Dial(t)
		require.Equal(t, "waits", c.GetOne("q").Body)
		require.Equal(t, "waits too", c.GetOne("q").Body)
		c.GetNone("q")
	})
}
