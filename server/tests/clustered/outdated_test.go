package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/model"
)

const (
	savedJobs   = 200
	savedSize   = 10 << 10
	renewalTime = 4 * time.Second // for those at the replace-rate of withSlowRepair
)

var savedBody = strings.Repeat("s", savedSize)

func withSlowRepair(t *testing.T, nodes int) *testCluster {
	return cluster(t, nodes, "--replace-rate", "500kb", "--http-port", "8711", "--appendonly", "yes")
}

// leaseAll adds jobs at node 0, and takes them there. It returns their IDs with their tokens.
func (s *testCluster) leaseAll() (leases []string) {
	for range savedJobs {
		id := s.c[0].Job("q", "old", "RETRY", "9000", "KEEP", "9000")
		job := servertest.Decode(s.t, s.c[0].Do("GETJOB", "WITHTOKEN", "FROM", "q")).([]any)[0].([]any)
		leases = append(leases, fmt.Sprint(id, ":", job[4]))
	}
	s.c[0].Await("OK", "CLUSTER CANSTOP")
	return leases
}

// changeAll runs a command for each lease at node 0. It ends with savedBody.
func (s *testCluster) changeAll(format string, leases []string) {
	command := func(lease string) []string { return append(strings.Fields(fmt.Sprintf(format, lease)), savedBody) }
	for _, reply := range servertest.Each(s.c[0], leases, command) {
		require.Regexp(s.t, "^:[1-9]", reply)
	}
}

// outdatedAt returns how many unfinished copies of a node have the old body. SHOW would ask the leader about a limited queue.
func (s *testCluster) outdatedAt(node int) (copies int) {
	s.nodes[node].Broker.Node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
		if string(j.Body) == "old" && j.State != model.Finished {
			copies++
		}
		return true
	})
	return copies
}

// A node gets what it has missed at replace-rate. Until then no node passes the stop check, and a restarted node is not ready.
func TestReturningNodeCatchesUp(t *testing.T) {
	t.Parallel()
	const sleep = "NACK %s FREE DELAY 3600 BODY"
	for name, c := range map[string]struct {
		nodes                       int
		change                      string
		limited, cut, ownerRestarts bool
	}{
		"delayed":            {nodes: 2, change: sleep},
		"queued":             {nodes: 3, change: "NACK %s FREE BODY"},
		"leased":             {nodes: 3, change: "WORKING %s BODY", cut: true},
		"limited queue":      {nodes: 3, change: sleep, limited: true},
		"owner restarts too": {nodes: 2, change: sleep, ownerRestarts: true},
		"results":            {nodes: 2, change: "ACKJOB %s RESULT"},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := withSlowRepair(t, c.nodes)
			away := c.nodes - 1
			if c.limited {
				s.c[0].Expect("OK", "QSET q ACTIVE 1000")
			}
			leases := s.leaseAll()
			if c.cut {
				s.isolate(away)
			} else {
				s.nodes[away].Stop(t)
			}
			time.Sleep(20 * time.Second)
			s.changeAll(c.change, leases)
			if c.ownerRestarts {
				s.nodes[0].Stop(t)
				s.restart(0)
			}
			if c.cut {
				s.reconnect(away)
			} else {
				s.restart(away)
			}
			s.eventually("the nodes are linked", func() bool { return s.c[away].Linked(away) })
			back := time.Now()
			for ; s.outdatedAt(away) > savedJobs/10; time.Sleep(50 * time.Millisecond) {
				require.Less(t, time.Since(back), 2*renewalTime)
				for _, client := range s.c {
					require.Contains(t, client.Do("CLUSTER", "CANSTOP"), "NOTSAFE")
				}
				if name != "results" {
					require.NotZero(t, tooFewCopies(t, s.c...))
				}
				if !c.cut {
					require.Regexp(t, "^503 ", s.c[away].Web("GET", "/readyz"))
				}
			}
			require.Greater(t, time.Since(back), renewalTime/4, "replace-rate applies")
			s.c[away].Await("OK", "CLUSTER CANSTOP")
			require.Zero(t, s.outdatedAt(away))
			require.Zero(t, tooFewCopies(t, s.c...))
			s.eventually("the node is ready", func() bool { return strings.HasPrefix(s.c[away].Web("GET", "/readyz"), "200 ") })
		})
	}
}

// The outdated copies of a full node are counted once each, until it has room again.
func TestFullNodeReturns(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := withSlowRepair(t, 3)
		leases := s.leaseAll()
		s.nodes[2].Stop(t)
		s.changeAll("WORKING %s BODY", leases)
		s.restart(2, "--maxmemory", "1")
		time.Sleep(time.Minute)
		require.Equal(t, savedJobs, tooFewCopies(t, s.c...))
		require.Contains(t, s.c[0].Do("CLUSTER", "CANSTOP"), "NOTSAFE")

		s.c[2].ConfigSet("maxmemory", "1gb")
		servertest.Until(t, "the copies are renewed", 8*time.Second+2*renewalTime, func() bool { return tooFewCopies(t, s.c...) == 0 })
		require.Zero(t, s.outdatedAt(2))
	})
}

// A link may outlast a freeze, and then the new bodies still wait in it.
func TestStopCheckWaitsForLaggingPeer(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		s.c[0].Await("OK", "CLUSTER CANSTOP")
		servertest.Network(t).SetDelay(600 * time.Millisecond)
		time.Sleep(5 * time.Second)
		require.Contains(t, s.c[0].Do("CLUSTER", "CANSTOP"), "behind with its messages")
		servertest.Network(t).SetDelay(time.Millisecond)
		s.c[0].Await("OK", "CLUSTER CANSTOP")
	})
}
