//go:build integration

package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cmd/disqo/sysmon"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The timers of the broker stay exact: only the monitor of the runtime may oversleep.
func TestOnlyTheMonitorHasSlack(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t, "--appendonly", "yes")
	p.Dial(t).Job("q", "body")
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.Cmd.Process.Pid))
	require.NoError(t, err)
	calm := 0
	for _, thread := range threads {
		slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		if os.IsPermission(err) {
			servertest.Missing(t, "the capability CAP_SYS_NICE")
		}
		require.NoError(t, err)
		if strings.TrimSpace(string(slack)) == strconv.Itoa(int(sysmon.Slack)) {
			calm++
		}
	}
	require.Equal(t, 1, calm)
}
