package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/memnet"
	"github.com/disqo/disqo/server/tests/servertest"
)

// followers returns the numbers of the nodes that follow the leader.
func (s *testCluster) followers() (list []int) {
	leader := s.leader()
	for i := range s.nodes {
		if i != leader {
			list = append(list, i)
		}
	}
	return list
}

// roles returns the clients of the leader and of the followers.
func (s *testCluster) roles() (leader *servertest.Client, followers []*servertest.Client) {
	i := s.leader()
	return s.c[i], slices.Delete(slices.Clone(s.c), i, i+1)
}

// block sends a command that waits over a new connection to a node.
func (s *testCluster) block(node int, command string) *servertest.Client {
	s.t.Helper()
	c := s.nodes[node].Dial(s.t)
	before := s.c[node].InfoNumber("blocked_clients")
	c.Send(command + "\r\n")
	s.eventually("the client waits", func() bool { return s.c[node].InfoNumber("blocked_clients") == before+1 })
	return c
}

// With five nodes, two hold no copy.
func TestJobsAndListsAtAnyNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 5)
		s.leader()
		for i, c := range s.c {
			q := fmt.Sprint("q", i)
			next := s.c[(i+1)%5]
			far := s.c[(i+3)%5]
			c.Job(q, "first", "REPLICATE", "1")
			next.Job(q, "once", "REPLICATE", "1", "RETRY", "0")
			far.Expect("["+q+"] 1 [0 ["+q+"]]", "KEYS *", "DBSIZE", "SCAN 0 COUNT 1000")
			far.Expect("2 5", "LLEN "+q, "LPUSH "+q+" a b c")
			c.Job(q, "last")
			require.ElementsMatch(t, []any{"first", "once"}, next.Pipeline("RPOP " + q + " 2")[0])

			got := servertest.DecodeJobs(t, c.Do("GETJOB", "NOHANG", "COUNT", "2", "FROM", "none", q))
			require.Len(t, got, 2)
			far.Expect("[last c]", "LRANGE "+q+" 0 -1")
			c.Expect("1 1 3", "ACKJOB "+got[0].ID, "NACK "+got[1].ID, "QLEN "+q)
			next.Expect("[b c last]", "RPOP "+q+" 9")
		}
		s.waitEmpty()
	})
}

// The first job with the highest TTL gives its queue to the leader. The next ones do not overtake it.
func TestFirstJobOfTheLeadersQueueKeepsItsPlace(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		leader, followers := s.roles()
		c := followers[0]
		c.Expect("OK", "QSET default TTL 4294967295")
		for queue, options := range map[string]string{"default": "", "option": " TTL 4294967295"} {
			var adds []string
			for _, body := range []string{"a", "b", "c"} {
				adds = append(adds, "ADDJOB "+queue+" "+body+" 0"+options)
			}
			for _, id := range c.Pipeline(adds...) {
				require.Contains(t, id, leader.Self().ID[:8])
			}
			leader.Expect("[a b c]", "RPOP "+queue+" 3")
		}

		c.Do("PAUSE", "paused", "in", "LOCAL")
		require.Contains(t, c.Do("ADDJOB", "paused", "a", "0", "TTL", "4294967295"), "-PAUSED")
	})
}

func TestGetJobPrefersNeitherListsNorLocalJobs(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		_, followers := s.roles()
		c := followers[0]
		c.Do("RPUSH", "list", "element")
		c.Job("plain", "one")
		c.Job("plain", "two")
		for _, want := range []struct{ queues, body string }{{"plain list", "one"}, {"list plain", "element"}, {"list plain", "two"}} {
			got := servertest.DecodeJobs(t, c.Do(strings.Fields("GETJOB NOHANG FROM "+want.queues)...))
			require.Len(t, got, 1)
			require.Equal(t, want.body, got[0].Body)
		}
	})
}

// Commands about the connection run at the client's node, and replies keep their order.
func TestPipelineThroughAFollower(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		leader, followers := s.roles()
		c := followers[0]
		c.Expect("1 PONG 2 OK QUEUED QUEUED QUEUED QUEUED QUEUED QUEUED [a OK OK 1 worker 1] 1 OK [b]",
			"RPUSH q a", "PING", "RPUSH q b", "MULTI", "LPOP q", "CLIENT SETNAME worker", "SELECT 3", "RPUSH q x", "CLIENT GETNAME", "LLEN q", "EXEC",
			"LLEN q", "SELECT 0", "LRANGE q 0 -1")
		leader.Expect("[x]", "LRANGE db3:q 0 -1")

		c.Send("RPUSH q c\r\nNOSUCH\r\nCLIENT REPLY SKIP\r\nLPOP q\r\nLLEN q\r\nRPUSH q d\r\n")
		require.NoError(t, c.Conn.(*memnet.Conn).CloseWrite())
		for _, want := range []string{":2", "-ERR unknown command", ":1", ":2"} {
			require.Contains(t, c.Raw(), want)
		}
		c.Closed()
		require.Zero(t, leader.InfoNumber("blocked_clients"))
	})
}

func TestRightsAreThoseOfTheClientsNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		leader, followers := s.roles()
		leader.Pipeline("RPUSH mail a", "RPUSH billing b", "CONFIG SET requirepass secret")
		c := followers[0]
		c.Pipeline("ACL SETUSER mailer on nopass ~mail* +@all", "AUTH mailer x")
		c.Expect("[mail] 1 a", "KEYS *", "DBSIZE", "LINDEX mail 0")
		require.Contains(t, c.Do("LPOP", "billing"), "-NOPERM")
	})
}

func TestBlockedPopThroughAFollower(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		leader := s.c[s.leader()]
		f := s.followers()
		gone := s.block(f[0], "BLPOP q 0")
		first := s.block(f[1], "BLPOP q 0")
		second := s.block(f[0], "BLMOVE q r LEFT LEFT 0")
		require.NoError(t, gone.Conn.Close())
		s.eventually("the client has gone", func() bool { return s.c[f[0]].InfoNumber("blocked_clients") == 1 })
		s.c[f[0]].Do("RPUSH", "q", "a", "b", "c")
		require.Equal(t, []any{"q", "a"}, servertest.Decode(t, first.Raw()))
		require.Equal(t, "b", servertest.Decode(t, second.Raw()))
		leader.Expect("[c] [b]", "LRANGE q 0 -1", "LRANGE r 0 -1")

		c := s.nodes[f[0]].Dial(t)
		id := fmt.Sprint(c.Pipeline("CLIENT ID")[0])
		for how, want := range map[string]string{"TIMEOUT": "*-1\r\n", "ERROR": "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"} {
			c.Send("BLPOP none 0\r\n")
			s.eventually("it is unblocked", func() bool { return s.c[f[0]].Do("CLIENT", "UNBLOCK", id, how) == ":1\r\n" })
			require.Equal(t, want, c.Raw())
		}
		waiting := s.block(f[1], "GETJOB FROM none")
		s.c[f[1]].Do("CLUSTER", "LEAVING", "yes")
		require.Contains(t, waiting.Raw(), "-LEAVING")
	})
}

func TestLeaderStops(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := clusterWithoutRule(t, 3)
		leader := s.leader()
		f := s.followers()
		c := s.c[f[0]]
		watcher := s.nodes[f[1]].Dial(t)
		c.Pipeline("LPUSH q a b d", "LINSERT q BEFORE b c", "LSET q 0 D", "RPUSH reply x y", "PEXPIREAT reply 99999999999999", "RPUSH old 1 2", "RENAME old new")
		c.Job("q", "job", "PRIORITY", "2000")
		watcher.Pipeline("WATCH q reply none")
		pop := s.block(f[0], "BLPOP none 0")
		move := s.block(f[1], "BLMOVE none r LEFT LEFT 0")
		s.nodes[leader].Stop(t)

		c.Expect("[job D c b a] [1 2] 1", "LRANGE q 0 -1", "LRANGE new 0 -1", "EXPIRE reply 100 LT")
		watcher.Expect("OK QUEUED <nil>", "MULTI", "LLEN q", "EXEC")
		s.eventually("both wait", func() bool {
			return s.c[f[0]].InfoNumber("blocked_clients")+s.c[f[1]].InfoNumber("blocked_clients") == 2
		})
		c.Do("RPUSH", "none", "x", "x")
		require.Contains(t, pop.Raw(), "\r\nx\r\n")
		require.Contains(t, move.Raw(), "\r\nx\r\n")

		next := s.leader(f...)
		last := f[0] + f[1] - next
		s.c[last].Pipeline("WATCH q reply")
		s.nodes[next].Stop(t)
		s.c[last].Expect("OK QUEUED [5]", "MULTI", "LLEN q", "EXEC")
		require.InDelta(t, 100, s.c[last].Pipeline("TTL reply")[0], 50)
	})
}

// The first node has run longest, so it leads.
func TestBlockedClientsKeepTheirOrder(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		leader := s.leader()
		f := s.followers()
		var waiters []*servertest.Client
		for i := range 8 {
			waiters = append(waiters, s.block(f[i%2], "BLPOP q 0"))
			time.Sleep(atOnce) // longer than a message takes
		}
		s.nodes[leader].Stop(t)
		next := s.leader(f...)
		s.eventually("all wait at the new leader", func() bool { return strings.Contains(s.c[next].Do("QSTAT", "q"), "blocked\r\n:8\r\n") })
		s.c[next].Do(strings.Fields("RPUSH q 0 1 2 3 4 5 6 7")...)
		for i, c := range waiters {
			require.Equal(t, []any{"q", fmt.Sprint(i)}, servertest.Decode(t, c.Raw()))
		}
	})
}

func TestLeaderIsKilled(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		require.Zero(t, s.leader())
		var want []any
		for i := range 500 {
			s.c[i%3].Do("LPUSH", "q", fmt.Sprint(i))
			want = slices.Insert(want, 0, any(fmt.Sprint(i)))
		}
		s.c[1].Pipeline("RPOPLPUSH q working", "RPOPLPUSH q working", "RPUSH reply x", "EXPIRE reply 1000")
		s.c[2].Job("jobs", "job")
		s.c[1].Expect("1 1", "LLEN jobs", "RPUSH barrier x")
		var waiting []*servertest.Client
		for i, command := range []string{"BLPOP none 0", "BLMOVE none r LEFT LEFT 0"} {
			waiting = append(waiting, s.nodes[1+i].Dial(t))
			waiting[i].Send(command + "\r\n")
			s.eventually("it waits", func() bool { return s.c[1+i].InfoNumber("blocked_clients") == 1 })
		}
		s.nodes[0].Kill(t)
		for _, c := range s.c[1:] {
			require.Equal(t, []any{want[:498], want[498:], []any{"job"}}, c.Pipeline("LRANGE q 0 -1", "LRANGE working 0 -1", "LRANGE jobs 0 -1"))
			require.InDelta(t, 1000, c.Pipeline("TTL reply")[0], 100)
		}
		s.c[1].Do("RPUSH", "none", "x", "x")
		for _, c := range waiting {
			require.Contains(t, c.Raw(), "\r\nx\r\n")
		}
	})
}

func TestTwoLeadersMeet(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := clusterWithoutRule(t, 3, "--cluster-node-timeout", "1000")
		old := s.leader()
		others := s.followers()
		s.c[old].Do("RPUSH", "q", "before")
		s.eventually("all have a copy", func() bool {
			return s.c[others[0]].InfoNumber("registered_jobs")+s.c[others[1]].InfoNumber("registered_jobs") == 2
		})
		s.isolate(old)
		next := s.leader(others...)
		s.eventually("the old leader is alone", func() bool { return s.c[old].ClusterInfo("cluster_reachable_nodes") == "0" })
		s.c[old].Expect("2", "RPUSH q minority")
		time.Sleep(2 * time.Millisecond) // nodes order elements by the millisecond
		s.c[next].Expect("2 before", "RPUSH q majority", "LPOP q")
		s.reconnect(old)
		s.leader()
		for _, c := range s.c {
			s.eventually("the lists are merged", func() bool { return fmt.Sprint(c.Pipeline("LRANGE q 0 -1")) == "[[minority majority]]" })
		}
	})
}

// A node that is told to join does not answer as if the lists of its cluster were empty.
func TestNodeThatSearchesServesNoList(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		first := servertest.Start(t)
		first.Dial(t).Do("RPUSH", "q", "a")
		second := servertest.Start(t, "--join", first.IP().String()+":1", "--cluster-node-timeout", "60000")
		c := second.Dial(t)
		c.Job("jobs", "need no leader")
		c.Send("LLEN q\r\n")
		c.Silent(50 * time.Millisecond)
		servertest.Join(t, first, second)
		require.Equal(t, ":1\r\n", c.Raw())
	})
}

func TestPauseOfAListHoldsAtAllNodes(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		_, followers := s.roles()
		followers[0].Expect("1 out <nil> none a", "RPUSH q a", "PAUSE q out", "LPOP q", "PAUSE q none", "LPOP q")
	})
}

// A client of Sentinel keeps its connection when the lead moves, and does not know the error LEAVING.
func TestPopWaitsAtALeavingNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		old := s.leader()
		others := s.followers()
		before := s.block(old, "BLPOP before 0")
		s.c[old].Expect("OK", "CLUSTER LEAVING yes")
		s.leader(others...)
		s.eventually("the client waits at the new leader", func() bool {
			return s.nodes[old].Broker.Node.Leader.VacantSince() == 0 && s.c[old].InfoNumber("blocked_clients") == 1
		})
		after := s.block(old, "BLPOP after 0")
		servertest.Replied(t, "-LEAVING ...", s.c[old].Do("GETJOB", "FROM", "after"))
		s.c[others[0]].Expect("1 1", "RPUSH before a", "RPUSH after b")
		require.Equal(t, []any{"before", "a"}, servertest.Decode(t, before.Raw()))
		require.Equal(t, []any{"after", "b"}, servertest.Decode(t, after.Raw()))
	})
}
