//go:build integration

package fleet

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The workers of all languages take their queues in the same order, and let jobs wait for the same times.
func TestRules(t *testing.T) {
	t.Parallel()
	for _, language := range []string{"go", "python", "ruby", "php"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			command := worker(t, language, "testdata/rules")
			t.Run("strict", func(t *testing.T) { checkOrder(t, command, "strict", "aaabb") })
			t.Run("turns", func(t *testing.T) { checkOrder(t, command, "turns", "ababa") })
			t.Run("waits", func(t *testing.T) {
				srv := servertest.Start(t)
				checkWaits(t, srv.Dial(t), watch(t, srv, command, "strict"))
			})
		})
	}
}

// checkOrder compares the queues of the jobs that a worker acknowledges with want.
func checkOrder(t *testing.T, command []string, order, want string) {
	srv := servertest.Start(t)
	c, queues := srv.Dial(t), map[string]string{}
	for _, queue := range []string{"b", "b", "a", "a", "a"} {
		queues[c.Job(queue, "ok")] = queue
	}
	m, got := watch(t, srv, command, order), ""
	for range want {
		got += queues[m.next(`"ACKJOB" "(D-[^:"]+)`)]
	}
	require.Equal(t, want, got)
}

func checkWaits(t *testing.T, c *servertest.Client, m monitor) {
	require.Contains(t, m.next(`"ADDJOB" "later"(.*)`), `"TTL" "259200"`, "a day after the delay")
	about := func(id string) string { return m.next(`("(?:NACK|BURY|ACKJOB)" "` + regexp.QuoteMeta(id) + `.*)`) }

	id := c.Job("a", "fail", "MAXTRIES", "3")
	require.NotContains(t, about(id), `"DELAY"`)
	require.Contains(t, about(id), `"DELAY" "1"`)
	require.Contains(t, about(id), `"DELAY" "2"`)

	id = c.Job("a", "fail", "BACKOFF", "1", "1", "MAXTRIES", "2")
	for range 2 {
		require.NotContains(t, about(id), `"DELAY"`, "the job's own back-off holds")
	}

	postponed := about(c.Job("b", "late"))
	for _, word := range []string{`"NACK"`, `"DELAY" "172800"`, `"FREE"`, `"TTL" "259200"`} {
		require.Contains(t, postponed, word)
	}

	require.Contains(t, about(c.Job("b", "late", "TTL", "3600")), "BURY", "a short TTL is a deadline")
}

// monitor has the commands that a broker gets.
type monitor struct {
	*servertest.Client
	t *testing.T
}

// watch starts a worker.
func watch(t *testing.T, srv *servertest.Server, command []string, order string) monitor {
	m := monitor{srv.Dial(t), t}
	require.Equal(t, "+OK\r\n", m.Do("MONITOR"))
	var log servertest.Log
	w := exec.Command(command[0], slices.Concat(command[1:], []string{srv.Addr, order})...)
	w.Stderr = &log
	require.NoError(t, w.Start())
	t.Cleanup(func() {
		_ = w.Process.Kill()
		_ = w.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return m
}

// next waits for a command that matches the pattern, and returns the pattern's group.
func (m monitor) next(pattern string) string {
	wanted := regexp.MustCompile("(?i)" + pattern)
	for range 100 { // a worker without jobs repeats GETJOB for ever
		if found := wanted.FindStringSubmatch(strings.TrimSpace(m.Raw())); found != nil {
			return found[1]
		}
	}
	m.t.Fatal("no command matches ", pattern)
	return ""
}
