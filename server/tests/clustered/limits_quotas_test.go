//go:build integration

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
			t.Run(setting+" REPLICATE "+copies, func(t *testing.T) {
				t.Parallel()
				s := cluster(t, 3)
				var ids []string
				for _, c := range s.c {
					for _, delay := range []string{"0", "0", "3600", "3600"} {
						ids = append(ids, c.Job("q", quotaBody, "REPLICATE", copies, "DELAY", delay))
					}
					getOne(t, c, "q")
				}
				setQuota := func(jobs int) { requireReplies(t, s.c[1], "OK", fmt.Sprint("QSET q ", setting, " ", jobs*perJob)) }
				setQuota(len(ids) - 2)
				s.awaitQuota(true)
				s.c[0].Job("other", quotaBody)
				setQuota(len(ids) + 2)
				s.awaitQuota(false)
				setQuota(len(ids) - 2)
				s.awaitQuota(true)
				for i, id := range ids[:8] {
					requireReplies(t, s.c[i/4], "1", "ACKJOB "+id)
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
				requireReplies(s.t, c, "1", "DELJOB "+jobID(s.t, reply))
				return !full
			}
			servertest.Replied(s.t, "-MAXLEN the queue would exceed its quota ...", reply)
			return full
		})
	}
}

func TestLimitsGroupQuotaAtAnyNode(t *testing.T) {
	t.Parallel()
	s := cluster(t, 5)
	requireReplies(t, s.c[1], "OK", "QSET q GROUPMAXJOBS 5")
	var id string
	for i, c := range s.c {
		id = c.Job("q", "job", "GROUP", "ann", "REPLICATE", strconv.Itoa(1+i%3), "DELAY", strconv.Itoa(i%2*3600))
	}
	for _, c := range s.c {
		servertest.Replied(t, "-MAXLEN the group would exceed ...", c.Do("ADDJOB", "q", "job", "0", "GROUP", "ann"))
		c.Job("q", "job", "GROUP", "bob")
	}
	requireReplies(t, s.c[s.leader()], "1", "ACKJOB "+id)
	s.c[2].Job("q", "job", "GROUP", "ann")
}

// A follow-up passes each quota and counts in it, unless its user cannot have work to continue.
func TestLimitsFollowUp(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	for node, c := range s.c {
		requireReplies(t, c, "OK OK", "ACL SETUSER web on >pw ~q* +@produce", "ACL SETUSER worker on >pw ~q* +@produce +@consume")
		user := s.nodes[node].Dial(t)
		for i, quota := range []string{"MAXJOBS 1", "MAXBYTES 3", "GROUPMAXJOBS 1", "ORDERED MAXJOBS 1"} {
			q := fmt.Sprint("q", node, ":", i)
			requireReplies(t, c, "OK", "QSET "+q+" "+quota)
			requireReplies(t, user, "OK", "AUTH web pw")
			first := user.Job(q, "job", "FOLLOWUP")
			require.Regexp(t, "^-MAXLEN .* may run GETJOB", user.Do("ADDJOB", q, "job", "0", "FOLLOWUP"))
			requireReplies(t, user, "OK QUEUED", "MULTI", "ADDJOB "+q+" job 0 FOLLOWUP")
			require.Contains(t, user.Do("EXEC"), "may run GETJOB")

			requireReplies(t, user, "OK", "AUTH worker pw")
			user.Job(q, "job", "FOLLOWUP", "UNIQUE", "key")
			requireReplies(t, user, "OK QUEUED QUEUED", "MULTI", "ADDJOB "+q+" job 0 FOLLOWUP", "ACKJOB "+first)
			require.Regexp(t, `^\*2\r\n\+D-\S+\r\n:1`, user.Do("EXEC"))
			servertest.Replied(t, "-MAXLEN ...", user.Do("ADDJOB", q, "job", "0"))
		}
	}
	require.Contains(t, s.c[0].Do("SCHEDULE", "s", "@daily", "q", "job", "0", "FOLLOWUP"), "leave out FOLLOWUP")
}

// countExpired returns the sum of the nodes' counters.
func (s *testCluster) countExpired() (sum int) {
	for _, c := range s.c {
		sum += infoNumber(s.t, c, "total_jobs_expired")
	}
	return sum
}

// loggedExpired returns how many expired jobs of a queue the logs report.
func loggedExpired(t *testing.T, list []*servertest.Process, queue string) (sum int) {
	for _, p := range list {
		for line := range strings.Lines(p.Log()) {
			if _, count, ok := strings.Cut(line, " queue="+queue+" jobs="); ok && strings.Contains(line, "expired unfinished") {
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
	t.Parallel()
	list := startProcesses(t, 3)
	s := dialAll(t, list)
	requireReplies(t, s.c[0], "OK", "QSET limited FAIR")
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
	for _, p := range list {
		require.Zero(t, p.Terminate(t))
	}
	for _, queue := range queues {
		require.Equal(t, 9, loggedExpired(t, list, queue), queue)
	}
}
