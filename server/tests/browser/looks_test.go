//go:build integration

package browser

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
)

// queueLoad describes the jobs and consumers of a queue.
type queueLoad struct {
	name    string
	body    string
	rate    float64 // jobs per second
	options []any
	worker  string  // the name of its process; "": there is none
	fails   float64 // share of the deliveries that end with a NACK
}

var loads = []queueLoad{
	{"mail", `{"to":"ada@example.com","template":"welcome"}`, 30, []any{"PRIORITY", 100}, "app-1:4711:worker", 0},
	{"thumbnails", `{"image":"s3://photos/4711.jpg","sizes":[64,256,1024]}`, 12, nil, "media-1:902:resize", 0},
	{"webhooks", `{"url":"https://example.com/hook","event":"order.paid"}`, 9, []any{"MAXTRIES", 2, "BACKOFF", 1, 20}, "app-1:4711:worker", 0.15},
	{"reports", `{"report":"monthly","customer":42}`, 0.6, []any{"DELAY", 90}, "app-1:4711:worker", 0},
	{"imports", `{"file":"catalogue.csv"}`, 1.5, nil, "", 0},
	{"payments", `{"charge":"ch_3Nf8","amount":4200,"currency":"eur"}`, 0.5, []any{"BACKOFF", 20, 600}, "app-2:3318:billing", 0},
	{"billing", `{"invoice":"2026-1129"}`, 0.8, []any{"RETRY", 600}, "app-2:3318:billing", 0},
}

// outage is the reason with which all payments fail.
const outage = `KeyError: 'customer_id'
Traceback (most recent call last):
  File "/app/shop/tasks.py", line 88, in charge
    customer = gateway.customer(payment)
  File "/app/shop/gateway.py", line 31, in customer
    return self.customers[payment["customer_id"]]
KeyError: 'customer_id'`

// run adds and consumes jobs until ctx ends. It sends errors to failed.
func (q *queueLoad) run(ctx context.Context, wg *sync.WaitGroup, failed chan<- error, addr string, rng *rand.Rand) {
	client := func() *redis.Client {
		return redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, ClientName: q.worker, ReadTimeout: time.Minute})
	}
	wg.Go(func() {
		c := client()
		defer func() { _ = c.Close() }()
		due := 0.0
		ticker := time.NewTicker(50 * time.Millisecond)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			for due += q.rate * 0.05; due >= 1; due-- {
				if err := c.Do(ctx, append([]any{"ADDJOB", q.name, q.body, 0}, q.options...)...).Err(); err != nil && ctx.Err() == nil {
					failed <- err
					return
				}
			}
		}
	})
	if q.worker == "" {
		return
	}
	wg.Go(func() {
		c := client()
		defer func() { _ = c.Close() }()
		for ctx.Err() == nil {
			// The consumer waits at the broker, also while the queue is paused.
			jobs, err := c.Do(ctx, "GETJOB", "TIMEOUT", 500, "COUNT", 5, "FROM", q.name).Slice()
			if err != nil && !errors.Is(err, redis.Nil) {
				if ctx.Err() == nil {
					failed <- err
				}
				return
			}
			for _, j := range jobs {
				id := j.([]any)[1]
				switch {
				case q.name == "payments":
					c.Do(ctx, "NACK", id, "REASON", outage)
				case rng.Float64() < q.fails:
					c.Do(ctx, "NACK", id, "REASON", "503 Service Unavailable")
				default:
					c.Do(ctx, "ACKJOB", id)
				}
			}
		}
	})
}

// addCustomer adds the jobs of one customer, in all states. It returns the IDs of one that has a result, and of one that is running.
func addCustomer(t *testing.T, c, worker *servertest.Client) (done, running string) {
	t.Helper()
	const job = `{"job_class":"%s","job_id":"5a75e572-8895-4bea-8bcf-a927de67a1f9","queue_name":"exports","arguments":[{"_aj_globalid":"gid://shop/User/42"},{"to":"zoe@example.com","format":"pdf"}],"executions":0}`
	done = worker.Job("exports", fmt.Sprintf(job, "StatementJob"), "KEEP", "86400", "UNIQUE", "statement-42")
	require.Equal(t, "+OK\r\n", worker.Do("CLIENT", "SETNAME", "app-2:3340:exports"))
	require.Contains(t, worker.Do("GETJOB", "FROM", "exports"), done)
	require.Equal(t, ":1\r\n", worker.Do("ACKJOB", done, "RESULT", `{"file":"s3://statements/42.pdf","pages":12}`))
	running = worker.Job("exports", fmt.Sprintf(job, "ArchiveJob"), "RETRY", "3600")
	require.Regexp(t, "^:", worker.Do("WORKING", lease(t, worker, "exports"), "PROGRESS", "42% (840 of 2,000 files)"))
	c.Job("mail", `{"to":"zoe@example.com","template":"reminder"}`, "DELAY", "7200")
	bury(t, c, c.Job("mail", `{"to":"zoe@example.com","template":"invoice"}`, "DELAY", "60"), "REASON", "552 Mailbox full")
	c.Job("imports", `{"file":"contacts.csv","owner":"zoe@example.com"}`)
	return done, running
}

// All views fit a desktop and a phone while a cluster is under load.
func TestLooks(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--http-port", "any", "--appendonly", "yes", "--maxmemory", "64mb", "--slowlog-log-slower-than", "150")
	c := nodes[0].Dial(t)
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	t.Cleanup(stop)
	for _, reason := range []string{"410 Gone", "410 Gone", "410 Gone", "x509: certificate has expired"} {
		bury(t, c, c.Job("webhooks", `{"url":"https://example.org/hook","event":"order.refunded"}`, "MAXTRIES", "2"), "REASON", reason)
	}
	setSchedule(t, c, "nightly-report", "CRON_TZ=Europe/Berlin 30 3 * * *", "reports", `{"report":"daily"}`, "0", "RETRY", "3600", "CATCHUP")
	failed := make(chan error, 2*len(loads))
	rng := seed.Rand(t)
	for i := range loads {
		loads[i].run(ctx, &load, failed, c.Conn.RemoteAddr().String(), rng)
	}
	require.Equal(t, "+out\r\n", c.Do("PAUSE", "billing", "out"))
	servertest.Until(t, "there is a backlog", waitTimeout, func() bool { return c.Do("QLEN", "imports") != ":0\r\n" && c.Do("QLEN", "billing") != ":0\r\n" })
	id, running := addCustomer(t, c, nodes[1].Dial(t))
	setSettings(t, c, "tenants:*", "RATE", "1", "3600", "GROUPACTIVE", "1", "MAXJOBS", "15", "MAXBYTES", "1mb", "ONEXPIRE", "dead")
	setSettings(t, c, "mail", "MAXTRIES", "5", "BACKOFF", "1", "3600", "BREAKER", "20", "60")
	for i := range 12 {
		c.Job("tenants:sync", `{"sync":"contacts"}`, "GROUP", fmt.Sprint("customer-", i%4))
	}
	require.Contains(t, c.Do("GETJOB", "FROM", "tenants:sync"), "contacts")
	c.Job("reminders", "x", "TTL", "1")
	var payments []string
	servertest.Until(t, "a payment has failed", waitTimeout, func() bool {
		payments = jobsIn(t, c, "payments", "retrying")
		return len(payments) > 0
	})
	views := []struct{ name, hash, sees string }{
		{"expired", "#/", "Jobs have expired"},
		{"overview", "#/", "failing for"},
		{"retrying", "#/queue/payments/retrying", "Latest error"},
		{"failure", jobView(payments[0]), "Traceback"},
		{"groups", "#/queue/tenants%3Async/groups", "customer-3"},
		{"settings", "#/settings", "tenants:*"},
		{"form", "#/settings", "Limits of each group"},
		{"queue", "#/queue/webhooks/dead", "410 Gone"},
		{"search", "#/search/zoe%40example.com", "5 jobs"},
		{"job", jobView(id), `"pages": 12`},
		{"progress", jobView(running), "840 of 2,000"},
		{"leased", "#/queue/exports/active", "840 of 2,000"},
		{"finished", "#/queue/exports/finished", "42.pdf"},
		{"workers", "#/workers", "ArchiveJob"},
		{"schedules", "#/schedules", "nightly-report"},
		{"clients", "#/clients", "getjob"},
		{"slowlog", "#/slowlog", "Commands that took longer than"},
		{"aof", "#/aof", "batches written"},
		{"config", "#/config", "appendfsync"},
	}
	for _, look := range []struct {
		name          string
		width, height int64
		phone         bool
	}{{"desktop", 1280, 860, false}, {"phone", 390, 844, true}} {
		b := open(t, c, "", false)
		b.until("document.body.innerText.split('maxmemory 64 MiB').length === 4") // all nodes show their memory
		b.allow("404")                                                            // a worker's job may end before the page has read it
		b.resize(look.width, look.height, look.phone)
		for _, v := range views {
			b.visit(v.hash)
			if v.name == "form" {
				b.clickInRow("tenants:*", "button")
			}
			b.see(v.sees)
			b.until("!document.body.innerText.includes('Loading')")
			require.LessOrEqual(t, b.eval("document.documentElement.scrollWidth"), float64(look.width), "%s is wider than the %s", v.name, look.name)
			if label := map[string]string{"expired": "Dismiss", "form": "Cancel"}[v.name]; label != "" {
				b.click(label)
			}
		}
	}
	select {
	case err := <-failed:
		require.NoError(t, err)
	default:
	}
}
