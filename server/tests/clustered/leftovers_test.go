package clustered

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/tests/servertest"
)

// These tests fill a queue with short elements, for which an old entry takes as much memory as the job.

const (
	shortElements = 4000
	noRoomForOlds = "OOM a node does not answer"
)

// withBacklog starts three nodes, and runs a command for each job of the backlog. The first node is the leader.
func withBacklog(t *testing.T, add func(i string) []string) *testCluster {
	s := cluster(t, 3)
	at := s.leader()
	s.nodes[0], s.nodes[at] = s.nodes[at], s.nodes[0]
	s.c[0], s.c[at] = s.c[at], s.c[0]
	require.NotRegexp(t, "(?m)^-", forBacklog(s.c[0], add))
	s.eventually("all have copies", func() bool {
		return !slices.ContainsFunc(s.c, func(c *servertest.Client) bool { return c.InfoNumber("registered_jobs") < shortElements })
	})
	return s
}

func pushTo(list string) func(string) []string {
	return func(i string) []string { return []string{"RPUSH", list, i} }
}

// forBacklog returns the replies to a command for each job of the backlog.
func forBacklog(c *servertest.Client, command func(i string) []string) (replies string) {
	numbers := make([]string, shortElements)
	for i := range numbers {
		numbers[i] = strconv.Itoa(i)
	}
	return strings.Join(servertest.Each(c, numbers, command), "")
}

// fillTo sets the maxmemory of a node so that it uses so many per cent.
func fillTo(c *servertest.Client, percent int) {
	c.ConfigSet("maxmemory", strconv.Itoa(c.InfoNumber("admission_used")*100/percent))
}

// stopLast stops the third node, and waits until the others know.
func (s *testCluster) stopLast() {
	s.stopNode(2)
	s.eventually("the node is silent", func() bool { return s.nodes[0].Broker.Node.Admission.KeepsLeftovers() })
}

func TestLeftoversLeaveRoomForSmallQueues(t *testing.T) {
	t.Parallel()
	addMember := func(i string) []string { return []string{"ZADD", "large", "1", i} }
	for name, test := range map[string]struct{ add, change func(i string) []string }{
		"LMOVE":   {pushTo("large"), func(string) []string { return []string{"LMOVE", "large", "large", "LEFT", "RIGHT"} }},
		"LSET":    {pushTo("large"), func(i string) []string { return []string{"LSET", "large", i, i} }},
		"ZINCRBY": {addMember, func(i string) []string { return []string{"ZINCRBY", "large", "1", i} }},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := withBacklog(t, test.add)
			s.stopLast()
			for _, c := range s.c {
				fillTo(c, 60)
			}
			require.Contains(t, forBacklog(s.c[1], test.change), "-"+noRoomForOlds)
			for _, c := range s.c {
				c.Job("small", "x")
			}
			s.c[1].Expect("1", "DEL large")
		})
	}
}

func TestRenameWithANodeDown(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := withBacklog(t, pushTo("large"))
		c := s.c[0]
		for _, each := range s.c {
			fillTo(each, 99)
		}
		c.Expect("OK", "RENAME large healthy")
		s.eventually("the old entries end", func() bool { return s.c[1].InfoNumber("registered_jobs") == shortElements })
		for _, each := range s.c {
			fillTo(each, 50)
		}
		c.Expect("1", "RPUSH short x")
		s.stopLast()

		require.Regexp(t, "^-"+noRoomForOlds+".*CLUSTER FORGET", c.Do("RENAME", "healthy", "short"))
		require.Regexp(t, "^-"+noRoomForOlds, s.c[1].Do("RENAMENX", "healthy", "other"))
		require.Regexp(t, "EXECABORT.*"+noRoomForOlds, fmt.Sprint(c.Pipeline("MULTI", "RENAME short other", "RENAMENX healthy short", "EXEC")))
		c.Expect("0", "RENAMENX healthy short")
		c.Expect(strconv.Itoa(shortElements), "LLEN healthy")
		c.Expect("OK", "RENAME short other")

		c.ConfigSet("maxmemory", "0")
		s.eventually("the follower's memory counts", func() bool {
			return s.nodes[0].Broker.Node.Admission.AdmitLeftovers([]byte("healthy"), 1<<20, admission.New) != nil
		})
		require.Regexp(t, "^-"+noRoomForOlds, c.Do("RENAME", "healthy", "new"))
		fillTo(s.c[1], 20)
		c.Await("OK", "RENAME healthy new")
	})
}

// A worker empties a full cluster. Each job leaves one old entry, and none for its id in the worker's list.
func TestWorkerMovesJobsWithANodeDown(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := withBacklog(t, pushTo("large"))
		s.stopLast()
		for _, c := range s.c {
			fillTo(c, 99)
		}
		var work []string
		for i := range shortElements {
			work = append(work, "LMOVE large running LEFT RIGHT", "LREM running 1 "+strconv.Itoa(i))
		}
		for batch := range slices.Chunk(work, 500) {
			require.NotContains(t, fmt.Sprint(s.c[0].Pipeline(batch...)), "OOM")
		}
		for _, c := range s.c {
			s.eventually("only the first entries stay", func() bool { return c.InfoNumber("registered_jobs") == shortElements })
		}
	})
}

// A follower forwards some blocks of a large transaction as they are, and encodes those again of which it runs a command itself.
func TestLargeTransactionAtAFollower(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		leader, followers := cluster(t, 2).roles()
		commands := []string{"MULTI"}
		var bodies []string
		for i := range 40 {
			bodies = append(bodies, strings.Repeat(string(rune('A'+i%26)), 1+i*1500))
			commands = append(commands, "RPush list "+bodies[i])
			if i == 20 {
				commands = append(commands, "ECHO here")
			}
		}
		replies := followers[0].Pipeline(append(commands, "EXEC")...)
		require.Len(t, replies[len(replies)-1], 41)
		require.True(t, string(servertest.Command(bodies...)) == leader.Do("LRANGE", "list", "0", "-1"))
	})
}

// The acknowledgements of a finished backlog fill the memory. Each refusal names the command that frees it.
func TestRefusalNamesTheNodeToForget(t *testing.T) {
	t.Parallel()
	for _, fate := range []string{"replaced", "down"} {
		servertest.RunVirtual(t, fate, func(t *testing.T) {
			s := withBacklog(t, func(string) []string { return []string{"ADDJOB", "large", "x", "0"} })
			remedy := "CLUSTER FORGET " + s.ids[2]
			s.nodes[2].Kill(t)
			running := s.c[:2]
			if fate == "replaced" {
				s.nodes[2].Dir = t.TempDir()
				s.restart(2, "--join", s.nodes[0].Addr)
				running = s.c
				awaitCanStop(t, s.c[2])
			}
			jobs := servertest.DecodeJobs(t, s.c[0].Do("GETJOB", "COUNT", strconv.Itoa(shortElements), "FROM", "large"))
			require.Len(t, jobs, shortElements)
			servertest.Each(s.c[0], jobs, func(j servertest.Job) []string { return []string{"ACKJOB", j.ID} })
			time.Sleep(settleTime)
			fillTo(s.c[0], 80)
			fillTo(s.c[1], 80)
			time.Sleep(2 * settleTime)
			for _, c := range running {
				for _, refusal := range []string{c.Do("ADDJOB", "large", "x", "0"), c.Do("RPUSH", "list", "x")} {
					require.Regexp(t, "^-(OOM|NOREPL) .*"+remedy, refusal)
					require.NotContains(t, refusal, "unfinished")
				}
			}
			require.Contains(t, s.nodes[0].Log.String(), remedy)

			s.c[0].Expect("OK", remedy)
			time.Sleep(3 * settleTime)
			for _, c := range running {
				require.Zero(t, c.InfoNumber("registered_jobs"))
			}
			s.c[0].Job("large", "x")
		})
	}
}
