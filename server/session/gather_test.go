package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
)

// atLeader is a session at the leader of a cluster in virtual time.
type atLeader struct {
	*client
	cluster  *nodetest.Cluster
	follower *nodetest.Node
}

func newSessionAtLeader(t *testing.T) atLeader {
	c := newSession(t)
	cluster, leader, followers := nodetest.ElectedCluster(t)
	own := c.Broker.Node
	t.Cleanup(func() { c.Broker.Node = own })
	c.Broker.Node = leader.Node
	return atLeader{c.another(), cluster, followers[0]}
}

// send executes commands, and drops the replies to all but the last.
func (c atLeader) send(commands ...string) {
	for _, line := range commands {
		c.Reply.B = c.Reply.B[:0]
		c.do(line)
	}
	c.Settle()
}

// relink lets the followers answer. Then one of them opens a new link, so the leader trusts none of its marks.
func (c atLeader) relink() {
	c.cluster.Run(300 * time.Millisecond)
	c.Node.Leader.NoteLink(c.follower.Self.NodeID(), false)
}

// reply returns the last reply in one line. It calls relink before each step of the session.
func (c atLeader) reply(t *testing.T) string {
	t.Helper()
	for steps := 0; c.Owes(); steps++ {
		require.Less(t, steps, 10, "the command does not end")
		c.relink()
		c.Settle()
	}
	return strings.Join(strings.Fields(string(c.Reply.B)), " ")
}

func TestTransactionSeesItsRemovalsDespiteNewLinks(t *testing.T) {
	t.Parallel()
	for removal, want := range map[string]string{
		"FLUSHDB":    "*3 +OK :0 *0",
		"DEL list a": "*3 :2 :1 *1 $1 b",
	} {
		t.Run(removal, func(t *testing.T) {
			c := newSessionAtLeader(t)
			c.follower.AddAlone("a")
			c.follower.AddAlone("b")
			c.send("RPUSH list x")
			require.Equal(t, ":1", c.reply(t))
			c.send("MULTI", removal, "DBSIZE", "KEYS *", "EXEC")
			require.Equal(t, want, c.reply(t))
		})
	}
}

// A list comes and goes while a queue query is under way.
func TestQueryDoesNotShowAListThatWasEmptiedSince(t *testing.T) {
	t.Parallel()
	c := newSessionAtLeader(t)
	writer := atLeader{c.another(), c.cluster, c.follower}
	c.follower.Add("list", 600) // the nodes know the queue, but it is empty
	c.cluster.Run(time.Second)
	c.send("MULTI", "LLEN list", "DBSIZE", "EXEC")
	c.relink()
	c.Node.Recovery.RequestTakeover() // so the queue query must ask twice
	c.Settle()

	writer.send("RPUSH list x")
	require.Equal(t, ":1", writer.reply(t))
	for range 2 { // it takes the first answers, and asks after a pause
		c.relink()
		c.Settle()
	}
	require.True(t, c.Owes())
	writer.send("LTRIM list 1 0")
	require.Equal(t, "+OK", writer.reply(t))
	require.Equal(t, "*2 :0 :0", c.reply(t))
}
