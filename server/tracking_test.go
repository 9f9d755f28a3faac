package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const invalidatePush = ">2\r\n$10\r\ninvalidate\r\n"

func TestInvalidationFollowsItsReply(t *testing.T) {
	t.Parallel()
	a := servertest.Start(t)
	b := servertest.Start(t)
	servertest.Join(t, a, b)
	const one, queued = ":1\r\n", "+QUEUED\r\n"
	require.Equal(t, one, a.Dial(t).Do("RPUSH", "db1:q", "x"))
	invalid := invalidatePush + "*1\r\n$1\r\nq\r\n"
	for commands, replies := range map[string][]string{
		"ON,LLEN q,LLEN q,CLIENT TRACKING OFF,LLEN q":          {one, invalid, one, invalid, ok, one},
		"ON OPTIN,CLIENT CACHING YES,MULTI,LLEN q,EXEC,LLEN q": {ok, ok, queued, "*1\r\n" + one, invalid, one},
		"ON OPTOUT,CLIENT CACHING NO,LLEN q,LLEN q":            {ok, one, one, invalid},
		"ON,HELLO 2,LLEN q":                                    {"*14...", one},
		"ON,RESET,HELLO 3,LLEN db1:q":                          {"+RESET\r\n", "%7...", one},
	} {
		for _, srv := range []*servertest.Server{a, b} { // one of them forwards
			c := srv.Dial(t)
			c.Do("HELLO", "3")
			require.Equal(t, ok, c.Do("SELECT", "1"))
			c.Send("CLIENT TRACKING " + strings.ReplaceAll(commands+",", ",", "\r\n"))
			require.Equal(t, ok, c.Raw())
			for _, want := range replies {
				got := c.Raw()
				require.True(t, strings.HasPrefix(got, strings.TrimSuffix(want, "...")), "%s: %q is not %q", commands, got, want)
			}
			require.Equal(t, "+PONG\r\n", c.Do("PING"), commands)
		}
	}
}

func TestTrackingAcrossConnections(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	broadcast := srv.Dial(t)
	reader := srv.Dial(t)
	target := srv.Dial(t)
	broadcast.Do("HELLO", "3")
	require.Equal(t, ok, broadcast.Do("CLIENT", "TRACKING", "ON", "BCAST"))
	id := strings.Trim(target.Do("CLIENT", "ID"), ":\r\n")
	target.Do("SUBSCRIBE", "__redis__:invalidate")
	require.Contains(t, reader.Do("CLIENT", "TRACKING", "ON", "REDIRECT", "999"), "-ERR The client ID")
	require.Equal(t, ok, reader.Do("CLIENT", "TRACKING", "ON", "REDIRECT", id))
	require.Equal(t, ":0\r\n", reader.Do("LLEN", "q"))

	const message = "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
	require.ElementsMatch(t, []string{message + "*1\r\n$1\r\nq\r\n", message + "$-1\r\n"}, []string{target.Raw(), target.Raw()})
	require.Equal(t, invalidatePush+"_\r\n", broadcast.Raw())
}
