package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMemoryUsageFollowsTheJobs(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	requireAll := func() {
		t.Helper()
		sum := infoNumber(t, c, "memory", "used_memory_jobs") + infoNumber(t, c, "memory", "used_memory_finished")
		usage := c.Do("MEMORY", "USAGE", "q", "SAMPLES", "0")
		require.EqualValues(t, sum, decode(t, usage))
		require.Contains(t, c.Do("QSTAT", "q", "FULL"), "memory-bytes\r\n"+usage)
	}
	text := strings.Repeat("x", 3000)
	id := c.Job("q", text, "KEEP", "3600")
	requireAll()
	require.Len(t, fetchIDs(t, c, "q", 1), 1)
	for _, command := range [][]string{{"BURY", id, "REASON", text}, {"KICKJOB", id}, {"ACKJOB", id, "RESULT", text}} {
		require.Equal(t, ":1\r\n", c.Do(command...))
		requireAll()
	}
	c.Do("DELJOB", id)
	require.Nil(t, decode(t, c.Do("MEMORY", "USAGE", "q")))
}

func TestMemoryUsageAsInRedis(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for _, step := range [][2]string{
		{"SELECT 1", "+OK"},
		{"RPUSH l x", ":1"},
		{"memory usage l samples 5", ":"},
		{"MEMORY USAGE", "-ERR wrong number of arguments for 'memory|usage' command"},
		{"MEMORY USAGE l SAMPLES", "-ERR syntax error"},
		{"MEMORY USAGE l SAMPLES -1", "-ERR syntax error"},
		{"MEMORY USAGE l SAMPLES x", "-ERR value is not an integer"},
		{"MEMORY DOCTOR", "-ERR unknown subcommand 'DOCTOR'"},
		{"SELECT 0", "+OK"},
		{"MEMORY USAGE l", "$-1"},
		{"RPUSH l x", ":1"},
		{"LPOP l", "$1"},
		{"MEMORY USAGE l", "$-1"},
	} {
		servertest.Replied(t, step[1]+"...", c.Do(strings.Fields(step[0])...))
	}
}
