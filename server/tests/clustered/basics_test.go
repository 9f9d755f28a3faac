package clustered

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// ADDJOB returns an error if its options for copies are wrong or impossible, and adds nothing.
func TestCopiesThatCannotBeAsked(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		c := s.c[0]
		for options, want := range map[string]string{
			"REPLICATE 0":         "-ERR REPLICATE must be between 1 and 65535\r\n",
			"REPLICATE 65536":     "-ERR REPLICATE must be between 1 and 65535\r\n",
			"REPLICATE x":         "-ERR REPLICATE must be between 1 and 65535\r\n",
			"SYNC 0":              "-ERR SYNC must be between 1 and 65535\r\n",
			"REPLICATE 2 SYNC 3":  "-ERR SYNC 3 is more than the 2 nodes that shall hold the job; see REPLICATE\r\n",
			"SYNC 4":              "-ERR SYNC 4 is more than the 3 nodes that shall hold the job; see REPLICATE\r\n",
			"SYNC 2 ASYNC":        "-ERR ASYNC answers at once, SYNC when so many nodes hold the job: choose one of them\r\n",
			"RETRY 0":             "-ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)\r\n",
			"REPLICATE 2 RETRY 0": "-ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)\r\n",
			"REPLICATE 4":         "-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 4, possible 3)\r\n",
			"REPLICATE 4 ASYNC":   "-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 4, possible 3)\r\n",
			"REPLICATE":           "-ERR syntax error...",
			"SYNC":                "-ERR syntax error...",
		} {
			servertest.Replied(t, want, c.Do(append([]string{"ADDJOB", "q", "b", "100"}, strings.Fields(options)...)...), options)
		}
		require.Equal(t, "-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 4, possible 3)\r\n",
			c.Do("ADDJOB", "q", "b", "100", "REPLICATE", "5", "SYNC", "4"))
		for i := range s.c {
			require.Zero(t, s.c[i].InfoNumber("registered_jobs"), "node %d", i)
		}
	})
}

// A leaving node hands over its dead jobs, and the jobs that wait after a failure, without a change.
func TestLeavingWithTheDead(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		add := func(words ...string) string {
			return s.c[0].Job("q", "b", append([]string{"REPLICATE", "1", "RETRY", "60"}, words...)...)
		}
		dead := add()
		wait := add()
		once := s.c[0].Job("q", "once", "REPLICATE", "1", "RETRY", "0")
		require.Equal(t, ":2\r\n", s.c[0].Do("BURY", dead, once, "REASON", "r"))
		require.Equal(t, wait, s.c[0].GetOne("q").ID)
		require.Equal(t, ":1\r\n", s.c[0].Do("NACK", wait, "DELAY", "3000"))
		require.Equal(t, "+OK\r\n", s.c[0].Do("CLUSTER", "LEAVING", "yes"))
		s.eventually("the leaving node has no jobs", func() bool { return s.c[0].InfoNumber("registered_jobs") == 0 })
		for _, id := range []string{dead, once} { // the state of a job arrives after its copy
			s.eventually(id+" is dead", func() bool { return s.state(1, id) == "dead" })
			require.Equal(t, "r", s.c[1].Fields("SHOW", id, "FULL", "LOCAL")["reason"])
		}
		s.eventually("the job still waits", func() bool {
			m := s.c[1].Fields("SHOW", wait, "FULL", "LOCAL")
			requeue, _ := m["next-requeue-within"].(int64)
			return m["state"] == "active" && requeue > 2_900_000
		})
		require.Equal(t, ":2\r\n", s.c[1].Do("KICK", "q"))
		require.Equal(t, ":2\r\n", s.c[1].Do("QLEN", "q"))
	})
}

// CLUSTER NODES, CLUSTER INFO, CLUSTER MYID and HELLO agree with each other.
func TestFormats(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		var leader string
		s.eventually("one leader", func() bool {
			leader = s.c[0].ClusterInfo("cluster_leader")
			return leader != "" && !slices.ContainsFunc(s.c, func(c *servertest.Client) bool { return c.ClusterInfo("cluster_leader") != leader })
		})
		flags := func(id, first string) []string {
			if id == leader {
				return []string{first, "leader"}
			}
			return []string{first}
		}
		for i, c := range s.c {
			require.Equal(t, s.ids[i], servertest.Decode(t, c.Do("CLUSTER", "MYID")))
			require.Equal(t, leader, c.Info("cluster", "cluster_leader"))
			require.Equal(t, leader == s.ids[i], c.Info("cluster", "cluster_is_leader") == "1")
			rows := c.Rows()
			require.Len(t, rows, 3)
			var ids []string
			for _, r := range rows {
				ids = append(ids, r.ID)
				require.Equal(t, s.nodes[slices.Index(s.ids, r.ID)].IP().String(), r.Host)
				if r.ID == s.ids[i] {
					require.Equal(t, flags(r.ID, "myself"), r.Flags)
					require.Zero(t, r.PingSent+r.Pong)
					require.True(t, r.Connected)
					continue
				}
				require.Equal(t, flags(r.ID, "noflags"), r.Flags)
				at := slices.Index(s.ids, r.ID)
				require.GreaterOrEqual(t, at, 0)
				require.Equal(t, s.nodes[at].Addr, net.JoinHostPort(r.Host, r.Port))
			}
			require.ElementsMatch(t, s.ids, ids)
			s.eventually("a pong from each node", func() bool {
				return !slices.ContainsFunc(c.Rows(), func(r servertest.Row) bool { return !r.Is("myself") && r.Pong == 0 })
			})
			require.Regexp(t, `^\$\d+\r\ncluster_state:ok\r\ncluster_known_nodes:3\r\ncluster_reachable_nodes:2\r\ncluster_size:3\r\n`+
				`cluster_stats_messages_sent:[1-9]\d*\r\ncluster_stats_messages_received:[1-9]\d*\r\ncluster_leader:`+leader+`\r\n\r\n$`, c.Do("CLUSTER", "INFO"))
			hello := servertest.Decode(t, c.Do("HELLO")).([]any)
			require.Equal(t, int64(1), hello[0])
			require.Equal(t, s.ids[i], hello[1])
			require.Len(t, hello, 5)
			for _, n := range hello[2:] {
				f := n.([]any)
				at := slices.Index(s.ids, f[0].(string))
				host, port, err := net.SplitHostPort(s.nodes[at].Addr)
				require.NoError(t, err)
				require.Equal(t, []any{s.ids[at], host, port, "1"}, f)
			}
			for _, wrong := range [][]string{{"NODES", "x"}, {"MYID", "x"}, {"NOSUCH"}, {"FORGET"}, {"MEET", "127.0.0.1"}, {"SAVECONFIG", "x"}, {"RESET", "a", "b"}} {
				servertest.Replied(t, "-ERR Wrong CLUSTER subcommand or number of arguments...", c.Do(append([]string{"CLUSTER"}, wrong...)...))
			}
		}
	})
}

func TestEveryNodeNamesThePauseOfOne(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.c[0].Job("q", "body")
		s.c[0].Expect("out", "PAUSE q out")
		for _, c := range s.c {
			s.eventually("the totals name the pause", func() bool { return strings.Contains(c.Do("QSTAT", "q", "CLUSTER"), "waits-for\r\n$5\r\npause\r\n") })
		}
	})
}
