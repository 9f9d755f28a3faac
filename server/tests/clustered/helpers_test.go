package clustered

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	waitTimeout = 20 * time.Second // for conditions that are true soon, on a busy machine
	promptly    = 5 * time.Second  // for replies that must come at once, on a busy machine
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

// countStates returns on how many nodes a job is in one of these states.
func (s *testCluster) countStates(id string, states ...string) (n int) {
	s.t.Helper()
	for i := range s.c {
		if slices.Contains(states, s.state(i, id)) {
			n++
		}
	}
	return n
}

// copies returns how many nodes have a copy of a job that is not acknowledged.
func (s *testCluster) copies(id string) int {
	s.t.Helper()
	return s.countStates(id, "wait-repl", "active", "queued")
}

// slowReplica is how long a node waits for the confirmation of a copy. Then it asks again, and asks another node too.
const slowReplica = 50 * time.Millisecond

// waitCopies waits until this many nodes have a copy of a job, and returns how many have. There may be more copies only
// if a node took longer than slowReplica.
func (s *testCluster) waitCopies(id string, want int, since time.Time) (have int) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("%d copies of %s", want, id), func() bool {
		have = s.copies(id)
		return have >= want
	})
	if time.Since(since) < slowReplica {
		require.Equal(s.t, want, have, "copies, and nobody was slow")
	}
	return have
}

// waitGone waits until no node knows a job.
func (s *testCluster) waitGone(id string) {
	s.t.Helper()
	s.eventually("nobody knows "+id, func() bool { return s.countStates(id, "wait-repl", "active", "queued", "dead", "acked") == 0 })
}

// infoNumber returns a number from INFO.
func infoNumber(t testing.TB, c *servertest.Client, field string) int {
	t.Helper()
	n, err := strconv.Atoi(c.Info("default", field))
	require.NoError(t, err, field)
	return n
}

// emptyTimeout is how long a node may keep an acknowledgement without a fault. A node gives up a holder that is no
// longer in the cluster after half a minute, because gossip may still bring it back. After that, another node that has
// not given up yet can send the acknowledgement again.
const emptyTimeout = time.Minute

// waitEmpty waits until no node has a job or an acknowledgement.
func (s *testCluster) waitEmpty() {
	s.t.Helper()
	for i, c := range s.c {
		servertest.Until(s.t, "node "+strconv.Itoa(i)+" holds nothing", emptyTimeout, func() bool { return infoNumber(s.t, c, "registered_jobs") == 0 })
	}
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
	got := decodeJobs(t, c.Do("GETJOB", "TIMEOUT", "20000", "FROM", queue))
	require.Len(t, got, 1)
	return got[0]
}

// getNone checks that a queue has no job now.
func getNone(t testing.TB, c *servertest.Client, queue string) {
	t.Helper()
	require.Equal(t, "*-1\r\n", c.Do("GETJOB", "NOHANG", "FROM", queue))
}

// configSet runs CONFIG SET.
func configSet(t testing.TB, c *servertest.Client, name, value string) {
	t.Helper()
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", name, value))
}

// noSpace matches the reply to ADDJOB if other nodes refuse a copy: before and after they have said that their memory
// is used up.
const noSpace = `^-NOREPL (no other node can hold a copy now: they have no memory or disk space left, or have paused the queue|` +
	`Not enough reachable nodes for the requested replication level \(.*, other nodes out of memory \d\))\r\n$`

// jobID returns the ID from the reply to ADDJOB.
func jobID(t testing.TB, reply string) string {
	t.Helper()
	require.Regexp(t, servertest.IDReply, reply)
	return reply[1 : len(reply)-2]
}
