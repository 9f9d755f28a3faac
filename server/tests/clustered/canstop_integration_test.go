//go:build integration

package clustered

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// awaitCanStop adds jobs until the check passes, so that some copies are always on their way.
func awaitCanStop(t *testing.T, c *servertest.Client) {
	t.Helper()
	reply := ""
	passed := servertest.Within(time.Minute, func() bool {
		c.Do("ADDJOB", "load", "x", "100", "ASYNC", "TTL", "2", "RETRY", "1")
		reply = c.Do("CLUSTER", "CANSTOP")
		return reply == "+OK\r\n"
	})
	require.True(t, passed, reply)
}

// lackingCopies returns how many jobs are at fewer than three of some nodes.
func lackingCopies(ids []string, nodes []*servertest.Client) int {
	copies := make([]int, len(ids))
	for _, c := range nodes {
		for i, reply := range servertest.Each(c, ids, func(id string) []string { return []string{"SHOW", id} }) {
			if strings.Contains(reply, ids[i]) {
				copies[i]++
			}
		}
	}
	return len(slices.DeleteFunc(copies, func(n int) bool { return n >= 3 }))
}

// Each node in turn is killed as soon as the check allows it, and returns without its data.
func TestAllNodesAreReplacedInTurn(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		nodes    int
		newID    bool
		majority string
	}{
		"same ID":    {3, false, "no"},
		"majority":   {3, true, "yes"},
		"five nodes": {5, true, "no"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const backlog, kept = 1000, 30
			list := startProcesses(t, tc.nodes, "--cluster-require-majority", tc.majority)
			s := dialAll(t, list)
			c := s.c[0]
			awaitCanStop(t, c)
			var ids, finished []string
			c.Send(addjobs(backlog, "q", "REPLICATE", "3"))
			for range backlog {
				ids = append(ids, jobID(t, c.Raw()))
			}
			for i := range kept {
				finished = append(finished, c.Job("kept", "x", "KEEP", "600", "UNIQUE", fmt.Sprint(i), "FOR", "600"))
				require.Equal(t, ":1\r\n", c.Do("ACKJOB", finished[i], "RESULT", "the result"))
			}
			dead := c.Job("buried", "x")
			ids = append(ids, dead)
			require.Equal(t, ":1\r\n", c.Do("BURY", dead))
			require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "report", "@yearly", "reports", "x", "0"))
			require.Equal(t, "+all\r\n", c.Do("PAUSE", "q", "all", "bcast"))
			awaitCanStop(t, c)

			for i := range list {
				next := (i + 1) % len(list)
				list[i].Kill(t)
				require.Contains(t, s.c[next].Do("CLUSTER", "CANSTOP"), "-NOTSAFE node "+s.ids[i])
				others := slices.Delete(slices.Clone(s.c), i, i+1)
				missing := lackingCopies(ids, others)
				s.eventually("each missing copy counts once", func() bool { return tooFewCopies(t, others...) == missing })
				if tc.newID {
					list[i].Dir = t.TempDir()
				}
				list[i] = restartProcess(t, list[i], "--cluster-require-majority", tc.majority, "--join", list[0].Addr) // the first one names only itself
				s = dialAll(t, list)
				awaitCanStop(t, s.c[i])
				require.Zero(t, lackingCopies(ids, s.c))
			}

			c = s.c[0]
			for i, id := range finished {
				require.Contains(t, c.Do("SHOW", id, "FULL", "CLUSTER"), "the result")
				require.Contains(t, c.Do("ADDJOB", "kept", "x", "0", "UNIQUE", fmt.Sprint(i)), id)
			}
			require.Contains(t, c.Do("SHOW", dead, "CLUSTER"), "\r\ndead\r\n")
			require.Contains(t, c.Do("SCHEDULES"), "report")
		})
	}
}

func TestStopCheckExitCode(t *testing.T) {
	t.Parallel()
	list := startProcesses(t, 2)
	require.Equal(t, "+OK\r\n", list[0].Dial(t).Do("CONFIG", "SET", "requirepass", "secret"))
	_, port, err := net.SplitHostPort(list[0].Addr)
	require.NoError(t, err)
	expect := func(code int, text string, args ...string) {
		t.Helper()
		cmd := exec.Command(servertest.Binary(t), append(args, "--port", port)...)
		out, _ := cmd.CombinedOutput()
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s", out)
		require.Contains(t, string(out), text)
	}
	expect(1, "NOAUTH", "--stopwait")
	expect(0, "", "--stopwait", "--requirepass", "secret")
	list[1].Kill(t)
	expect(1, "NOTSAFE", "--stopcheck", "--requirepass", "secret")
}
