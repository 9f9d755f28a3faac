//go:build integration

package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The largest messages reach the subscribers of all nodes, also if they come faster than the link takes them.
func TestLargestMessagesReachAllNodes(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	c, largest := nodes[0].Dial(t), strings.Repeat("x", 8<<20)
	var subscribers []*servertest.Client
	for _, n := range nodes {
		subscribers = append(subscribers, n.Dial(t))
		require.Equal(t, confirmed(2, "subscribe", "files", 1), subscribers[len(subscribers)-1].Do("SUBSCRIBE", "files"))
	}
	require.Equal(t, ok, c.Do("MULTI"))
	for range 3 {
		require.Equal(t, queued, c.Do("PUBLISH", "files", largest))
	}
	require.Equal(t, "*3\r\n:2\r\n:2\r\n:2\r\n", c.Do("EXEC"))
	want := pushed(2, "message", "files", largest)
	for _, s := range subscribers {
		for range 3 {
			require.True(t, s.Raw() == want)
		}
	}
}
