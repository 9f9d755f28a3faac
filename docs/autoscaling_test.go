//go:build integration

package docs

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// scalesFor says how many jobs the documented query counts now.
func (p *prometheus) scalesFor(jobs int) {
	p.pass(scrapeEvery)
	p.value(autoscalingQuery(p.t), object{"labels": "{}", "value": jobs})
}

// cannotScale says that the documented query has no result now.
func (p *prometheus) cannotScale() {
	p.pass(scrapeEvery)
	p.value(autoscalingQuery(p.t))
}

// awaitJobs waits until the nodes have so many queued and leased jobs of the queue mail, because jobs take time to move.
func (p *prometheus) awaitJobs(queued, leased int) {
	p.t.Helper()
	total := func(series string) (sum int) {
		line := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\d+)$`)
		for _, n := range p.nodes {
			if m := line.FindStringSubmatch(n.scrape(p.t)); m != nil {
				sum += count(p.t, m[1], "")
			}
		}
		return sum
	}
	servertest.Until(p.t, fmt.Sprintf("%d jobs are queued and %d leased", queued, leased), testTimeout, func() bool {
		return total(`disqo_queue_jobs{queue="mail",state="queued"}`) == queued &&
			total(`disqo_queue_cluster_jobs{queue="mail",state="active"}`) == leased
	})
}

// On three nodes, the query counts each job that needs a handler once.
func TestAutoscaling(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--http-port", "any", "--cluster-node-timeout", "4000")
	a := nodes[0].Dial(t)
	b := nodes[1].Dial(t)
	c := nodes[2].Dial(t)
	p := watch(t, a, b, c)
	add := func(to *servertest.Client, queue string, options ...string) {
		to.Job(queue, "x", append([]string{"REPLICATE", "3", "RETRY", "3600"}, options...)...)
	}
	p.scalesFor(0) // no series yet
	add(a, "other")
	add(a, "mail", "DELAY", "10000")
	p.scalesFor(0)
	for range 4 {
		add(a, "mail")
	}
	p.scalesFor(4)

	var ids []string
	for _, worker := range []*servertest.Client{a, a, b, c} {
		ids = append(ids, worker.GetOne("mail").ID)
	}
	p.awaitJobs(0, 4)
	p.scalesFor(4) // the workers are busy, and the queue is empty
	require.Equal(t, ":1\r\n", a.Do("NACK", ids[0], "DELAY", "10000"))
	require.Equal(t, ":1\r\n", b.Do("BURY", ids[2]))
	p.awaitJobs(0, 2)
	p.scalesFor(2)

	add(b, "default")
	add(b, "mail")
	p.awaitJobs(1, 2)
	p.scalesFor(4)
	pause := func(mode string) {
		for _, n := range []*servertest.Client{a, b, c} {
			require.Equal(t, "+"+mode+"\r\n", n.Do("PAUSE", "mail", mode))
		}
	}
	pause("in")
	p.scalesFor(4)
	pause("all")
	p.scalesFor(3)
	pause("none")

	add(a, "mail")
	nodes[0].Stop(t) // with a queued and a leased job
	p.awaitJobs(2, 2)
	p.scalesFor(5)
	nodes[1].Stop(t)
	nodes[2].Stop(t)
	p.cannotScale()
	p.check()
}

// A long job counts after its empty queue has disappeared.
func TestAutoscalingWithLongJob(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t, "--http-port", "any")
	c := srv.Dial(t)
	p := watch(t, c)
	id := c.Job("mail", "x", "RETRY", "3600")
	c.GetOne("mail")
	srv.Advance(10 * time.Minute)
	require.Nil(t, c.Fields("QSTAT", "mail"))
	p.scalesFor(1)
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	srv.Advance(10 * time.Minute)
	p.scalesFor(0)
	p.check()
}

// Among too many queues, one without series may have jobs all the same.
func TestAutoscalingWithManyQueues(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	p := watch(t, c)
	for i := range 501 {
		c.Job(fmt.Sprint("unused", i), "x")
	}
	p.await("disqo_queues_not_listed 1")
	p.cannotScale()
	// promtool would take many seconds to load the series that the query does not read.
	maps.DeleteFunc(p.series, func(series string, _ []string) bool { return strings.Contains(series, `queue="unused`) })
	p.check()
}
