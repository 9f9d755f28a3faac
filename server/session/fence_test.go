package session_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newSessionWithLists has the lists old and new, with one element each.
func newSessionWithLists(t *testing.T) atLeader {
	c := newSessionAtLeader(t)
	for _, line := range []string{"RPUSH old x", "RPUSH new x"} {
		c.send(line)
		for range 3 {
			c.cluster.Run(300 * time.Millisecond)
			c.Settle()
		}
		require.False(t, c.Owes())
	}
	c.Reply.B = c.Reply.B[:0]
	return c
}

// pipeline executes commands, of which none may have to wait.
func (c atLeader) pipeline(t *testing.T, commands ...string) {
	for _, line := range commands {
		c.Execute(words(line))
		require.False(t, c.Halt(), line)
	}
	c.Settle()
}

func TestRemovalIsWithheldUntilEarlierCopiesExist(t *testing.T) {
	t.Parallel()
	for _, add := range []string{"RPUSH new y", "ADDJOB new y 0 REPLICATE 2"} {
		c := newSessionWithLists(t)
		c.pipeline(t, add, "EXPIRE old 600", "LREM old 1 x")
		require.Zero(t, c.queued("old"))
		c.Close(0, 0) // that must neither release the removal nor take the job back
		require.True(t, c.Node.Shards.Withholds(), add)
		c.cluster.Run(time.Second)
		require.False(t, c.Node.Shards.Withholds(), add)
		require.Equal(t, 2, c.queued("new"), add)
	}
}

func TestRemovedPushIsConfirmedWithItsReplacement(t *testing.T) {
	t.Parallel()
	c := newSessionWithLists(t)
	c.pipeline(t, "RPUSH old y", "RPUSH new y", "LREM old 1 y")
	require.Empty(t, c.Out.Ready())
	require.Equal(t, ":2 :2 :1", c.reply(t))
}
