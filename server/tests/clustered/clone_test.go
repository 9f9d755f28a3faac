package clustered

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var cloneDirectives = []string{"--http-port", "any", "--appendonly", "yes", "--cluster-node-timeout", "3000"}

// startIn starts a node at a new address.
func startIn(t *testing.T, dir string) *servertest.Server {
	return servertest.Start(t, slices.Concat(cloneDirectives, []string{"--dir", dir})...)
}

// clusterWithCopy starts three nodes, and stops the last one with a job in its log. It returns a copy of its directory.
func clusterWithCopy(t *testing.T) (s *testCluster, dir string) {
	s = cluster(t, 3, cloneDirectives...)
	s.c[2].Job("q", "once", "REPLICATE", "1")
	require.Equal(t, "+OK\r\n", s.c[2].Do("CLUSTER", "SAVECONFIG"))
	s.nodes[2].Stop(t)
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(s.nodes[2].Dir)))
	return s, dir
}

// requireServes checks that a worker at another node gets a job from the last node.
func requireServes(t *testing.T, nodes []*servertest.Server) {
	s := connect(t, nodes)
	servertest.Whole(t, s.c...)
	s.c[2].AwaitHealth("ok")
	id := s.c[2].Job("new", "b", "REPLICATE", "3")
	require.Equal(t, id, s.c[0].GetOne("new").ID)
}

func TestCloneWithdrawsAtItsStart(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"the original has its old address", "the original has moved"} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s, dir := clusterWithCopy(t)
			if strings.HasSuffix(name, "moved") {
				s.nodes[2] = startIn(t, s.nodes[2].Dir)
			} else {
				s.restart(2)
			}
			requireServes(t, s.nodes)
			before := s.nodes[0].Log.String()

			clone := startIn(t, dir)
			c := clone.Dial(t)
			require.Contains(t, c.Do("GETJOB", "NOHANG", "FROM", "q"), servertest.CannotWork, "from its first moment")
			c.AwaitSick("clone", "it has the id of the running node at "+s.nodes[2].IP().String()+":")
			require.Contains(t, clone.Log.String(), "this node cannot work")
			require.Equal(t, "once", s.nodes[2].Dial(t).GetOne("q").Body)
			require.NotRegexp(t, "another address|dropped", strings.TrimPrefix(s.nodes[0].Log.String(), before))

			require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "RESET", "HARD"))
			c.AwaitHealth("ok")
			c.GetNone("q")
			requireServes(t, s.nodes)
		})
	}
}

// A copy of a node that does not run is that node at a new address.
func TestMovedNodeIsNoClone(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s, dir := clusterWithCopy(t)
		s.nodes[2] = startIn(t, dir)
		require.Equal(t, "once", s.nodes[2].Dial(t).GetOne("q").Body)
		requireServes(t, s.nodes)
	})
}
