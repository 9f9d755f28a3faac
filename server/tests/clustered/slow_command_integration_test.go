//go:build integration

package clustered

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The time that a command waits for the disk does not count against the client that has to read its reply.
func TestSlowCommandKeepsItsClient(t *testing.T) {
	t.Parallel()
	disk := newStallingDisk()
	srv := servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk },
		"--appendonly", "yes", "--appendfsync", "always", "--client-write-timeout", "3", "--cluster-node-timeout", "120000")
	c, other := srv.Dial(t), srv.Dial(t)
	const jobs = 100
	for range jobs {
		c.Job("q", strings.Repeat("x", 64<<10))
	}
	heal := disk.stall()
	t.Cleanup(heal)
	c.Send("ADDJOB log waits 0\r\nGETJOB COUNT 100 FROM q\r\n")
	other.Do("GETJOB", "TIMEOUT", "3500", "FROM", "empty")
	heal()
	other.Do("GETJOB", "TIMEOUT", "100", "FROM", "empty") // the reply fills the socket meanwhile
	jobID(t, c.Raw())
	require.Equal(t, jobs, len(servertest.Decode(t, c.Raw()).([]any)))
}
