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

// cluster starts n nodes, on ports where they can be restarted.
func cluster(t *testing.T, n int, directives ...string) *testCluster {
	t.Helper()
	s := &testCluster{t: t, directives: directives, security: servertest.SecureIfAsked(t)}
	for range n {
		p := s.start(t.TempDir(), process.FreePort())
		s.nodes = append(s.nodes, p)
		s.c = append(s.c, p.Dial(t))
	}
	servertest.JoinProcesses(t, s.nodes...)
	return s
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
