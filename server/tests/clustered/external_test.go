package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// noCopyReasons are the two reasons why a node does not keep copies. The functions bring node 0 into that state.
var noCopyReasons = map[string]struct {
	refusal string // matches the reply if too few nodes are left for a job
	begin   func(*testing.T, *testCluster)
}{
	"leaving": {`^-NOREPL Not enough reachable nodes.*(I'm leaving the cluster \(copies wanted 3|level \(copies wanted 4), possible 2\)`, func(t *testing.T, s *testCluster) {
		require.Equal(t, "+OK\r\n", s.c[0].Do("CLUSTER", "LEAVING", "yes"))
	}},
	"memory": {`^-OOM no room in the queue "q": this node is out of memory`, func(t *testing.T, s *testCluster) {
		for i := range 20 {
			s.c[0].Job("full", strings.Repeat("x", 1000), "REPLICATE", "1", "DELAY", strconv.Itoa(1000+i))
		}
		s.c[0].ConfigSet("maxmemory", strconv.Itoa(s.c[0].InfoNumber("used_memory")*100/85))
		require.Equal(t, "1", s.c[0].Info("memory", "memory_level"))
	}},
}

// If a node is leaving or has little memory, the jobs that are added there are kept by other nodes only.
func TestExternalAdds(t *testing.T) {
	t.Parallel()
	for name, u := range noCopyReasons {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			u.begin(t, s)
			had := s.c[0].InfoNumber("registered_jobs")
			for i, test := range []struct {
				options string
				copies  int
				delay   time.Duration
			}{
				{"", 2, 0},
				{"REPLICATE 1", 1, 0},
				{"REPLICATE 2", 2, 0},
				{"REPLICATE 2 SYNC 1", 2, 0},
				{"REPLICATE 2 ASYNC", 2, 0},
				{"REPLICATE 1 ASYNC", 1, 0},
				{"REPLICATE 1 RETRY 0", 1, 0},
				{"REPLICATE 1 RETRY 0 ASYNC", 1, 0},
				{"REPLICATE 2 DELAY 1", 2, time.Second},
				{"REPLICATE 1 DELAY 1", 1, time.Second},
				{"REPLICATE 1 RETRY 0 DELAY 1", 1, time.Second},
			} {
				queue := fmt.Sprint("q", i)
				start := time.Now()
				options := strings.Fields(test.options)
				id := s.c[0].Job(queue, "b", options...)
				require.Empty(t, s.state(0, id), "%q: the node itself keeps no copy", test.options)
				s.waitCopies(id, test.copies)
				var got []servertest.Job
				s.eventually("it is delivered", func() bool {
					got = append(got, servertest.DecodeJobs(t, s.c[1].Do("GETJOB", "NOHANG", "FROM", queue))...)
					got = append(got, servertest.DecodeJobs(t, s.c[2].Do("GETJOB", "NOHANG", "FROM", queue))...)
					return len(got) > 0
				})
				require.Equal(t, []servertest.Job{{Queue: queue, ID: id, Body: "b"}}, got, test.options)
				require.GreaterOrEqual(t, time.Since(start), test.delay-2*time.Millisecond, test.options) // two clocks with whole milliseconds
				require.Less(t, time.Since(start), test.delay+time.Second, test.options)
				s.c[1].GetNone(queue)
				s.c[2].GetNone(queue)
				s.c[1].Do("ACKJOB", id)
				s.c[2].Do("ACKJOB", id) // an at-most-once job is acknowledged only at the node that has it
				s.waitGone(id)
			}
			require.Equal(t, had, s.c[0].InfoNumber("registered_jobs"))
			for _, options := range []string{"3", "3 ASYNC", "4"} {
				require.Regexp(t, u.refusal, s.c[0].Do(strings.Fields("ADDJOB q b 0 REPLICATE "+options)...))
			}
		})
	}
}

// A node with little memory takes no copies until it has enough again.
func TestShortOfMemoryRefusesCopies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		noCopyReasons["memory"].begin(t, s)
		for range 10 {
			id := s.c[1].Job("q", "b", "REPLICATE", "2")
			require.Empty(t, s.state(0, id))
			require.Equal(t, 2, s.copies(id))
		}
		require.Regexp(t, noSpace, s.c[1].Do("ADDJOB", "q", "b", "0", "REPLICATE", "3"))
		s.c[0].ConfigSet("maxmemory", "1gb")
		var reply string
		s.eventually("the other node hears of it", func() bool {
			reply = s.c[1].Do("ADDJOB", "q", "b", "0", "REPLICATE", "3")
			return !strings.HasPrefix(reply, "-NOREPL")
		})
		require.Equal(t, 3, s.copies(servertest.JobID(t, reply)))
	})
}

// ADDJOB at a node that keeps no copy also waits for its copies. If they are late it returns an error, and no copy
// remains.
func TestExternalAddTimesOut(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		noCopyReasons["leaving"].begin(t, s)
		s.isolate(2)
		reply := s.c[0].Do("ADDJOB", "q", "b", "2000", "REPLICATE", "2")
		require.Equal(t, "-NOREPL Timeout reached before replicating to the requested number of nodes: copies on 1, no answer from "+s.ids[2]+"\r\n", reply)
		s.reconnect(2)
		s.waitEmpty()
		s.c[1].GetNone("q")
		s.c[2].GetNone("q")
	})
}
