package httpapi_test

import (
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// samples returns the values of a scrape, by their names with labels.
func (s *site) samples() map[string]float64 {
	s.t.Helper()
	code, body := s.get("/metrics")
	require.Equal(s.t, 200, code, body)
	m := map[string]float64{}
	for line := range strings.Lines(body) {
		if series, value, ok := strings.Cut(strings.TrimSpace(line), "} "); ok {
			m[series+"}"] = number(s.t, value)
		} else if series, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && !strings.HasPrefix(line, "#") {
			m[series] = number(s.t, value)
		}
	}
	return m
}

func number(t *testing.T, text string) float64 {
	t.Helper()
	n, err := strconv.ParseFloat(text, 64)
	require.NoError(t, err)
	return n
}

// disconnectWhileReading asks for jobs of a queue and disconnects before it has read all of them.
func disconnectWhileReading(t *testing.T, srv *servertest.Server, queue string) {
	t.Helper()
	c := srv.Dial(t)
	c.Send(string(servertest.Command("GETJOB", "COUNT", "16", "FROM", queue)))
	_, err := io.ReadFull(c.Conn, make([]byte, 1<<20))
	require.NoError(t, err)
	require.NoError(t, c.Conn.Close())
}

// Counters never fall while the broker runs. If one fell, Prometheus would assume a restart and count everything again.
func TestCountersNeverFall(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--http-port", "any")
	c := srv.Dial(t)
	s := &site{t, c, ""}
	const jobs = 16
	fill := func() {
		for range jobs {
			c.Job("mail", strings.Repeat("x", 1<<20), "REPLICATE", "1")
		}
	}
	ok := func(words ...string) { require.Equal(t, "+OK\r\n", c.Do(words...)) }
	counters := regexp.MustCompile(`^disqo_\w+_(total|count|sum|bucket)\b`)
	before := map[string]float64{}
	for _, step := range []struct {
		what string
		do   func()
	}{
		{"jobs are added", fill},
		{"deliveries return", func() {
			disconnectWhileReading(t, srv, "mail")
			servertest.Until(t, "the jobs that were not read are back", servertest.Timeout, func() bool { return c.Info("stats", "total_jobs_returned") != "0" })
		}},
		{"statistics are reset", func() { ok("CONFIG", "RESETSTAT") }},
		{"the log is switched off and on", func() {
			ok("CONFIG", "SET", "appendonly", "no")
			ok("CONFIG", "SET", "appendonly", "yes")
		}},
		{"the queue is dropped and comes again", func() {
			ok("DEBUG", "FLUSHALL")
			c.Job("mail", "x", "REPLICATE", "1")
		}},
	} {
		step.do()
		now := s.samples()
		for series, value := range before {
			if counters.MatchString(series) {
				require.Contains(t, now, series, step.what)
				require.GreaterOrEqual(t, now[series], value, "%s: %s", step.what, series)
			}
		}
		before = now
	}
	returned := before[`disqo_job_events_total{event="returned"}`]
	require.Positive(t, returned)
	require.EqualValues(t, jobs, before[`disqo_job_events_total{event="delivered"}`])
	require.Equal(t, returned, before[`disqo_queue_job_events_total{event="returned",queue="mail"}`])
	require.EqualValues(t, jobs+1, before[`disqo_command_duration_seconds_count{command="addjob"}`])
	require.Greater(t, before[`disqo_command_duration_seconds_sum{command="addjob"}`], 0.0)
	require.Equal(t, strconv.Itoa(int(returned)), c.Info("stats", "total_jobs_returned"))
}

// Queues with similar names, or with names that are not valid UTF-8, do not break a scrape.
func TestScrapeOfOddNames(t *testing.T) {
	t.Parallel()
	s := start(t)
	names := []string{"", "\xff", `"\xff"`, `"\"\\xff\""`, "\xfe", "\ufffd", "a\xffb", "a\ufffdb", "\x00", "a\nb", `a\nb`, "a\r", " a", "a "}
	for _, name := range names {
		s.c.Job(name, "x", "REPLICATE", "1")
	}
	series := 0
	for name, value := range s.samples() {
		if strings.HasPrefix(name, "disqo_queue_jobs{") && strings.HasSuffix(name, `,state="queued"}`) {
			require.EqualValues(t, 1, value, name)
			series++
		}
	}
	require.Equal(t, len(names), series)
}

func TestMetricsOfFailures(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.c.Job("later", "x", "DELAY", "10000")
	for _, end := range [][]string{{"ACKJOB"}, {"NACK", "DELAY", "10000"}, {"NACK", "DELAY", "10000"}, {"NACK", "DELAY", "10000"}} {
		id := s.c.Job("mail", "x", "RETRY", "1000")
		require.Contains(t, s.c.Do("GETJOB", "FROM", "mail"), id)
		require.Equal(t, ":1\r\n", s.c.Do(append([]string{end[0], id}, end[1:]...)...))
	}
	got := s.samples()
	for series, want := range map[string]float64{
		`disqo_queue_outcomes_total{outcome="done",queue="mail"}`:        1,
		`disqo_queue_outcomes_total{outcome="failed",queue="mail"}`:      3,
		`disqo_queue_jobs{queue="mail",state="delayed"}`:                 3,
		`disqo_queue_retrying_jobs{queue="mail"}`:                        3,
		`disqo_queue_retrying_jobs{queue="later"}`:                       0,
		`disqo_queue_failing{queue="mail"}`:                              1,
		`disqo_queue_failing{queue="later"}`:                             0,
		`disqo_queue_waiting_seconds_count{queue="mail"}`:                4,
		`disqo_queue_waiting_seconds_count{queue="later"}`:               0,
		`disqo_queue_running_seconds_bucket{queue="mail",le="1048.576"}`: 4,
	} {
		require.Contains(t, got, series)
		require.Equal(t, want, got[series], series)
	}
	require.NotContains(t, got, `disqo_job_events_total{event="done"}`, "a sum over the events would change")
}
