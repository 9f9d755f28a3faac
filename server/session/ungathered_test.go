package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
)

// betweenStages returns a session at a new leader that has gathered the list "small". A full link keeps "large" from it.
func betweenStages(t *testing.T) (atLeader, *nodetest.Node) {
	cluster := nodetest.NewStagedCluster(t, 3, 10)
	cluster.Run(8 * time.Second)
	old := cluster.Leader()
	require.NoError(t, nodetest.Push(old.Node, "small", 2, 1))
	require.NoError(t, nodetest.Push(old.Node, "large", 50, 1))
	cluster.Run(time.Second)
	old.Leader.BeginResigning()
	next := cluster.NextLeader(old)
	next.Unread = 1 << 20

	c := newSession(t, "--command-scope", "node") // asking all nodes would block, and only replyWithin lets time pass
	own := c.Broker.Node
	t.Cleanup(func() { c.Broker.Node = own })
	c.Broker.Node = next.Node
	return atLeader{c.another(), cluster, old}, next
}

// replyWithin lets time pass, and returns the reply in one line, or "".
func (c atLeader) replyWithin(d time.Duration) string {
	for ; d > 0 && c.Owes(); d -= 50 * time.Millisecond {
		c.cluster.Run(50 * time.Millisecond)
		c.Settle()
	}
	return strings.Join(strings.Fields(string(c.Reply.B)), " ")
}

func TestCommandsWaitOnlyForTheirOwnQueues(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		commands, reply string
		waits           bool
	}{
		{"LLEN small", ":2", false},
		{"LPOP small", "$1 x", false},
		{"LPOP new", "$-1", false},
		{"LLEN large", ":50", true},
		{"QLEN large", ":50", true},
		{"EXISTS small large", ":2", true},
		{"DBSIZE", ":2", true},
		{"MULTI,LLEN small,LLEN large,EXEC", "*2 :2 :50", true},
	} {
		t.Run(row.commands, func(t *testing.T) {
			c, leader := betweenStages(t)
			c.send(strings.Split(row.commands, ",")...)
			if row.waits {
				require.Empty(t, c.replyWithin(time.Second))
				leader.Unread = 0
			}
			require.Equal(t, row.reply, c.replyWithin(time.Second))
		})
	}
}

func TestWaitForALargeListEnds(t *testing.T) {
	t.Parallel()
	c, _ := betweenStages(t)
	c.send("BLPOP large 1")
	require.Equal(t, "*-1", c.replyWithin(2*time.Second))
	c.send("LLEN large")
	require.Contains(t, c.replyWithin(time.Minute), "-TRYAGAIN the leader is still collecting")
}

func TestConsumersSkipALargeList(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"BRPOP small large 0", "BRPOP new small large 0", "GETJOB FROM large small", "GETJOB NOHANG COUNT 9 FROM large small"} {
		t.Run(command, func(t *testing.T) {
			c, _ := betweenStages(t)
			c.send(command)
			require.Contains(t, c.replyWithin(time.Second), "small")
			require.NotContains(t, string(c.Reply.B), "large")
		})
	}
}

func TestConsumersReturnToALargeList(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"BRPOP new large 0", "BRPOP large small 0", "BRPOPLPUSH large new 0", "BRPOPLPUSH small large 0", "GETJOB FROM large", "GETJOB NOHANG FROM large"} {
		t.Run(command, func(t *testing.T) {
			c, leader := betweenStages(t)
			c.send(command)
			require.Empty(t, c.replyWithin(300*time.Millisecond))
			require.True(t, c.Waits(), "CLIENT UNBLOCK and a disconnect must end it")
			leader.Unread = 0
			require.Contains(t, c.replyWithin(time.Second), "$1 x")
		})
	}
}
