package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// An at-most-once job is delivered by one node and acknowledged at another. Then no node keeps it.
func TestAtMostOnceJobAcknowledgedElsewhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		for _, command := range []string{"ACKJOB", "FASTACK"} {
			id := s.c[0].Job("q", "b", "RETRY", "0", "REPLICATE", "1")
			require.Equal(t, id, s.c[0].GetOne("q").ID)
			require.Equal(t, ":1\r\n", s.c[1].Do(command, id))
			s.waitGone(id)
		}
		s.waitEmpty()
	})
}

// FASTACK deletes a job while a copy of it is on its way from another node. The copy is deleted too.
func TestFastAckFollowsCopies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.firewall(0, 2, true)
		id := s.c[0].Job("q", "b", "REPLICATE", "3", "SYNC", "1")
		s.eventually("a copy", func() bool { return s.state(1, id) == "active" })
		require.Equal(t, ":1\r\n", s.c[1].Do("FASTACK", id))
		s.eventually("node 0 has deleted the job", func() bool { return s.state(0, id) == "" })
		s.firewall(0, 2, false)
		last := s.c[0].Job("last", "b", "REPLICATE", "3") // its copy takes the same way
		require.Equal(t, 3, s.copies(last))
		s.waitGone(id)
		require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", last))
		s.waitEmpty()
	})
}
