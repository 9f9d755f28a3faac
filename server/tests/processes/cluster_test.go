package processes

import (
	"strconv"
	"testing"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMain(m *testing.M) { servertest.Main(m) }

// testCluster is a cluster of processes, with a connection to each.
type testCluster struct {
	t          *testing.T
	nodes      []*servertest.Process
	c          []*servertest.Client
	directives []string
}

// cluster starts n nodes, on ports where they can be restarted.
func cluster(t *testing.T, n int, directives ...string) *testCluster {
	t.Helper()
	s := &testCluster{t: t, directives: directives}
	var addrs []string
	for range n {
		p := servertest.Exec(t, append([]string{"--port", strconv.Itoa(process.FreePort())}, directives...)...)
		s.nodes = append(s.nodes, p)
		s.c = append(s.c, p.Dial(t))
		addrs = append(addrs, p.Addr)
	}
	servertest.JoinAt(t, addrs...)
	return s
}

// eventually waits until a condition is true.
func (s *testCluster) eventually(what string, holds func() bool) {
	s.t.Helper()
	servertest.Until(s.t, what, servertest.Timeout, holds)
}
