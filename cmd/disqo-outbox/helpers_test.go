//go:build integration

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// startRelay runs a relay in this process until the end of the test, and returns its log.
func startRelay(t testing.TB, args ...string) *servertest.Log {
	var log servertest.Log
	ctx, stop := context.WithCancel(context.Background())
	exited := make(chan int)
	go func() { exited <- run(ctx, args, io.Discard, &log) }()
	t.Cleanup(func() {
		stop()
		require.Zero(t, <-exited, "%s", &log)
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return &log
}

func buildRelay(t testing.TB) string {
	program := filepath.Join(t.TempDir(), "disqo-outbox")
	servertest.Build(t, "", program, ".")
	return program
}

// spawnRelay runs a relay in its own process.
func spawnRelay(t testing.TB, program string, args ...string) *process.Process {
	p, err := process.Launch(context.Background(), process.Program{Path: program, Args: args})
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Log(p.Log())
		}
	})
	return p
}

var httpAddress = regexp.MustCompile(`/metrics" address=(\S+)`)

// get requests a page from a relay that has the option --http.
func get(t *testing.T, log *servertest.Log, path string) string {
	_, page := request(t, log, path)
	return page
}

// awaitPage waits until the status code, a space and the page match a pattern.
func awaitPage(t *testing.T, log *servertest.Log, path, pattern string) {
	t.Helper()
	var last string
	matches := servertest.Within(testTimeout, func() bool {
		code, page := request(t, log, path)
		last = fmt.Sprint(code, " ", page)
		return regexp.MustCompile("(?s)" + pattern).MatchString(last)
	})
	require.True(t, matches, "%s does not match %s: %s", path, pattern, last)
}

func awaitLog(t *testing.T, log *servertest.Log, text string) {
	t.Helper()
	servertest.Until(t, "the log says "+text, testTimeout, func() bool { return log.Has(text) })
}

func request(t *testing.T, log *servertest.Log, path string) (code int, text string) {
	servertest.Until(t, "the relay listens", testTimeout, func() bool { return httpAddress.MatchString(log.String()) })
	response, err := http.Get("http://" + httpAddress.FindStringSubmatch(log.String())[1] + path)
	require.NoError(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(page)
}

// take removes all jobs that are queued at a node, and returns their bodies in the order of their delivery.
func take(t testing.TB, c *servertest.Client, queue string) (bodies []string) {
	for {
		jobs := servertest.DecodeJobs(t, c.Do("GETJOB", "NOHANG", "COUNT", "1000", "FROM", queue))
		if len(jobs) == 0 {
			return bodies
		}
		ack := []string{"ACKJOB"}
		for _, job := range jobs {
			bodies = append(bodies, job.Body)
			ack = append(ack, job.ID)
		}
		c.Do(ack...)
	}
}

// shown returns the fields of the only job in a queue.
func shown(t *testing.T, c *servertest.Client, queue string) map[string]any {
	ids := servertest.Decode(t, c.Do("JSCAN", "0", "BUSYLOOP", "QUEUE", queue)).([]any)[1].([]any)
	require.Len(t, ids, 1, queue)
	return c.Fields("SHOW", ids[0].(string), "FULL")
}
