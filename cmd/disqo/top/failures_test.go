package top

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestFailingQueue(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) []*servertest.Server{
		"alone":   func(t *testing.T) []*servertest.Server { return []*servertest.Server{servertest.Start(t)} },
		"cluster": func(t *testing.T) []*servertest.Server { return servertest.Cluster(t, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := start(t)
			c := nodes[0].Dial(t)
			for range 5 {
				c.Job("backlog", "x")
				c.Job("reminders", "x", "DELAY", "10000")
				id := c.Job("webhooks", "x")
				require.Contains(t, c.Do("GETJOB", "FROM", "webhooks"), id)
				require.Equal(t, ":1\r\n", c.Do("NACK", id, "DELAY", "10000"))
			}
			want := regexp.MustCompile(`(?s) 5 queued, 0 leased, 5 retrying, 5 delayed, 0 dead\n.*` +
				`\nQUEUE QUEUED LEASED RETRYING DELAYED DEAD IN/S OUT/S DONE/S FAILED/S OLDEST MEMORY FAILING\n` +
				`webhooks 0 0 5 0 0 [^\n]*\ds\nbacklog 5 [^\n]* -\nreminders 0 0 0 5 0 [^\n]* -\n`)
			for _, n := range nodes {
				servertest.Until(t, want.String(), time.Minute, func() bool { return want.MatchString(shownOnTerminal(sampleOf(t, n.Addr))) })
			}
		})
	}
}

// After some minutes in which all its jobs back off, QSCAN and QSTAT FULL no longer know a queue.
func TestFailingQueueThatWasDropped(t *testing.T) {
	t.Parallel()
	s := sampleOfReplies(t, map[string]string{
		"[INFO]":                 bulk("disqo_version:0.8.0\r\n"),
		"[CLUSTER NODES]":        bulk(idA + " :1 myself 0 0 connected\n"),
		"[QSCAN 0 COUNT 1000]":   "*2\r\n" + bulk("0") + "*0\r\n",
		"[QSCAN URGENT CLUSTER]": "*2\r\n" + bulk("0") + "*2\r\n" + bulk("hooks") + bulk("gone"),
		"[QSTAT hooks FULL]":     "*-1\r\n",
		"[QSTAT hooks CLUSTER]":  "*6\r\n" + bulk("delayed") + ":7\r\n" + bulk("retrying") + ":7\r\n" + bulk("failing-since") + ":9\r\n",
		"[QSTAT gone FULL]":      "*-1\r\n",
		"[QSTAT gone CLUSTER]":   "*-1\r\n",
	})
	require.Equal(t, []queue{{name: "hooks", delayed: 7, retrying: 7, failingSince: 9, pause: "none"}}, s.queues)
}
