package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	waitTimeout = servertest.Timeout // for conditions that are true soon, on a busy machine
	promptly    = 10 * time.Second   // for what must not wait for the default cluster-node-timeout or shutdown-timeout
)

// testCluster is a cluster with a connection to each node.
type testCluster struct {
	t     *testing.T
	nodes []*servertest.Server
	c     []*servertest.Client
	ids   []string
}

// cluster starts a cluster of n nodes.
func cluster(t *testing.T, n int, directives ...string) *testCluster {
	t.Helper()
	return connect(t, servertest.Cluster(t, n, directives...))
}

// connect connects to the nodes of a cluster.
func connect(t *testing.T, nodes []*servertest.Server) *testCluster {
	t.Helper()
	s := &testCluster{t: t, nodes: nodes}
	for _, n := range nodes {
		c := n.Dial(t)
		s.c = append(s.c, c)
		s.ids = append(s.ids, c.Self().ID)
	}
	return s
}

// eventually waits until a condition is true.
func (s *testCluster) eventually(what string, holds func() bool) {
	s.t.Helper()
	servertest.Until(s.t, what, waitTimeout, holds)
}

// showJob returns the reply to SHOW, or nil if the node does not know the job.
func showJob(t testing.TB, c *servertest.Client, id string) map[string]any {
	t.Helper()
	list, ok := servertest.Decode(t, c.Do("SHOW", id)).([]any)
	if !ok {
		return nil
	}
	m := map[string]any{}
	for i := 0; i < len(list); i += 2 {
		m[list[i].(string)] = list[i+1]
	}
	return m
}

// state returns the state of a job at a node, or "" if the node does not know it.
func (s *testCluster) state(node int, id string) string {
	s.t.Helper()
	m := showJob(s.t, s.c[node], id)
	if m == nil {
		return ""
	}
	return m["state"].(string)
}

// infoNumber returns a number from INFO.
func infoNumber(t testing.TB, c *servertest.Client, field string) int {
	t.Helper()
	n, err := strconv.Atoi(c.Info("default", field))
	require.NoError(t, err, field)
	return n
}

// job is a job that GETJOB returned.
type job struct{ queue, id, body string }

// decodeJobs decodes the reply to GETJOB.
func decodeJobs(t testing.TB, raw string) (out []job) {
	t.Helper()
	list, ok := servertest.Decode(t, raw).([]any)
	if !ok {
		require.Equal(t, "*-1\r\n", raw)
	}
	for _, j := range list {
		f := j.([]any)
		out = append(out, job{f[0].(string), f[1].(string), f[2].(string)})
	}
	return out
}

// getOne fetches one job, which must come soon.
func getOne(t testing.TB, c *servertest.Client, queue string) job {
	t.Helper()
	got := decodeJobs(t, c.Do("GETJOB", "TIMEOUT", "25000", "FROM", queue))
	require.Len(t, got, 1)
	return got[0]
}

// showFull returns the reply to SHOW or QSTAT with FULL. It is empty if the node does not know the job or queue.
func showFull(t testing.TB, c *servertest.Client, command, what string) map[string]any {
	t.Helper()
	list, _ := servertest.Decode(t, c.Do(command, what, "FULL")).([]any)
	m := map[string]any{}
	for i := 0; i < len(list); i += 2 {
		m[list[i].(string)] = list[i+1]
	}
	return m
}

// startProcesses starts a cluster whose nodes have their own processes, on ports where they can be restarted.
func startProcesses(t *testing.T, n int, directives ...string) []*servertest.Process {
	t.Helper()
	var list []*servertest.Process
	var addrs []string
	for range n {
		p := servertest.Exec(t, append([]string{"--port", strconv.Itoa(process.FreePort())}, directives...)...)
		list = append(list, p)
		addrs = append(addrs, p.Addr)
	}
	servertest.JoinAt(t, addrs...)
	return list
}

// dialAll connects to processes.
func dialAll(t *testing.T, list []*servertest.Process) *testCluster {
	t.Helper()
	s := &testCluster{t: t}
	for _, p := range list {
		c := p.Dial(t)
		s.c = append(s.c, c)
		s.ids = append(s.ids, c.Self().ID)
	}
	return s
}

// do sends commands as one pipeline, and returns the replies.
func do(t testing.TB, c *servertest.Client, commands ...string) (replies []any) {
	t.Helper()
	for _, raw := range servertest.Each(c, commands, strings.Fields) {
		replies = append(replies, servertest.Decode(t, raw))
	}
	return replies
}

// requireReplies sends commands as one pipeline, and compares the replies as fmt prints them.
func requireReplies(t testing.TB, c *servertest.Client, want string, commands ...string) {
	t.Helper()
	require.Equal(t, "["+want+"]", fmt.Sprint(do(t, c, commands...)))
}
