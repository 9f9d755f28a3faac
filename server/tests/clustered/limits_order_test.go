package clustered

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A job with UNIQUE waits for the other nodes. Later jobs of the same pipeline do not overtake it.
func TestLimitsOrderInAPipeline(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.leader()
		s.c[0].Expect("OK", "QSET q ORDERED")
		for node, c := range s.c {
			var commands []string
			for i := range 20 {
				options := []string{"", fmt.Sprint("UNIQUE ", node, "/", i), "REPLICATE 1", "ASYNC"}[i%4]
				commands = append(commands, fmt.Sprint("ADDJOB q ", i, " 0 GROUP g ", options))
			}
			c.Pipeline(commands...)
			for i := range commands {
				j := c.GetOne("q")
				require.Equal(t, strconv.Itoa(i), j.Body)
				c.Expect("1", "ACKJOB "+j.ID)
			}
		}
	})
}

// awaitNewsOfLeases waits until the two other nodes have heard of the deliveries of a node. It tells them within 150 ms. Its
// timers and a round through its links take longer.
func awaitNewsOfLeases(t *testing.T, c *servertest.Client) {
	t.Helper()
	c.Job("timer", "", "DELAY", "1", "REPLICATE", "1")
	c.GetOne("timer")
	c.Job("round", "", "REPLICATE", "3")
}

// The next leader knows the leases, and the groups that rest.
func TestLimitsOutlastAKilledLeader(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.c[0].Expect("OK", "QSET q ORDERED")
		ids := map[string]string{}
		for _, body := range []string{"a1", "b1", "a2", "b2"} {
			ids[body] = s.c[1].Job("q", body, "GROUP", body[:1])
		}
		require.ElementsMatch(t, []string{"a1", "b1"}, []string{s.c[1].GetOne("q").Body, s.c[1].GetOne("q").Body})
		s.c[1].Expect("1", "NACK "+ids["b1"]+" FREE DELAY 3600 GROUP")
		var leader int
		s.eventually("a node leads", func() bool {
			leader = slices.Index(s.ids, s.c[1].Info("cluster", "cluster_leader"))
			return leader >= 0
		})
		others := slices.Delete(slices.Clone(s.c), leader, leader+1)
		awaitNewsOfLeases(t, s.c[leader])
		s.nodes[leader].Kill(t)
		others[0].Await("[[group a len 1 active 1 jobs 2 waits-for order] [group b len 1 active 0 jobs 2 waits-for rest]]", "QGROUPS q")
		others[1].GetNone("q")
		others[0].Expect("1", "ACKJOB "+ids["a1"])
		require.Equal(t, "a2", others[1].GetOne("q").Body)
	})
}

// A successor takes all jobs of an ORDERED queue, even above its maxmemory. It cannot know what a missing job would hold up.
func TestLimitsOrderAtAFullSuccessor(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		leader := s.leader()
		old := s.c[leader]
		next := s.c[1-leader]
		next.Expect("OK", "CONFIG SET maxmemory 2mb")
		old.Expect("OK", "QSET q ORDERED")
		const jobs = 40
		body := func(i int) string { return strconv.Itoa(i) + strings.Repeat("x", 256<<10) }
		for i := range jobs {
			old.Job("q", body(i), "GROUP", "g", "REPLICATE", "1")
		}
		old.Expect("OK", "CLUSTER LEAVING yes")
		successor := s.nodes[1-leader].Broker.Node
		s.eventually("the successor leads", func() bool { return successor.Leader.Leads() && successor.Leader.VacantSince() == 0 })
		require.Equal(t, strconv.Itoa(jobs), next.Info("jobs", "registered_jobs"))
		for i := range jobs {
			j := next.GetOne("q")
			require.True(t, body(i) == j.Body, "job %.3s came in place of %d", j.Body, i)
			next.Expect("1", "ACKJOB "+j.ID)
		}
	})
}

// The error names the node that is full, because the client may use another one.
func TestLimitsOrderAtAFullLeader(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		leader := s.leader()
		s.c[leader].Job("large", strings.Repeat("x", 800<<10), "REPLICATE", "1")
		s.c[leader].Expect("OK OK", "QSET q ORDERED", "CONFIG SET maxmemory 1mb")
		reply := s.c[1-leader].Do("ADDJOB", "q", "x", "0", "REPLICATE", "1")
		require.Contains(t, reply, "-OOM the leader must hold all jobs of an ORDERED queue")
	})
}
