package clustered

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// settleTime is enough for the nodes to report their jobs, or to take over those of a node whose process has ended.
const settleTime = time.Second

// settledCluster starts such a cluster with or without the majority rule, and waits until it may lose a node.
func settledCluster(t *testing.T, n int, byMajority bool) *testCluster {
	t.Helper()
	s := cluster(t, n, "--cluster-require-majority", map[bool]string{false: "no", true: "yes"}[byMajority])
	s.awaitCanStop()
	return s
}

func (s *testCluster) awaitCanStop() {
	s.t.Helper()
	s.eventually("a node may stop", func() bool { return s.c[0].Do("CLUSTER", "CANSTOP") == "+OK\r\n" })
}

// requireIncomplete checks that some commands name a node that has not answered.
func (s *testCluster) requireIncomplete(at, missing int, commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		require.Regexp(s.t, "(?is)incomplete.*"+s.ids[missing], s.c[at].Do(strings.Fields(command)...), command)
	}
}

// requireComplete checks that some commands succeed, and name no node.
func (s *testCluster) requireComplete(at int, commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		require.NotRegexp(s.t, "(?i)^-|incomplete", s.c[at].Do(strings.Fields(command)...), command)
	}
}

func TestCommandsAnswerAsUsualWhileANodeIsDown(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed", "silent"} {
		servertest.RunVirtual(t, end, func(t *testing.T) {
			s := settledCluster(t, 5, end == "silent")
			ids := s.addAtEach("mail")
			dead := s.c[0].Job("mail", "dead")
			s.c[0].Expect("1", "BURY "+dead)
			time.Sleep(settleTime)
			switch end {
			case "stopped":
				s.nodes[0].Stop(t)
			case "killed":
				s.nodes[0].Kill(t)
				time.Sleep(settleTime)
			default:
				s.isolate(0)
				s.requireIncomplete(1, 0, "QLEN mail", "PAUSE other out", "KICK other")
				time.Sleep(20 * time.Second)
			}

			c := s.c[1]
			c.Expect("5 5", "QLEN mail", "LLEN mail")
			require.Len(t, whole(t, c, "QPEEK", "mail", "9"), 5)
			s.requireComplete(1, "QSTAT mail FULL", "QSTAT none", "QTIMES mail", "QSCAN", "JSCAN", "JSCAN LATEST", "SHOW "+ids[0], "EXPORT JOBS 0")
			s.requireIncomplete(1, 0, "QPEEK mail 9 CLUSTER", "JSCAN CLUSTER", "SHOW "+ids[0]+" CLUSTER", "KICK other CLUSTER")
			c.Expect("1 1 out none", "DELJOB "+ids[0], "KICK mail", "PAUSE mail out", "PAUSE mail none")
			c.Expect("5 0 out", "QPURGE mail", "KICKJOB "+ids[1], "PAUSE paused out")

			if end == "silent" {
				s.reconnect(0)
			} else {
				s.restart(0)
			}
			time.Sleep(5 * time.Second)
			s.c[0].Expect("0 out", "QLEN mail", "PAUSE paused state LOCAL")
			s.waitEmpty()
		})
	}
}

// A client that never pauses gets no error and no wrong number from a rolling restart.
func TestRollingRestartIsInvisible(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.addAtEach("mail")
		for node := range s.nodes {
			c := s.nodes[(node+1)%3].Dial(t)
			done := make(chan struct{})
			replies := make(chan map[string]bool)
			go func() {
				seen := map[string]bool{}
				for {
					select {
					case <-done:
						replies <- seen
						return
					default:
						seen[fmt.Sprint(c.Pipeline("QLEN mail", "LLEN mail", "QPURGE none", "KICK none"))] = true
					}
				}
			}()
			time.Sleep(50 * time.Millisecond)
			s.nodes[node].Stop(t)
			time.Sleep(settleTime / 2)
			s.restart(node)
			time.Sleep(settleTime)
			close(done)
			require.Equal(t, map[string]bool{"[3 3 0 0]": true}, <-replies)
		}
	})
}

func TestOnlyCopyAtAMissingNodeIsAnError(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		servertest.RunVirtual(t, end, func(t *testing.T) {
			s := cluster(t, 3)
			shared := s.c[2].Job("sms", "shared")
			alone := s.c[2].Job("sms", "alone", "REPLICATE", "1", "DELAY", "600")
			result := s.c[2].Job("report", "a", "REPLICATE", "1", "KEEP", "600")
			s.c[2].Expect("1 1", "ACKJOB "+result, "ACKJOB "+s.c[2].Job("done", "a", "REPLICATE", "1"))
			time.Sleep(2 * settleTime)
			if end == "stopped" {
				s.nodes[2].Stop(t)
			} else {
				s.nodes[2].Kill(t)
			}
			time.Sleep(settleTime)

			check := func(at int) {
				s.requireIncomplete(at, 2, "QLEN sms", "LLEN sms", "QPEEK sms 9", "KICK sms", "SHOW "+alone, "DELJOB "+alone, "KICKJOB "+alone, "QSCAN",
					"JSCAN QUEUE sms", "EXPORT JOBS 0", "EXPORT JOBS 0 MATCH s*", "SHOW "+result, "EXPORT OTHER 0 MATCH report")
				s.requireComplete(at, "QLEN done", "QLEN report", "JSCAN QUEUE done", "EXPORT JOBS 0 MATCH d*", "SHOW "+shared, "PAUSE sms none")
			}
			check(0)
			s.nodes[0].Stop(t)
			s.requireIncomplete(1, 2, "QLEN done", "PAUSE done none") // the two may have all confirmed copies of a job
			s.restart(0)
			time.Sleep(2 * settleTime)
			check(0) // it has heard from the other node what the missing one had
		})
	}
}

// Under the majority rule, three of five nodes confirm each job.
func TestTwoOfFiveMayBeDownUnderTheMajorityRule(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := settledCluster(t, 5, true)
		s.addAtEach("mail")
		s.c[4].Job("pairs", "a", "REPLICATE", "2")
		time.Sleep(settleTime)
		s.nodes[3].Kill(t)
		s.nodes[4].Kill(t)
		time.Sleep(10 * time.Second)
		s.c[0].Expect("5", "QLEN mail")
		s.requireIncomplete(0, 4, "QLEN pairs")
	})
}

func TestDeletedResultsAndKeysDoNotReturnWithANode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		add := func(key string, options ...string) string {
			return s.c[1].Job("q", "a", append([]string{"UNIQUE", key, "FOR", "600"}, options...)...)
		}
		ids := []string{add("0", "KEEP", "600"), add("1"), add("2", "KEEP", "600"), add("3", "KEEP", "600")}
		s.c[1].Expect("3", "ACKJOB "+ids[0]+" "+ids[1]+" "+ids[3])
		time.Sleep(settleTime)
		s.nodes[0].Stop(t)
		s.c[1].Expect("1 2", "ACKJOB "+ids[2], "DELJOB "+strings.Join(ids[:3], " "))
		s.restart(0)
		time.Sleep(5 * time.Second)
		for key, id := range ids[:3] {
			require.Empty(t, s.state(0, id))
			require.NotEqual(t, id, add(fmt.Sprint(key)), "key %d", key)
		}
		require.Equal(t, "finished", s.state(0, ids[3]))
	})
}

// The node has nothing but a result and a key in its AOF.
func TestPurgedResultsAndKeysDoNotReturnWithANode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		id := s.c[1].Job("q", "a", "UNIQUE", "k", "FOR", "600", "KEEP", "600")
		s.c[1].Expect("1", "ACKJOB "+id)
		time.Sleep(settleTime)
		s.nodes[0].Stop(t)
		s.c[1].Expect("0", "QPURGE q")
		time.Sleep(settleTime)
		s.restart(0)
		time.Sleep(5 * time.Second)
		require.Empty(t, s.state(0, id))
		require.NotEqual(t, id, s.c[0].Job("q", "a", "UNIQUE", "k"))
	})
}

// The job's TTL ends while the node is down.
func TestNodeThatReturnsAgreesAboutFailuresAndExpiry(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		buried := s.c[1].Job("buried", "a", "TTL", "31", "RETRY", "5")
		kicked := s.c[1].Job("kicked", "a", "TTL", "10", "RETRY", "5")
		failed := s.c[1].Job("failed", "a")
		s.nodes[0].Stop(t)
		s.c[1].Do("GETJOB", "FROM", "failed")
		s.c[1].Expect("1 1", "BURY "+buried, "NACK "+failed+" REASON broken")
		time.Sleep(30*time.Second + 700*time.Millisecond)
		s.c[1].Expect("1", "KICK kicked")
		s.restart(0)
		time.Sleep(2 * time.Minute)
		require.Nil(t, s.c[0].Fields("SHOW", buried, "FULL", "LOCAL")["reason"])
		require.Equal(t, "queued", s.c[0].Fields("SHOW", kicked)["state"])
		shown := s.c[0].Fields("SHOW", failed, "FULL", "LOCAL")
		require.Contains(t, shown, "failed-at")
		require.Equal(t, "broken", shown["reason"])
	})
}

func TestFinishedJobShowsThePriorityThatANodeHasMissed(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		var ids []string
		for range 30 { // each job ranks its holders differently
			ids = append(ids, s.c[1].Job("q", "a", "KEEP", "600"))
		}
		s.c[1].Expect("30", "BURY "+strings.Join(ids, " "))
		time.Sleep(settleTime)
		s.nodes[0].Stop(t)
		for _, id := range ids {
			s.c[1].Expect("1 1", "PROMOTE "+id, "DELJOB "+id)
		}
		s.restart(0)
		time.Sleep(5 * time.Second)
		for _, id := range ids {
			require.EqualValues(t, 0, s.c[1].Fields("SHOW", id, "FULL")["priority"])
		}
	})
}

func TestHTTPAnswersAsUsualWhileANodeIsDown(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--http-port", "7780")
		ids := s.addAtEach("mail")
		s.c[0].Expect("1", "DELJOB "+ids[0])
		s.nodes[2].Stop(t)
		time.Sleep(settleTime)
		for _, r := range []struct {
			method, path, body string
			status             int
		}{
			{"GET", "queues", "", http.StatusOK},
			{"GET", "queues/mail", "", http.StatusOK},
			{"GET", "queues/none", "", http.StatusNotFound},
			{"GET", "jobs?queue=mail", "", http.StatusOK},
			{"GET", "jobs/" + ids[0], "", http.StatusNotFound},
			{"POST", "jobs/" + ids[0] + ":kick", "", http.StatusNotFound},
			{"POST", "jobs:delete", `{"ids": ["` + ids[0] + `", "` + ids[1] + `"]}`, http.StatusOK},
			{"POST", "queues/mail:pause", "", http.StatusOK},
			{"POST", "queues/mail:kick", "", http.StatusOK},
			{"POST", "queues/mail:purge", "", http.StatusOK},
		} {
			request, err := http.NewRequest(r.method, fmt.Sprintf("http://%v:7780/v1/%s", s.nodes[0].IP(), r.path), strings.NewReader(r.body))
			require.NoError(t, err)
			request.Header.Set("Content-Type", "application/json")
			response, err := servertest.HTTPClient(t).Do(request)
			require.NoError(t, err)
			text, err := io.ReadAll(response.Body)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			require.Equal(t, r.status, response.StatusCode, "%s: %s", r.path, text)
			require.NotContains(t, string(text), "incomplete", r.path)
		}
	})
}
