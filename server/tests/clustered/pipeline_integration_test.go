//go:build integration

package clustered

import (
	"bufio"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A client can send 500,000 ADDJOBs before it reads a reply.
func TestHalfAMillionAdds(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("slow")
	}
	const n = 500_000
	s := cluster(t, 2)
	c := s.nodes[0].Dial(t)
	pipeline := addjobs(n, "q", "REPLICATE", "2")
	start := time.Now()
	require.NoError(t, c.Conn.SetDeadline(start.Add(5*time.Minute)))
	_, err := io.WriteString(c.Conn, pipeline)
	require.NoError(t, err)
	sent := time.Since(start)
	r := bufio.NewReaderSize(c.Conn, 1<<20)
	for i := range n {
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		if line[0] != '+' || len(line) != 43 {
			require.Fail(t, "not an id", "%d: %q", i, line)
		}
	}
	t.Logf("sent in %s, all replies after %s: %.0f per second", sent, time.Since(start), n/time.Since(start).Seconds())
	require.Equal(t, n, infoNumber(t, s.c[0], "registered_jobs"))
	require.Equal(t, n, infoNumber(t, s.c[1], "registered_jobs"))
}
