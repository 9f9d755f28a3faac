package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Each job counts once, whichever nodes hold it and whatever its state. Other queues go on.
func TestLimitsQuotaAtAnyNode(t *testing.T) {
	t.Parallel()
	for _, copies := range []string{"1", "2", "3"} {
		for setting, perJob := range map[string]int{"MAXJOBS": 1, "MAXBYTES": len(quotaBody)} {
			servertest.RunVirtual(t, setting+" REPLICATE "+copies, func(t *testing.T) {
				s := cluster(t, 3)
				var ids []string
				for _, c := range s.c {
					for _, delay := range []string{"0", "0", "3600", "3600"} {
						ids = append(ids, c.Job("q", quotaBody, "REPLICATE", copies, "DELAY", delay))
					}
					c.GetOne("q")
				}
				setQuota := func(jobs int) { s.c[1].Expect("OK", fmt.Sprint("QSET q ", setting, " ", jobs*perJob)) }
				setQuota(len(ids) - 2)
				s.awaitQuota(true)
				s.c[0].Job("other", quotaBody)
				setQuota(len(ids) + 2)
				s.awaitQuota(false)
				setQuota(len(ids) - 2)
				s.awaitQuota(true)
				for i, id := range ids[:8] {
					s.c[i/4].Expect("1", "ACKJOB "+id)
				}
				s.awaitQuota(false)
			})
		}
	}
}

const quotaBody = "ten bytes."

// awaitQuota waits until each node refuses a job for the queue q, or accepts it. Accepted ones are deleted.
func (s *testCluster) awaitQuota(full bool) {
	s.t.Helper()
	for i, c := range s.c {
		s.eventually(fmt.Sprint("node ", i, " finds the queue full: ", full), func() bool {
			reply := c.Do("ADDJOB", "q", quotaBody, "0", "REPLICATE", "1")
			if reply[0] == '+' {
				c.Expect("1", "DELJOB "+servertest.JobID(s.t, reply))
				return !full
			}
			servertest.Replied(s.t, "-MAXLEN the queue would exceed its quota ...", reply)
			return full
		})
	}
}

func TestLimitsGroupQuotaAtAnyNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 5)
		s.c[1].Expect("OK", "QSET q GROUPMAXJOBS 5")
		var id string
		for i, c := range s.c {
			id = c.Job("q", "job", "GROUP", "ann", "REPLICATE", strconv.Itoa(1+i%3), "DELAY", strconv.Itoa(i%2*3600))
		}
		for _, c := range s.c {
			servertest.Replied(t, "-MAXLEN the group would exceed ...", c.Do("ADDJOB", "q", "job", "0", "GROUP", "ann"))
			c.Job("q", "job", "GROUP", "bob")
		}
		s.c[s.leader()].Expect("1", "ACKJOB "+id)
		s.c[2].Job("q", "job", "GROUP", "ann")
	})
}

// A follow-up passes each quota and counts in it, unless its user cannot have work to continue.
func TestLimitsFollowUp(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		for node, c := range s.c {
			c.Expect("OK OK", "ACL SETUSER web on >pw ~q* +@produce", "ACL SETUSER worker on >pw ~q* +@produce +@consume")
			user := s.nodes[node].Dial(t)
			for i, quota := range []string{"MAXJOBS 1", "MAXBYTES 3", "GROUPMAXJOBS 1", "ORDERED MAXJOBS 1"} {
				q := fmt.Sprint("q", node, ":", i)
				c.Expect("OK", "QSET "+q+" "+quota)
				user.Expect("OK", "AUTH web pw")
				first := user.Job(q, "job", "FOLLOWUP")
				require.Regexp(t, "^-MAXLEN .* may run GETJOB", user.Do("ADDJOB", q, "job", "0", "FOLLOWUP"))
				user.Expect("OK QUEUED", "MULTI", "ADDJOB "+q+" job 0 FOLLOWUP")
				require.Contains(t, user.Do("EXEC"), "may run GETJOB")

				user.Expect("OK", "AUTH worker pw")
				user.Job(q, "job", "FOLLOWUP", "UNIQUE", "key")
				user.Expect("OK QUEUED QUEUED", "MULTI", "ADDJOB "+q+" job 0 FOLLOWUP", "ACKJOB "+first)
				require.Regexp(t, `^\*2\r\n\+D-\S+\r\n:1`, user.Do("EXEC"))
				servertest.Replied(t, "-MAXLEN ...", user.Do("ADDJOB", q, "job", "0"))
			}
		}
		require.Contains(t, s.c[0].Do("SCHEDULE", "s", "@daily", "q", "job", "0", "FOLLOWUP"), "leave out FOLLOWUP")
	})
}

// countExpired returns the sum of the nodes' counters.
func (s *testCluster) countExpired() (sum int) {
	for _, c := range s.c {
		sum += c.InfoNumber("total_jobs_expired")
	}
	return sum
}

// loggedExpired returns how many expired jobs of a queue the logs report.
func loggedExpired(t *testing.T, list []*servertest.Server, queue string) (sum int) {
	for _, p := range list {
		for line := range strings.Lines(p.Log.String()) {
			reportsEnd := strings.Contains(line, "expired unfinished") || strings.Contains(line, "dead jobs have reached the end")
			if _, count, ok := strings.Cut(line, " queue="+queue+" jobs="); ok && reportsEnd {
				n, err := strconv.Atoi(strings.TrimSpace(count))
				require.NoError(t, err, line)
				sum += n
			}
		}
	}
	return sum
}

// Queued, leased and dead jobs expire. The counters and the logs of all nodes together have each once.
func TestLimitsExpiryCountsOnce(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--default-onexpire", "drop")
		s.c[0].Expect("OK", "QSET limited FAIR")
		queues := []string{"plain", "limited"}
		for _, queue := range queues {
			for i, c := range s.c {
				add := func() string { return c.Job(queue, "job", "TTL", "4", "RETRY", "60", "REPLICATE", fmt.Sprint(i+1)) }
				c.Do("BURY", add())
				add()
				add()
				c.Do("GETJOB", "NOHANG", "FROM", queue)
			}
		}
		s.waitEmpty()
		require.Equal(t, 18, s.countExpired())
		for _, p := range s.nodes {
			p.Stop(t)
		}
		for _, queue := range queues {
			require.Equal(t, 9, loggedExpired(t, s.nodes, queue), queue)
		}
	})
}

// Expired jobs are dead at each holder, also at one that was down at the time, and after a restart of all. KICK brings each back
// once. A job that was acknowledged while that holder was down stays finished.
func TestLimitsKeepExpiredJobs(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		directives := []string{"--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb"}
		s := cluster(t, 3, directives...)
		s.c[0].Expect("OK", "QSET q TTL 4 RETRY 60 ONEXPIRE dead")
		var ids []string
		for _, c := range s.c {
			ids = append(ids, c.Job("q", "kept"))
		}
		done := s.c[0].Job("q", "done")
		s.nodes[2].Kill(t)
		s.c[0].Expect("1", "ACKJOB "+done)
		awaitDead := func(clients []*servertest.Client) {
			t.Helper()
			for _, c := range clients {
				for _, id := range ids {
					s.eventually("the job is dead", func() bool {
						job := c.Fields("SHOW", id, "FULL", "LOCAL")
						return job["state"] == "dead" && job["reason"] == "expired"
					})
				}
			}
		}
		awaitDead(s.c[:2])
		s.restart(2)
		awaitDead(s.c)

		for _, p := range s.nodes {
			p.Kill(t)
		}
		for i := range s.nodes {
			s.restart(i)
		}
		servertest.Whole(t, s.c...)
		awaitDead(s.c)
		s.waitGone(done)
		require.Equal(t, int64(len(ids)), whole(t, s.c[2], "KICK", "q", "COUNT", "100", "CLUSTER"))
		var got []string
		for _, c := range s.c {
			id := c.GetOne("q").ID
			c.Expect("1", "ACKJOB "+id)
			got = append(got, id)
		}
		require.ElementsMatch(t, ids, got)
		s.waitEmpty()
	})
}
