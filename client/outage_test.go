package client_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench"
	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// After many failed attempts, the first job is added as soon as any node is back, and a worker gets it.
func TestLongOutage(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "outage") // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	socket, port := filepath.Join(dir, "sock"), strconv.Itoa(bench.FreePort())
	for addr, directives := range map[string][]string{"127.0.0.1:" + port: {"--port", port}, socket: {"--unixsocket", socket}} {
		c := connect(t, filepath.Join(dir, "a"), addr, filepath.Join(dir, "b"))
		c.Log = slog.New(slog.DiscardHandler)
		jobs := ended(t, c, returning(nil))
		var producers sync.WaitGroup
		for range 30 {
			producers.Go(func() {
				for range 30 {
					if _, err := c.Add(t.Context(), "q", nil); err == nil {
						t.Error("no node runs, but a job was added")
					}
				}
			})
		}
		producers.Wait()
		servertest.Start(t, directives...)
		id := add(t, c, "q")
		require.Equal(t, id, next(t, jobs).ID)
	}
}

// Wait goes on at another node when its own is gone.
func TestWaitChangesNode(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	c, first, second := connect(t, nodes[0].Addr), nodes[0].Dial(t), nodes[1].Dial(t)
	id := second.Job("q", "b", "REPLICATE", "2", "SYNC", "2")
	outcomes := make(chan string, 1)
	go func() {
		outcome, _ := c.Wait(t.Context(), id)
		outcomes <- outcome
	}()
	servertest.Until(t, "it waits", patience, func() bool { return first.Do("PUBSUB", "CHANNELS") != "*0\r\n" })
	nodes[0].Stop(t)
	require.Equal(t, ":1\r\n", second.Do("BURY", id))
	require.Equal(t, client.Dead, next(t, outcomes))
}
