package jobtests

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

const day = 24 * time.Hour

// nacks returns a client and the NACK commands that it sends, with blanks between all parts.
func nacks(t *testing.T, addr string) (*client.Client, <-chan string) {
	sent := make(chan string, 100)
	return refusing(t, addr, func(request string) string {
		if strings.Contains(request, "NACK") {
			report, _ := cutFetch(request)
			sent <- strings.ReplaceAll(report, "\r\n", " ")
		}
		return ""
	}), sent
}

// However a handler fails, a job that has no back-off waits longer each time, and the worker goes on.
func TestFailureWaits(t *testing.T) {
	t.Parallel()
	for name, handle := range map[string]client.Handler{
		"error":  returning(errors.New("busy")),
		"panic":  func(context.Context, *client.Job) error { panic("busy") },
		"Goexit": func(context.Context, *client.Job) error { runtime.Goexit(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := disqotest.Start(t)
			c, sent := nacks(t, b.Addr)
			c.Log = slog.New(slog.DiscardHandler)
			_, err := c.Do(t.Context(), "CONFIG", "SET", "default-backoff", "no")
			require.NoError(t, err)
			add(t, c, "q")
			jobs := ended(t, c, handle)
			for try, seconds := range strings.Fields("0 1 2 4 8 16 32 64 128 256 300 300") {
				b.Advance(min(time.Second<<try/4, 300*time.Second))
				require.Equal(t, try, next(t, jobs).Tries)
				if nack := next(t, sent); try == 0 {
					require.NotContains(t, nack, "DELAY")
				} else {
					require.Regexp(t, `DELAY \$\d `+seconds+" $", nack)
				}
			}
		})
	}
}

// A job's own back-off holds, also for a user who may not ask for it.
func TestOwnBackoff(t *testing.T) {
	t.Parallel()
	for _, user := range []string{"default", "limited"} {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			srv := servertest.Start(t, "--user", "limited", "on", ">s3cret", "~q", "+@consume")
			admin := connect(t, srv.Addr)
			c := connectWith(t, redis.UniversalOptions{Addrs: []string{srv.Addr}, Username: user, Password: "s3cret"})
			var log servertest.Log
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
			id := add(t, admin, "q", client.Backoff(time.Hour, time.Hour))
			jobs := ended(t, c, returning(errors.New("busy")))
			next(t, jobs)
			require.Equal(t, ":1\r\n", srv.Dial(t).Do("ENQUEUE", id))
			require.Equal(t, 1, next(t, jobs).Tries)
			require.Greater(t, show(t, admin, id)["next-requeue-within"], (50 * time.Minute).Milliseconds())
			require.Equal(t, user == "limited", log.Has("+show"))
		})
	}
}

// A handler that always postpones by 0 does not spin.
func TestPostponeByZero(t *testing.T) {
	t.Parallel()
	c, sent := nacks(t, disqotest.Start(t).Addr)
	add(t, c, "q")
	ended(t, c, returning(client.Postpone(0)))
	require.NotContains(t, next(t, sent), "DELAY")
	servertest.Until(t, "the job waits", testTimeout, func() bool { return strings.Contains(next(t, sent), "DELAY $1 1 $4 FREE") })
}

func TestBuryWithoutError(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q")
	next(t, ended(t, c, returning(client.Bury(nil))))
	require.Equal(t, "dead", show(t, c, id)["state"])
}

func TestPostponeBeyondTTL(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	qset(t, c, "ORDERED")
	id := add(t, c, "q", client.Group("ann"))
	next(t, ended(t, c, returning(client.Postpone(30*day))))
	fields := show(t, c, id)
	require.Subset(t, fields, map[string]any{"backing-off": int64(1), "tries": int64(0)})
	require.InDelta(t, 31*86400, fields["ttl"], 60)
}

// withoutRevisions returns a client of a new broker that refuses NACK TTL.
func withoutRevisions(t *testing.T) *client.Client {
	return refusing(t, servertest.Start(t).Addr, func(request string) string {
		if strings.Contains(request, "NACK") && strings.Contains(request, "\nTTL\r") {
			return "ERR refused"
		}
		return ""
	})
}

// A postponed job whose TTL cannot be extended is replaced by one with the same options.
func TestPostponedJobIsReplaced(t *testing.T) {
	t.Parallel()
	c := withoutRevisions(t)
	add(t, c, "q", client.Priority(7), client.Retry(time.Minute), client.MaxTries(3), client.Backoff(time.Second, time.Minute), client.Unique("k", 0),
		client.Keep(time.Hour))
	jobs := ended(t, c, returning(client.Postpone(30*day)))
	next(t, jobs)
	list, err := c.Do(t.Context(), "JSCAN", "BUSYLOOP", "STATE", "active")
	require.NoError(t, err)
	ids := list.([]any)[1].([]any)
	require.Len(t, ids, 1)
	fields := show(t, c, ids[0].(string))
	require.Subset(t, fields, map[string]any{
		"priority": int64(7), "retry": int64(60), "max-tries": int64(3), "backoff-base": int64(1), "backoff-max": int64(60), "delay": int64(30 * 86400),
		"body": "body", "keep": int64(3600),
	})
	require.Greater(t, fields["ttl"], int64(30*86400+3600))
}

// A short TTL is a deadline of the producer. The job ends, but not in silence.
func TestPostponeBeyondDeadline(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q", client.TTL(time.Hour))
	next(t, ended(t, c, returning(client.Postpone(2*time.Hour))))
	require.Subset(t, show(t, c, id), map[string]any{"state": "dead", "reason": "postponed beyond its TTL"})
}

// A worker repeats what a node refuses for now.
func TestPassingErrors(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"OOM no memory", "TRYAGAIN later", "MISCONF disk full", "LOADING wait", "ERR max number of clients reached"} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			srv := servertest.Start(t)
			var gets, acks atomic.Int32
			c := refusing(t, srv.Addr, func(request string) string {
				if strings.Contains(request, "GETJOB") && gets.Add(1) <= 2 || strings.Contains(request, "ACKJOB") && acks.Add(1) <= 2 {
					return text
				}
				return ""
			})
			add(t, c, "q")
			next(t, ended(t, c, returning(nil)))
			d := srv.Dial(t)
			servertest.Until(t, "the job is done", testTimeout, func() bool { return d.Info("stats", "total_jobs_acked") == "1" })
		})
	}
}
