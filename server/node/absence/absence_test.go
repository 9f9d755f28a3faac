package absence_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
)

func TestCommandsWaitFromTheEndOfAProcessUntilItIsExcused(t *testing.T) {
	t.Parallel()
	c := nodetest.NewCluster(t, 3)
	c.Run(10 * time.Second)
	survivor, ended := c.Nodes[0], c.Nodes[2]
	require.False(t, survivor.Absence.IsInTransition())

	ended.Stopped = true
	ended.EndedAt = c.Now
	survivor.UpdateView()
	require.True(t, survivor.Absence.IsInTransition(), "before the next upkeep")
	c.Run(200 * time.Millisecond)
	require.True(t, survivor.Absence.IsInTransition(), "before the node is gone")

	ended.Refuses = true
	c.RunUntil(func() bool { return !survivor.Absence.IsInTransition() })
	require.Equal(t, []string{ended.Self.ID()}, survivor.Absence.Excuses().Nodes())
}
