//go:build integration

package clustered

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// An element is done when the client has it, not when its node has. Meanwhile other clients of that node go on.
func TestClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	leader, f := s.c[s.leader()], s.followers()[0]
	const elements = 40
	for i := range elements {
		leader.Do("RPUSH", "q", fmt.Sprint(i%10, strings.Repeat("x", 500_000)))
	}
	slow := s.nodes[f].Dial(t)
	require.NoError(t, slow.Conn.(*net.TCPConn).SetReadBuffer(4096))
	slow.Send(strings.Repeat("LPOP q\r\n", elements))
	s.eventually("it has popped some", func() bool { return do(t, s.c[f], "LLEN q")[0].(int64) < elements-2 })
	requireReplies(t, s.c[f], "1 a", "RPUSH other a", "LPOP other")
	require.NoError(t, slow.Conn.Close())
	s.eventually("all are back", func() bool { return leader.Do("LLEN", "q") == fmt.Sprintf(":%d\r\n", elements) })
	for i := range elements {
		require.Equal(t, fmt.Sprint(i%10), do(t, s.c[f], fmt.Sprint("LINDEX q ", i))[0].(string)[:1])
	}
}
