package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const jobRemoved = "-NOREPL job removed (expired?) before the requested replication level was achieved\r\n"

// waitingJob returns the ID of the only job at a node that waits for its copies.
func (s *testCluster) waitingJob(node int) (id string) {
	s.t.Helper()
	s.eventually("an ADDJOB waits for copies", func() bool {
		list := servertest.Decode(s.t, s.c[node].Do("JSCAN", "0", "BUSYLOOP", "STATE", "wait-repl", "LOCAL")).([]any)[1].([]any)
		if len(list) == 1 {
			id = list[0].(string)
		}
		return id != ""
	})
	return id
}

// An ADDJOB that waits for copies ends if its job is deleted, acknowledged or expires. A job whose ADDJOB returned an
// error is never delivered.
func TestAddsThatEndEarly(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		end     []string // a command; "ID" stands for the job
		reply   string
		options []string
	}{
		"DELJOB":   {[]string{"DELJOB", "ID", "LOCAL"}, jobRemoved, nil},
		"FLUSHALL": {[]string{"DEBUG", "FLUSHALL"}, jobRemoved, nil},
		"expired":  {[]string{"PING"}, jobRemoved, []string{"TTL", "1", "RETRY", "1"}},
		"ACKJOB":   {[]string{"ACKJOB", "ID"}, `+ID` + "\r\n", nil},
		"FASTACK":  {[]string{"FASTACK", "ID"}, `+ID` + "\r\n", nil},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			s.isolate(2)
			c := s.nodes[0].Dial(t)
			c.Send(string(servertest.Command(append([]string{"ADDJOB", "q", "b", "0", "REPLICATE", "3"}, test.options...)...)))
			id := s.waitingJob(0)
			s.eventually("a copy", func() bool { return s.state(1, id) == "active" })
			command := make([]string, len(test.end))
			for i, word := range test.end {
				command[i] = word
				if word == "ID" {
					command[i] = id
				}
			}
			s.c[0].Do(command...)
			want := test.reply
			if want[0] == '+' {
				want = "+" + id + "\r\n"
			}
			require.Equal(t, want, c.Raw())
			s.reconnect(2)
			servertest.Whole(t, s.c...)
			s.waitEmpty()
			for i := range s.c {
				s.c[i].GetNone("q")
			}
		})
	}
}

// If a node is known to be dead or leaving, an ADDJOB that needs it returns an error at once. An ADDJOB with default
// options succeeds.
func TestDeadNodeIsKnown(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := clusterWithoutRule(t, 3, "--cluster-node-timeout", "1000")
		s.nodes[2].Stop(t)
		s.c = s.c[:2]
		s.ids = s.ids[:2]
		s.eventually("the node is dead", func() bool { return s.c[0].ClusterInfo("cluster_reachable_nodes") == "1" })
		require.Equal(t, "3", s.c[0].ClusterInfo("cluster_size"))
		require.Equal(t, "-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 3, possible 2)\r\n", s.c[0].Do("ADDJOB", "q", "b", "0", "REPLICATE", "3"))
		id := s.c[0].Job("q", "b")
		require.Equal(t, 2, s.copies(id))
		require.EqualValues(t, 3, s.c[0].Fields("SHOW", id, "LOCAL")["repl"])
		require.Equal(t, "+OK\r\n", s.c[1].Do("CLUSTER", "LEAVING", "yes"))
		s.eventually("the node is leaving", func() bool { return s.c[0].ClusterInfo("cluster_reachable_nodes") == "0" })
		require.Equal(t, "-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 2, possible 1)\r\n", s.c[0].Do("ADDJOB", "q", "b", "0", "REPLICATE", "2"))
		s.c[0].Job("q", "b")
	})
}
