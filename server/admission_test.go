package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestFullNodeAdmitsWhatDoesNotGrow(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	c.Do("ZADD", "set", "1", "known")
	c.Do("RPUSH", "list", "old")
	require.Equal(t, ok, c.Do("CONFIG", "SET", "maxmemory", "1"))

	require.Equal(t, ":1\r\n", c.Do("ZADD", "set", "CH", "2", "known"))
	require.Equal(t, ":0\r\n", c.Do("ZADD", "set", "XX", "2", "new"))
	require.Equal(t, "$1\r\n3\r\n", c.Do("ZINCRBY", "set", "1", "known"))
	require.Equal(t, ok, c.Do("LSET", "list", "0", "new"))

	const refused = "-OOM no room in the queue"
	require.Contains(t, c.Do("ZADD", "set", "4", "known", "5", "new"), refused)
	require.Contains(t, c.Do("ZADD", "other", "1", "new"), refused)
	require.Contains(t, c.Do("LSET", "list", "0", strings.Repeat("x", 1000)), refused)
	require.Contains(t, c.Do("ADDJOB", "q", "body", "0"), `OOM no room in the queue "q": this node is out of memory`)
}
