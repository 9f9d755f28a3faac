package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// With the default sizes, a disk takes several times its capacity in jobs that get done, and refuses none.
func TestSmallDiskWorks(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const capacity, size = 16 << 20, 32 << 10
		disk := memfs.New()
		disk.SetCapacity(capacity)
		c := servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk }, "--aof-segment-size", "32mb").Dial(t)
		body := strings.Repeat("x", size)
		kept := c.Job("backlog", body)
		for range 3 * capacity / size {
			c.Expect("1", "ACKJOB "+c.Job("q", body))
		}
		require.Equal(t, kept, c.GetOne("backlog").ID)
	})
}
