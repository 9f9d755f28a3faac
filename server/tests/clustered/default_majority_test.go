package clustered

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// These tests go through ordinary days with the default of cluster-require-majority, and through those on which it must stop a node.

// keepWorking uses some nodes until the result is called. No command may get an error.
func (s *testCluster) keepWorking(nodes ...int) (stop func()) {
	var wg sync.WaitGroup
	done := make(chan struct{})
	for _, i := range nodes {
		c := s.nodes[i].Dial(s.t)
		wg.Go(func() {
			for {
				for _, command := range []string{"ADDJOB busy body 0", "RPUSH busy-list element", "GETJOB NOHANG FROM idle"} {
					if !assert.NotRegexp(s.t, "^-", c.Do(strings.Fields(command)...), "%s at node %d", command, i) {
						return
					}
				}
				select {
				case <-done:
					return
				case <-time.After(40 * time.Millisecond):
				}
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(done)
		wg.Wait()
	})
	s.t.Cleanup(stop)
	return stop
}

// join starts a new node, which joins the cluster through another one.
func (s *testCluster) join(through int, directives ...string) {
	n := servertest.Start(s.t, append(directives, "--join", s.nodes[through].Addr)...)
	c := n.Dial(s.t)
	s.nodes = append(s.nodes, n)
	s.c = append(s.c, c)
	s.ids = append(s.ids, c.Self().ID)
}

// awaitVoters waits until some nodes are healthy, and count so many voters.
func (s *testCluster) awaitVoters(voters int, nodes ...int) {
	s.t.Helper()
	for _, i := range nodes {
		s.eventually(fmt.Sprintf("node %d has %d voters", i, voters), func() bool { return s.c[i].InfoNumber("cluster_voters") == voters })
		s.c[i].AwaitHealth("ok")
	}
}

// requireRefusal waits until a node refuses jobs, and checks that it names the nodes that it misses.
func (s *testCluster) requireRefusal(at int, missing ...string) {
	s.t.Helper()
	s.c[at].AwaitHealth("no-majority")
	texts := []string{s.c[at].Info("server", "health_reason")}
	for _, reply := range s.c[at].Pipeline("ADDJOB q body 0", "GETJOB NOHANG FROM q", "RPUSH list a", "QSET q MAXTRIES 1") {
		require.Regexp(s.t, "says: LEAVING", fmt.Sprint(reply))
		texts = append(texts, fmt.Sprint(reply))
	}
	for _, text := range texts {
		for _, part := range append(missing, "CLUSTER RECOVER") {
			require.Contains(s.t, text, part)
		}
	}
}

func TestNodeThatJoinsOnlyItselfServes(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"auto", "yes"} {
		servertest.RunVirtual(t, rule, func(t *testing.T) {
			n := servertest.Start(t)
			n.Stop(t)
			require.NoError(t, os.RemoveAll(n.Dir))
			require.NoError(t, os.Mkdir(n.Dir, 0o700))
			for range 2 {
				n = n.RestartWith(t, "--join", n.Addr, "--cluster-require-majority", rule)
				began := time.Now()
				n.Dial(t).Job("q", "body")
				n.Dial(t).Expect("1 a", "RPUSH list a", "LPOP list")
				require.Less(t, time.Since(began), time.Second)
				n.Stop(t)
			}
		})
	}
}

func TestClusterGrowsAndShrinksWithoutARefusal(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 1)
		stop := s.keepWorking(0)
		voters := func() int { return []int{0, 0, 0, 3, 4, 5, 6, 7, 8, 9}[len(s.nodes)] }
		for len(s.nodes) < 9 {
			s.join(0)
			s.c[len(s.c)-1].Job("q", "the first command waits for the vote")
			s.awaitCanStop()
			s.awaitVoters(voters(), 0)
		}
		for last := 8; last > 0; last-- {
			s.c[last].Expect("OK", "CLUSTER LEAVING yes")
			s.eventually("the node is empty", func() bool { return s.c[last].InfoNumber("registered_jobs") == 0 })
			s.stopNode(last)
			s.c[0].Expect("OK", "CLUSTER FORGET "+s.ids[last])
			s.awaitVoters(voters(), 0)
		}
		stop()
		s.c[0].Await("8", "QLEN q")
	})
}

func TestThreeNodesAreHealthyOnlyUnderTheRule(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		for _, c := range cluster(t, 3).c {
			require.Equal(t, "ok", c.Info("server", "health"))
			require.Equal(t, 3, c.InfoNumber("cluster_voters"))
		}
	})
}

func TestSecondNodeJoinsUnderTheExplicitRule(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 1, "--cluster-require-majority", "yes")
		stop := s.keepWorking(0)
		s.join(0, "--cluster-require-majority", "yes")
		s.waitVoters(2, 0, 1)
		stop()
		s.nodes[1].Stop(t)
		s.requireRefusal(0, s.ids[1])
	})
}

func TestSeveralEmptyNodesLeaveAndStopAtOnce(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		stays := (s.leader() + 1) % 3
		var wg sync.WaitGroup
		for _, i := range []int{(stays + 1) % 3, (stays + 2) % 3} {
			wg.Go(func() {
				s.c[i].Expect("OK", "CLUSTER LEAVING yes")
				s.nodes[i].Stop(t)
			})
		}
		wg.Wait()
		s.c[stays].Job("q", "body")
		s.c[stays].Expect("OK OK", "CLUSTER FORGET "+s.ids[(stays+1)%3], "CLUSTER FORGET "+s.ids[(stays+2)%3])
		s.awaitVoters(0, stays)
	})
}

func TestNodesAreResetInTurn(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		for _, c := range s.c {
			c.Expect("OK", "CLUSTER RESET HARD")
			c.Job("q", "body")
		}
	})
}

func TestOneOfTwoNodesWorksWhileTheOtherIsAway(t *testing.T) {
	t.Parallel()
	for _, size := range []int{2, 3} {
		servertest.RunVirtual(t, fmt.Sprint("there were ", size), func(t *testing.T) {
			s := cluster(t, size)
			s.awaitCanStop()
			if size == 3 {
				s.stopNode(2)
				s.c[0].Expect("OK", "CLUSTER FORGET "+s.ids[2])
			}
			s.awaitVoters(0, 0, 1)
			for _, away := range []int{1, 0} {
				stop := s.keepWorking(1 - away)
				for _, end := range []func(testing.TB){s.nodes[away].Stop, func(t testing.TB) { s.nodes[away].Kill(t) }} {
					end(t)
					time.Sleep(5 * time.Second)
					s.restart(away)
					s.awaitCanStop()
				}
				stop()
			}
		})
	}
}

// A peer that stops or leaves refuses copies before gossip has said so.
func TestLastPeerGoesUnderLoad(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"CLUSTER LEAVING yes", "SHUTDOWN"} {
		servertest.RunVirtual(t, command, func(t *testing.T) {
			servertest.Network(t).SetDelay(time.Millisecond)
			s := cluster(t, 2)
			s.awaitCanStop()
			stays := s.leader()
			s.c[1-stays].Send(command + "\r\n")
			for end := time.Now().Add(300 * time.Millisecond); time.Now().Before(end); time.Sleep(time.Millisecond) {
				s.c[stays].Job("q", "body")
			}
		})
	}
}

func TestRuleComesWhileMembersAreLongStopped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ members, running int }{"half run": {6, 3}, "two run": {4, 2}, "most run": {5, 3}} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := clusterWithoutRule(t, c.members)
			for len(s.nodes) > c.running {
				s.stopNode(len(s.nodes) - 1)
			}
			restart := func(i int) {
				stop := s.keepWorking((i + 1) % c.running)
				s.nodes[i].Stop(t)
				s.restart(i, "--cluster-require-majority", "auto")
				s.c[i].Job("q", "body")
				time.Sleep(3 * time.Second)
				stop()
			}
			restart(0)
			s.c[0].AwaitHealth("majority-rule-partial")
			require.Contains(t, s.c[0].Info("server", "health_reason"), s.ids[1])
			for i := 1; i < c.running; i++ {
				restart(i)
			}
			if 2*c.running <= c.members {
				s.c[0].AwaitHealth("majority-rule-pending")
				require.Regexp(t, s.ids[3]+".*CLUSTER FORGET", s.c[0].Info("server", "health_reason"))
				s.eventually("the log says why", func() bool { return strings.Contains(s.nodes[0].Log.String(), "takes effect only when") })
				s.c[0].Expect("OK OK", "CLUSTER FORGET "+s.ids[c.members-1], "CLUSTER FORGET "+s.ids[c.members-2])
			}
			s.awaitVoters(map[int]int{2: 0, 3: 3}[c.running], 0, 1)
			restart(0)
		})
	}
}

func TestVotersFollowReplacementsAtNewAddresses(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		backlog := []string{s.c[0].Job("backlog", "body"), s.c[1].Job("backlog", "body")}
		stop := s.keepWorking(2)
		for old := range 2 {
			s.nodes[old].Kill(t)
			s.join(2)
			newcomer := s.ids[len(s.ids)-1]
			s.eventually("the new node votes", func() bool { return strings.Count(s.nodes[2].Broker.Identity.Voters(), newcomer) == 2 })
			require.Contains(t, s.c[2].Do("CLUSTER", "CANSTOP"), "CLUSTER FORGET "+s.ids[old])
		}
		stop()
		require.ElementsMatch(t, backlog, []string{s.c[4].GetOne("backlog").ID, s.c[4].GetOne("backlog").ID})
		s.nodes[2].Kill(t)
		s.c[3].Expect("1", "RPUSH list a")
		s.awaitVoters(3, 3, 4)
	})
}

// The other node may have voted for jobs that the survivor lacks, so only an operator can say that it is lost.
func TestTwoLostDisksNeedARecovery(t *testing.T) {
	t.Parallel()
	for name, emptied := range map[string][]int{"two are empty": {1, 2}, "one is empty and one is missing": {1}} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			s.awaitCanStop()
			id := s.c[0].Job("kept", "body")
			lost := slices.Clone(s.ids[1:])
			s.nodes[1].Kill(t)
			s.nodes[2].Kill(t)
			for _, i := range emptied {
				require.NoError(t, os.RemoveAll(s.nodes[i].Dir))
				require.NoError(t, os.Mkdir(s.nodes[i].Dir, 0o700))
				s.restart(i, "--join", s.nodes[0].Addr)
			}
			s.requireRefusal(0, lost...)
			s.requireRefusal(1, lost...)
			s.c[0].Await("OK", "CLUSTER RECOVER")
			require.Equal(t, id, s.c[1].GetOne("kept").ID)
			s.awaitVoters(map[int]int{1: 0, 2: 3}[len(emptied)], 0, 1)
		})
	}
}

// Version 0.7 crashes on the line "vars voters" unless it has the rule.
func TestNodeThatHadTheRuleStartsWithoutIt(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		for _, n := range s.nodes {
			n.Stop(t)
		}
		path := filepath.Join(s.nodes[0].Dir, "nodes.conf")
		saved, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(saved), "vars quorum ")
		require.NotContains(t, string(saved), "vars voters")

		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(saved), "vars quorum", "vars voters", 1)), 0o600))
		s.restart(0)
		require.Regexp(t, "^-LEAVING This node still waits .*"+s.ids[1], s.c[0].Do("ADDJOB", "q", "body", "100"))
		s.requireRefusal(0, s.ids[1:]...)
		s.nodes[0].Stop(t)
		s.restart(0, "--profile", "disque")
		s.c[0].Job("q", "body")
	})
}

func TestSoleSurvivorNeedsNoMajorityAfterItsRecovery(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		id := s.c[1].Job("q", "body", "REPLICATE", "3")
		for _, n := range s.nodes {
			n.Kill(t)
		}
		s.restart(2)
		s.c[2].Await("OK", "CLUSTER RECOVER")
		require.Equal(t, id, s.c[2].GetOne("q").ID)
		s.awaitVoters(0, 2)
	})
}

func TestSentinelChecksTheQuorum(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--sentinel-port", "26379")
		s.awaitCanStop()
		sentinel := servertest.Dial(t, s.nodes[0].IP().String()+":26379")
		require.Regexp(t, `^\+OK Quorum`, sentinel.Do("SENTINEL", "CKQUORUM", "mymaster"))
		s.nodes[2].Kill(t)
		s.eventually("no further node may fail", func() bool {
			return strings.HasPrefix(sentinel.Do("SENTINEL", "CKQUORUM", "mymaster"), "-NOQUORUM")
		})
	})
}

func TestMinorityDoesNotBecomeASmallCluster(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		cut := s.leader()
		others := slices.Delete(slices.Clone(s.ids), cut, cut+1)
		s.isolate(cut)
		s.requireRefusal(cut, append(others, s.nodes[(cut+1)%3].Addr)...)
		s.c[cut].Expect("OK OK", "CLUSTER FORGET "+others[0], "CLUSTER FORGET "+others[1])
		s.nodes[cut].Stop(t)
		s.restart(cut)
		s.join(cut)
		time.Sleep(20 * time.Second)
		s.requireRefusal(cut, others...)
		s.requireRefusal(3, others...)
	})
}

func TestEmptiedNodeThatIsCutOffConfirmsNothing(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		s.isolate(2)
		s.nodes[2].Kill(t)
		require.NoError(t, os.RemoveAll(s.nodes[2].Dir))
		require.NoError(t, os.Mkdir(s.nodes[2].Dir, 0o700))
		for range 2 {
			s.nodes[2].Stop(t)
			s.restart(2, "--join", s.nodes[0].Addr)
			time.Sleep(30 * time.Second)
			require.Regexp(t, "^-LEAVING .*"+s.nodes[0].Addr, s.c[2].Do("ADDJOB", "q", "body", "0"))
		}
		s.reconnect(2)
		s.awaitVoters(3, 0, 1, 2)
		s.c[2].Job("q", "body")
	})
}

func TestNoJobDependsOnOneNodeOfSeven(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 7)
		s.awaitCanStop()
		require.Equal(t, 3, s.copies(s.c[0].Job("q", "body")))
		s.isolate(0)
		for _, reply := range s.c[0].Pipeline("ADDJOB q body 0", "ADDJOB q body 0 UNIQUE key") {
			require.Regexp(t, "says: (NOREPL|LEAVING)", fmt.Sprint(reply))
		}
	})
}

func TestCommandsWaitForTheVoteAfterARestart(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		id := s.c[0].Job("q", "body")
		s.c[0].Expect("1", "RPUSH list a")
		for _, n := range s.nodes {
			n.Kill(t)
		}
		s.restart(0)
		require.Equal(t, "voting", s.c[0].Info("server", "health"))
		s.restart(1)
		s.expectAtOnce(0, map[string]string{
			"ADDJOB other body 500": `^\+D-`, "GETJOB TIMEOUT 9000 FROM q": id[:10], "GETJOB TIMEOUT 100 FROM idle": `^\*-1`, "LLEN list": "^:1",
			"QSET other MAXTRIES 3": `^\+OK`,
		})
	})
}

func TestRestartedNodeServesAtOnce(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.awaitCanStop()
		for i := range 6 {
			node := i % 3
			s.nodes[node].Stop(t)
			began := time.Now()
			s.restart(node)
			for _, c := range s.c {
				c.Job("q", "body")
			}
			s.awaitCanStop()
			require.Less(t, time.Since(began), time.Second)
		}
	})
}

// expectAtOnce sends each command over a connection of its own, and matches its reply.
func (s *testCluster) expectAtOnce(node int, replies map[string]string) {
	s.t.Helper()
	clients := map[string]*servertest.Client{}
	for command := range replies {
		clients[command] = s.nodes[node].Dial(s.t)
		clients[command].Send(command + "\r\n")
	}
	for command, c := range clients {
		assert.Regexp(s.t, replies[command], c.Raw(), command)
	}
}

// The others may take over only when a node behind a firewall would have stopped. Commands wait for that.
func TestKilledNodeCausesNoError(t *testing.T) {
	t.Parallel()
	for name, offset := range map[string]int{"leader": 0, "follower": 1} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			s.awaitCanStop()
			dies := (s.leader() + offset) % 3
			c := s.c[dies]
			c.Expect("OK 1", "QSET limited ACTIVE 5", "RPUSH list a")
			ids := map[string]string{}
			for _, queue := range []string{"counted", "fetched", "limited", "acked", "nacked", "extended", "deleted", "purged"} {
				ids[queue] = c.Job(queue, "body", "UNIQUE", "key")
			}
			for _, queue := range []string{"acked", "nacked", "extended"} {
				c.GetOne(queue)
			}
			time.Sleep(2 * settleTime)
			s.nodes[dies].Kill(t)
			time.Sleep(100 * time.Millisecond)
			killedAt := time.Now()
			s.expectAtOnce((dies+1)%3, map[string]string{
				"QLEN counted": "^:1", "LLEN list": "^:1", "RPUSH other a": "^:1", "QPURGE purged": "^:", "PAUSE paused out": `^\+out`,
				"QSTAT counted": `^\*`, "JSCAN QUEUE counted": ids["counted"][:10], "QPEEK counted 1": ids["counted"][:10],
				"ADDJOB new body 0": `^\+D-`, "ADDJOB new body 0 UNIQUE new": `^\+D-`, "ADDJOB counted body 0 UNIQUE key": ids["counted"][:10],
				"GETJOB FROM fetched": ids["fetched"][:10], "GETJOB FROM limited": ids["limited"][:10], "SHOW " + ids["counted"]: `^\*`,
				"ACKJOB " + ids["acked"]: "^:1", "NACK " + ids["nacked"]: "^:1", "WORKING " + ids["extended"]: `^:\d`, "DELJOB " + ids["deleted"]: "^:1",
			})
			require.Less(t, time.Since(killedAt), 4500*time.Millisecond)
		})
	}
}
