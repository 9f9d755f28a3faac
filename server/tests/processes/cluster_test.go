package processes

import (
	"slices"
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
	security   *process.Security // may be nil
}

// cluster starts n nodes, on ports where they can be restarted. From three nodes on, it waits until the majority rule is in force.
func cluster(t *testing.T, n int, directives ...string) *testCluster {
	t.Helper()
	s := &testCluster{t: t, directives: directives, security: servertest.SecureIfAsked(t)}
	for range n {
		s.add(process.FreePort())
	}
	servertest.JoinProcesses(t, s.nodes...)
	for _, c := range s.c {
		s.eventually("all nodes vote", func() bool { return n < 3 || c.InfoNumber("cluster_voters") == n })
	}
	return s
}

// add starts a node with an empty directory.
func (s *testCluster) add(port int) {
	s.t.Helper()
	p := s.start(s.t.TempDir(), port)
	s.nodes = append(s.nodes, p)
	s.c = append(s.c, p.Dial(s.t))
}

// start starts a process with the directives of the cluster.
func (s *testCluster) start(dir string, port int) *servertest.Process {
	s.t.Helper()
	p := servertest.ExecIn(s.t, dir, slices.Concat([]string{"--port", strconv.Itoa(port)}, s.security.Flags(port), s.directives)...)
	p.Security = s.security
	return p
}

// eventually waits until a condition is true.
func (s *testCluster) eventually(what string, holds func() bool) {
	s.t.Helper()
	servertest.Until(s.t, what, servertest.Timeout, holds)
}
