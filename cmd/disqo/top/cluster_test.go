package top

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/tests/servertest"
)

// shown returns what top prints to a pipe for a sample, with single spaces.
func shown(s *sample) string { return drawn(display{by: byName, forScript: true}, s) }

// shownOnTerminal is shown for a wide terminal.
func shownOnTerminal(s *sample) string { return drawn(display{by: byFailing}, s) }

func drawn(p display, s *sample) string {
	p.options = &options{}
	p.setSample(s)
	var text strings.Builder
	for _, l := range p.lines(plainWidth, 0) {
		text.WriteString(strings.Join(strings.Fields(l.render(plainWidth, false)), " ") + "\n")
	}
	return text.String()
}

func testQueuesOfTheCluster(t *testing.T, scope string) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--command-scope", scope)
	own := nodes[0].Dial(t)
	far := nodes[1].Dial(t)
	own.Job("own", "x", "REPLICATE", "3")
	far.Job("far", "x", "REPLICATE", "1")
	far.Do("BURY", far.Job("far", "x", "REPLICATE", "1"))
	far.Do("PAUSE", "far", "out", "bcast")
	servertest.Until(t, "the totals have arrived", 30*time.Second, func() bool {
		return strings.Contains(shown(sampleOf(t, nodes[0].Addr)), "cluster 2 queued, 0 active, 0 delayed, 1 dead\n")
	})
	text := shown(sampleOf(t, nodes[0].Addr))
	require.Regexp(t, `\nfar 1 \S+ \S+ 0 0 1 \S+ out pause .*\nown 1 `, text)
	require.NotContains(t, text, "incomplete")

	b := &broker{options: &options{Addr: nodes[0].Addr, nodeOnly: true}}
	defer b.drop()
	one, err := b.sample(t.Context())
	require.NoError(t, err)
	require.Contains(t, shown(one), "jobs 1 queued")

	silent := nodes[2].Dial(t).Self().ID
	nodes[2].Stop(t)
	require.Contains(t, shown(sampleOf(t, nodes[0].Addr)), "incomplete: no answer from "+silent[:8]+"\n")
	one, err = b.sample(t.Context())
	require.NoError(t, err)
	require.Contains(t, shown(one), "jobs 1 queued")
}

func TestWhyAQueueWaits(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	c := nodes[0].Dial(t)
	c.Job("plain", "x")
	require.NotContains(t, shownOnTerminal(sampleOf(t, nodes[0].Addr)), "WAITS")
	require.Equal(t, "+OK\r\n", c.Do("QSET", "limited", "ACTIVE", "1"))
	c.Job("limited", "x")
	c.Job("limited", "x")
	c.Do("GETJOB", "FROM", "limited")
	for _, n := range nodes {
		servertest.Until(t, "the reason is shown", 30*time.Second, func() bool { return strings.Contains(shownOnTerminal(sampleOf(t, n.Addr)), " active\nplain ") })
	}
}

func bulk(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }

// sampleOfReplies takes a sample of a server that has these replies to commands.
func sampleOfReplies(t *testing.T, replies map[string]string) *sample {
	t.Helper()
	l, b := silentServer(t)
	defer b.drop()
	go func() {
		nc, err := l.Accept()
		for r := bufio.NewReader(nc); err == nil; {
			var command any
			if command, err = resp.ReadReply(r, resp.DefaultReplyLimits()); err == nil {
				_, err = io.WriteString(nc, replies[fmt.Sprint(resp.Plain(command))])
			}
		}
	}()
	s, err := b.sample(t.Context())
	require.NoError(t, err)
	return s
}
