//go:build integration

package clustered

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// If a client closes its connection while its ADDJOBs wait, they end, and the copies of their jobs are deleted.
func TestClosedProducer(t *testing.T) {
	t.Parallel()
	s, proxies := proxiedCluster(t, 3)
	isolate(proxies, 2, true)
	before := infoNumber(t, s.c[0], "connected_clients")
	c := s.nodes[0].Dial(t)
	c.Send(addjobs(5, "q", "REPLICATE", "3"))
	s.eventually("the other node has copies", func() bool { return infoNumber(t, s.c[1], "registered_jobs") == 5 })
	require.NoError(t, c.Conn.Close())
	s.eventually("the connection ends", func() bool { return strconv.Itoa(before) == s.c[0].Info("clients", "connected_clients") })
	s.eventually("the copies are deleted", func() bool { return onlyAcks(t, s, 1) })
}
