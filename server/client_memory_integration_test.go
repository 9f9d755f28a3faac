//go:build integration

package server_test

import (
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Clients that send and fetch large jobs at the same time need more than the limit. They wait for each other.
func TestLargeTransfersAreNotEvicted(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--maxmemory-clients", "32mb", "--max-job-size", "1mb", "--appendonly", "no")
	body := strings.Repeat("x", megabyte)
	commands := []byte(bulks("ADDJOB", "q", body, "0") + bulks("GETJOB", "FROM", "q"))
	var clients sync.WaitGroup
	errs := make([]error, 80)
	for i := range errs {
		c := srv.Dial(t)
		clients.Go(func() {
			if _, errs[i] = c.Conn.Write(commands); errs[i] == nil {
				_, errs[i] = io.CopyN(io.Discard, c.Conn, megabyte+100)
			}
		})
	}
	clients.Wait()
	require.Equal(t, make([]error, len(errs)), errs)
	require.Equal(t, "0", srv.Dial(t).Info("stats", "evicted_clients"))
}
