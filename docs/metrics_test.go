//go:build integration

package docs

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// take gets a job and acknowledges it.
func take(t *testing.T, c *servertest.Client, queue string) {
	t.Helper()
	got := servertest.Decode(t, c.Do("GETJOB", "FROM", queue)).([]any)
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", got[0].([]any)[1].(string)))
}

// fail gets a job and gives it back for some hours.
func fail(t *testing.T, c *servertest.Client, queue string) {
	t.Helper()
	got := servertest.Decode(t, c.Do("GETJOB", "FROM", queue)).([]any)
	require.Equal(t, ":1\r\n", c.Do("NACK", got[0].([]any)[1].(string), "DELAY", "10000"))
}

// The alert about failures lasts while the jobs back off. It ignores a single failure, and a few among many successes.
func TestFailureAlert(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	a := nodes[0].Dial(t)
	b := nodes[1].Dial(t)
	p := watch(t, a, b)
	work := func(c *servertest.Client, queue string, jobs int, end func(*testing.T, *servertest.Client, string)) {
		for range jobs {
			c.Job(queue, "x", "REPLICATE", "1")
			end(t, c, queue)
		}
	}
	// await waits until both nodes have these totals.
	await := func(queue string, done, failed int) {
		want := fmt.Sprintf(" done %d failed %d ", done, failed)
		for _, c := range []*servertest.Client{a, b} {
			servertest.Until(t, queue+want, testTimeout, func() bool {
				return strings.Contains(fmt.Sprint(servertest.Decode(t, c.Do("QSTAT", queue, "CLUSTER"))), want)
			})
		}
	}
	work(a, "once", 1, fail)
	work(a, "busy", 100, take)
	work(b, "busy", 5, fail) // all that this node sees of the queue
	await("once", 0, 1)
	await("busy", 100, 5)
	p.pass(10 * time.Minute)
	p.fires()

	work(b, "mail", 5, fail)
	await("mail", 0, 5)
	p.pass(time.Minute)
	p.fires()
	for _, span := range []time.Duration{2 * time.Minute, 30 * time.Minute} {
		p.pass(span)
		p.firesFor("DisqoQueueFails", "mail")
	}
	work(a, "mail", 10, take)
	await("mail", 10, 5)
	p.pass(time.Minute)
	p.fires()
	p.check()
}

// The alert about join lasts until the node has a peer.
func TestNotJoinedAlert(t *testing.T) {
	t.Parallel()
	stranger := servertest.Start(t, "--cluster-name", "another")
	srv := servertest.Start(t, "--http-port", "any", "--join", "127.0.0.1:7711@"+stranger.Dial(t).Info("cluster", "cluster_bus_port"))
	c := srv.Dial(t)
	require.Equal(t, "1", c.Info("cluster", "cluster_unjoined"))
	p := watch(t, c)
	p.pass(time.Minute)
	p.fires()
	p.pass(2 * time.Minute)
	p.fires("DisqoNotJoined")
	servertest.Join(t, srv, servertest.Start(t))
	p.await("disqo_cluster_unjoined 0")
	p.pass(time.Minute)
	p.fires()
	p.check()
}

// The alert about a backlog is about what is delivered, not about who waits.
func TestBacklogAlert(t *testing.T) {
	t.Parallel()
	const backlog = "DisqoBacklogWithoutConsumers"
	start := func(t *testing.T, jobs int, body string) (*servertest.Server, *servertest.Client, *prometheus) {
		srv := servertest.Start(t, "--http-port", "any")
		c := srv.Dial(t)
		for range jobs {
			c.Job("mail", body, "REPLICATE", "1")
		}
		return srv, c, watch(t, c)
	}
	t.Run("nobody comes, then somebody does", func(t *testing.T) {
		t.Parallel()
		_, c, p := start(t, 20, "x")
		p.pass(9 * time.Minute)
		p.fires()
		p.pass(8 * time.Minute)
		p.fires(backlog)
		take(t, c, "mail")
		p.pass(time.Minute)
		p.fires()
		p.check()
	})
	t.Run("the only job is replaced again and again", func(t *testing.T) {
		t.Parallel()
		_, _, p := start(t, 0, "")
		p.add(`disqo_queue_oldest_job_age_seconds{queue="mail"}`, int(17*time.Minute/scrapeEvery), func(int) string { return "30" })
		p.pass(9 * time.Minute)
		p.fires()
		p.pass(8 * time.Minute)
		p.fires(backlog)
		p.check()
	})
	t.Run("consumers are busy whenever somebody looks", func(t *testing.T) {
		t.Parallel()
		_, c, p := start(t, 20, "x")
		for range 8 {
			p.pass(4 * time.Minute)
			p.fires()
			take(t, c, "mail")
		}
		p.check()
	})
	t.Run("consumers wait for a queue that is paused", func(t *testing.T) {
		t.Parallel()
		srv, c, p := start(t, 1, "x")
		require.Equal(t, "+out\r\n", c.Do("PAUSE", "mail", "out"))
		srv.Dial(t).Send(string(servertest.Command("GETJOB", "FROM", "mail")))
		servertest.Until(t, "it waits", testTimeout, func() bool { return c.Info("clients", "blocked_clients") == "1" })
		p.pass(17 * time.Minute)
		p.fires(backlog)
		p.check()
	})
	t.Run("consumers go away before they have a job", func(t *testing.T) {
		t.Parallel()
		srv, c, p := start(t, 1, strings.Repeat("x", 4<<20-1000))
		for i := range 8 {
			gone := srv.Dial(t)
			gone.Send(string(servertest.Command("GETJOB", "FROM", "mail")))
			_, err := io.ReadFull(gone.Conn, make([]byte, 1000))
			require.NoError(t, err)
			require.NoError(t, gone.Conn.Close())
			servertest.Until(t, "the job is back", testTimeout, func() bool { return c.Info("stats", "total_jobs_returned") == strconv.Itoa(i+1) })
			p.pass(3 * time.Minute)
		}
		p.fires(backlog)
		p.check()
	})
	t.Run("the rate is slow", func(t *testing.T) {
		t.Parallel()
		_, c, p := start(t, 2, "x")
		require.Equal(t, "+OK\r\n", c.Do("QSET", "mail", "RATE", "1", "3600"))
		take(t, c, "mail")
		p.pass(30 * time.Minute)
		p.fires()
		p.check()
	})
	t.Run("consumers are at another node", func(t *testing.T) {
		t.Parallel()
		nodes := servertest.Cluster(t, 2, "--http-port", "any")
		a := nodes[0].Dial(t)
		b := nodes[1].Dial(t)
		for range 200 {
			a.Job("mail", "x", "REPLICATE", "1")
		}
		p := watch(t, a, b)
		for range 8 {
			p.pass(3 * time.Minute)
			p.fires()
			take(t, b, "mail")
		}
		require.NotEqual(t, ":0\r\n", a.Do("QLEN", "mail"))
		p.check()
	})
}

// The other alerts fire when they should, and not before.
func TestAlerts(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any", "--maxmemory", "64mb")
	c := nodes[0].Dial(t)
	other := nodes[1].Dial(t)
	p := watch(t, c, other)
	id := c.Job("mail", strings.Repeat("x", 850<<10), "REPLICATE", "1")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "maxmemory", "1mb"))
	p.await(`disqo_refuses_new_jobs{cause="memory"} 1`)
	p.pass(5 * time.Minute)
	p.fires("DisqoRefusesJobs")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "maxmemory", "64mb"))
	servertest.Until(t, "both accept jobs", testTimeout, func() bool {
		return c.Info("memory", "refusal_cause") == "none" && other.Info("memory", "refusal_cause") == "none"
	})
	used, err := strconv.Atoi(c.Info("memory", "admission_used"))
	require.NoError(t, err)
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "maxmemory", strconv.Itoa(used*100/64))) // 85 % of the limit for new jobs
	p.pass(7 * time.Minute)
	p.fires("DisqoMemoryNearlyFull")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	p.pass(5 * time.Minute)
	p.fires()
	require.Equal(t, ":1\r\n", c.Do("BURY", c.Job("mail", "x", "REPLICATE", "1")))
	p.pass(5 * time.Minute)
	p.fires("DisqoJobsDie")
	p.pass(15 * time.Minute)
	p.fires()
	id = other.Self().ID
	nodes[1].Stop(t)
	servertest.Until(t, "the link is down", testTimeout, func() bool { return strings.Contains(p.nodes[0].scrape(t), `disqo_peer_link_up{peer="`+id+`"} 0`) })
	p.pass(5 * time.Minute)
	p.fires("DisqoDown", "DisqoPeerLost")
	p.check()
}

// The alert about expired jobs fires also if their queue is new, gone, or was never scraped.
// An expired job is dead, so the alert about dead jobs fires with it.
func TestExpiryAlert(t *testing.T) {
	t.Parallel()
	const alert = "DisqoJobsExpire"
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	p := watch(t, c)
	expired := 0
	expire := func(queue string) {
		c.Job(queue, "x", "TTL", "1", "REPLICATE", "1")
		expired++
		p.await(`disqo_job_events_total{event="expired"} ` + strconv.Itoa(expired))
	}
	ends := func() {
		p.pass(16 * time.Minute)
		p.fires()
	}
	ends()
	for range 2 { // first the queue is new, then it is not
		expire("mail")
		p.pass(time.Minute)
		p.firesFor(alert, "mail", "DisqoJobsDie")
		ends()
	}
	expire("brief")
	p.pass(scrapeEvery)
	require.Equal(t, "+OK\r\n", c.Do("DEBUG", "FLUSHALL"))
	p.pass(10 * time.Minute)
	p.firesFor(alert, "brief", "DisqoJobsDie")
	ends()
	expire("unseen")
	require.Equal(t, "+OK\r\n", c.Do("DEBUG", "FLUSHALL"))
	p.pass(time.Minute)
	p.firesFor(alert, "", "DisqoJobsDie")
	ends()
	p.check()
}

func TestAlertsOfSettings(t *testing.T) {
	t.Parallel()
	start := func(t *testing.T, settings ...string) (*servertest.Client, *prometheus) {
		c := servertest.Start(t, "--http-port", "any").Dial(t)
		require.Equal(t, "+OK\r\n", c.Do(append([]string{"QSET", "mail"}, settings...)...))
		return c, watch(t, c)
	}
	for _, quota := range []string{"MAXJOBS", "MAXBYTES"} {
		t.Run(quota, func(t *testing.T) {
			t.Parallel()
			c, p := start(t, quota, "10")
			for range 8 {
				c.Job("mail", "x", "DELAY", "10000")
			}
			p.pass(10 * time.Minute)
			p.fires()
			id := c.Job("mail", "x", "DELAY", "10000")
			p.pass(6 * time.Minute)
			p.firesFor("DisqoQuotaNearlyUsed", "mail")
			require.Equal(t, ":1\r\n", c.Do("DELJOB", id))
			p.pass(time.Minute)
			p.fires()
			p.check()
		})
	}
	t.Run("BREAKER", func(t *testing.T) {
		t.Parallel()
		c, p := start(t, "BREAKER", "1", "3600")
		id := c.Job("mail", "x")
		require.Contains(t, c.Do("GETJOB", "FROM", "mail"), id)
		require.Equal(t, ":1\r\n", c.Do("NACK", id))
		p.pass(9 * time.Minute)
		p.fires()
		p.pass(2 * time.Minute)
		p.firesFor("DisqoBreakerOpen", "mail")
		require.Equal(t, ":1\r\n", c.Do("QUNSET", "mail"))
		take(t, c, "mail")
		p.pass(6 * time.Minute)
		p.fires()
		p.check()
	})
}

// Each expression of the Grafana dashboard finds something, when there is something.
func TestPanels(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any", "--maxmemory", "64mb")
	c := nodes[0].Dial(t)
	work := func() {
		for range 10 {
			c.Job("mail", "x", "REPLICATE", "2", "SYNC", "2")
		}
		take(t, c, "mail")
		fail(t, c, "mail")
	}
	p := watch(t, c, nodes[1].Dial(t))
	require.Equal(t, "+OK\r\n", c.Do("QSET", "limited", "ACTIVE", "1", "MAXJOBS", "10", "MAXBYTES", "1kb"))
	c.Job("limited", "x")
	c.Job("limited", "x")
	c.Do("GETJOB", "FROM", "limited")
	p.await(`disqo_queue_waits_for{queue="limited",reason="active"} 1`)
	p.await(`disqo_queue_quota_used_bytes{queue="limited"} 2`)
	work() // a command has series from its first call on
	p.pass(10 * time.Minute)
	work()
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "maxmemory", "1kb"))
	require.Regexp(t, "^-OOM", c.Do("ADDJOB", "mail", "x", "0"))
	servertest.Until(t, "the link was measured", testTimeout, func() bool {
		return regexp.MustCompile(`(?m)^disqo_peer_round_trip_seconds\{.*\} [0.]*[1-9]`).MatchString(p.nodes[0].scrape(t))
	})
	p.pass(scrapeEvery)
	p.showsPanels("grafana.json", 20)
	p.check()
}

// What a broker says is as Prometheus wants it, whatever its queues are called, and
// the configuration that alerts.yml asks for is one.
func TestPrometheusTakesIt(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	for _, name := range []string{"mail", "", "\xff", `"\xff"`, "a\nb", "\x00"} {
		c.Job(name, "x", "REPLICATE", "1")
	}
	promtool(t, strings.NewReader(watch(t, c).nodes[0].scrape(t)), "check", "metrics")

	rules, err := os.ReadFile("alerts.yml")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "alerts.yml"), rules, 0o600))
	config := bytes.Join(regexp.MustCompile(`(?m)^#     .*$`).FindAll(rules, -1), []byte("\n"))
	config = regexp.MustCompile(`(?m)^#     `).ReplaceAll(config, nil)
	require.Contains(t, string(config), "job_name: disqo\n")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), config, 0o600))
	promtool(t, nil, "check", "config", filepath.Join(dir, "prometheus.yml"))
}
