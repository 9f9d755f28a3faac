package jobtests

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Wait goes on at another node when its own is gone.
func TestWaitChangesNode(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	c := connect(t, nodes[0].Addr)
	first := nodes[0].Dial(t)
	second := nodes[1].Dial(t)
	id := second.Job("q", "b", "REPLICATE", "2", "SYNC", "2")
	outcomes := make(chan string, 1)
	go func() {
		outcome, _ := c.Wait(t.Context(), id)
		outcomes <- outcome
	}()
	servertest.Until(t, "it waits", testTimeout, func() bool { return first.Do("PUBSUB", "CHANNELS") != "*0\r\n" })
	nodes[0].Stop(t)
	require.Equal(t, ":1\r\n", second.Do("BURY", id))
	require.Equal(t, client.Dead, next(t, outcomes))
}
