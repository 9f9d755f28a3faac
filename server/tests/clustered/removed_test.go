package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestRemovedNodeRevivesNothing(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, cloneDirectives...)
		id := s.c[0].Job("q", "b", "REPLICATE", "3", "RETRY", "1")
		s.nodes[2].Stop(t)
		require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", id))
		for _, c := range s.c[:2] {
			require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "FORGET", s.ids[2]))
		}

		s.restart(2)
		c := s.nodes[2].Dial(t)
		c.AwaitSick("removed", "the other nodes have removed it")
		require.Len(t, s.c[0].Rows(), 2)

		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "RESET", "HARD"))
		c.Meet(s.c[0])
		requireServes(t, s.nodes)
		c.GetNone("q")
	})
}
