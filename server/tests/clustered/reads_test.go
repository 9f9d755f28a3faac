package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// spreadJobs adds jobs at each node in turn, in runs of different lengths.
func (s *testCluster) spreadJobs(queue string, runs ...int) {
	s.t.Helper()
	number := 0
	for i, n := range runs {
		adds := make([]string, n)
		for k := range adds {
			number++
			adds[k] = fmt.Sprint("ADDJOB ", queue, " job", number%1000, " 0 REPLICATE 1 PRIORITY ", 1023+number%7/3)
		}
		s.c[i%len(s.c)].Pipeline(adds...)
	}
}

// shares returns how many jobs of a queue each node has. It is the leader's number at all nodes if they take the queue for a list.
func (s *testCluster) shares(queue string) (lengths []any) {
	for _, c := range s.c {
		lengths = append(lengths, c.Pipeline("QLEN " + queue + " LOCAL")[0])
	}
	return lengths
}

// A transaction gives only those queues to the leader that it changes with list commands.
func TestReadsBesideOtherCommands(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.spreadJobs("q", 1, 2, 3)
		for i, c := range s.c {
			before := s.shares("q")
			c.Expect(fmt.Sprint(i+1, " 6 0 ", i+1, " [job6]"), "RPUSH list x", "LLEN q", "LLEN none", "LLEN list", "LRANGE q 5 9")
			require.Equal(t, "[1 6 6 0]", fmt.Sprint(c.Pipeline("MULTI", "RPUSH other x", "LLEN q", "QLEN q", "LREM none 0 x", "EXEC", "DEL other")[5]))
			require.Equal(t, before, s.shares("q"))
		}
		for i, c := range s.c {
			exec := c.Pipeline("MULTI", "ADDJOB q x 0 REPLICATE 1", "LLEN q", "EXEC")[3].([]any)
			require.Equal(t, int64(7+i), exec[1])
		}
		require.Equal(t, "[2 3 4]", fmt.Sprint(s.shares("q")))
	})
}

func TestReadsOfDatabasesAndLimitedUsers(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.spreadJobs("db3:q", 1, 1, 1)
		s.spreadJobs("q", 2, 2, 2)
		for _, c := range s.c {
			c.Expect("OK OK 6 OK 3 3", "ACL SETUSER ann on >pw ~db3:* +@all", "SELECT 0", "LLEN q", "SELECT 3", "LLEN q", "LLEN q")
			c.Expect("OK 3 [job3] OK", "AUTH ann pw", "LLEN q", "LRANGE q 2 2", "SELECT 0")
			require.Contains(t, c.Do("LRANGE", "q", "0", "-1"), "-NOPERM")
		}
	})
}

func TestRangeOfABacklogIsLimited(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		body := strings.Repeat("x", 300<<10)
		for _, c := range s.c {
			for range 4 {
				c.Job("q", body, "REPLICATE", "1")
			}
			c.ConfigSet("client-output-buffer-limit", "normal 2mb 0 0")
		}
		for _, c := range s.c {
			require.Contains(t, c.Do("LRANGE", "q", "0", "-1"), "ask for fewer elements")
			require.Len(t, servertest.Decode(t, c.Do("LRANGE", "q", "2", "5")), 4)
		}
	})
}

func TestWatchOfABacklog(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		watcher := s.nodes[s.followers()[0]].Dial(t)
		other := s.c[s.followers()[1]]
		for i, change := range []struct {
			backlog  int
			commands []string
		}{
			{2, nil}, {0, nil},
			{2, []string{"ADDJOB Q x 0 REPLICATE 1"}}, {0, []string{"ADDJOB Q x 0 REPLICATE 1"}},
			{2, []string{"GETJOB FROM Q"}},
			{2, []string{"EXPIRE Q 1000"}},
			{0, []string{"ADDJOB Q x 0 REPLICATE 1", "GETJOB FROM Q"}}, {0, []string{"RPUSH Q x", "LPOP Q"}},
		} {
			for _, last := range []string{"LLEN", "LPOP"} { // LPOP moves the jobs to the leader, which is no change
				queue := fmt.Sprint(last, i)
				s.spreadJobs(queue, change.backlog, change.backlog, change.backlog)
				watcher.Expect("OK", "WATCH "+queue)
				for _, command := range change.commands {
					other.Pipeline(strings.Replace(command, " Q", " "+queue, 1))
				}
				exec := watcher.Pipeline("MULTI", last+" "+queue, "EXEC")[2]
				require.Equal(t, change.commands != nil, exec == nil, "%v, then %s", change, last)
			}
		}
	})
}

// A follower reads a backlog and takes its jobs without the leader.
func TestBacklogNeedsNoLeader(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--command-scope", "node")
		for _, c := range s.c {
			c.Expect("0", "DBSIZE") // it waits for the leader
		}
		leader := slices.Index(s.ids, s.c[0].ClusterInfo("cluster_leader"))
		c := s.c[(leader+1)%3]
		c.Job("q", "b", "REPLICATE", "1")
		s.c[(leader+2)%3].Job("q", "b", "REPLICATE", "1")
		c.Expect("2", "LLEN q")
		s.isolate(leader)
		c.Job("q", "b", "REPLICATE", "1")
		c.Expect("3 [b b b]", "LLEN q", "LRANGE q 0 -1")
		require.Equal(t, s.ids[leader], c.ClusterInfo("cluster_leader"), "there was no failover yet")
	})
}

// Each page of SCAN has its share of the lists of all nodes, and the cursor works at any of them.
func TestScanPagesAcrossNodes(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.leader()
		var want, got []any
		for i := range 300 {
			name := fmt.Sprint("q", i)
			s.c[i%3].Job(name, "x", "REPLICATE", fmt.Sprint(1+i%2))
			want = append(want, name)
		}
		for i, cursor := 0, any("0"); i == 0 || cursor != "0"; i++ {
			page := s.c[i%3].Pipeline(fmt.Sprint("SCAN ", cursor, " COUNT 5"))[0].([]any)
			names, _ := page[1].([]any)
			require.Less(t, len(names), 100)
			cursor = page[0]
			got = append(got, names...)
		}
		require.ElementsMatch(t, want, got)
		for _, c := range s.c {
			require.ElementsMatch(t, want[290:], c.Pipeline("KEYS q29?")[0])
			c.Expect("300", "DBSIZE")
		}
	})
}
