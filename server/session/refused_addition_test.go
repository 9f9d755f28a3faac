package session_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefusedAdditionKeepsTheJob(t *testing.T) {
	t.Parallel()
	for _, commands := range []string{
		"ACKJOB $id,ADDJOB full x 0 MAXLEN 1",
		"ADDJOB full x 0 MAXLEN 1,ACKJOB $id",
		"DELJOB $id,ADDJOB paused x 0",
		"ACKJOB $id,LPUSH paused x",
		"LPUSH paused x,FASTACK $id",
		"QSET full MAXJOBS 1,ADDJOB full x 0,ACKJOB $id",
	} {
		t.Run(commands, func(t *testing.T) {
			c := newSession(t)
			id := c.do("ADDJOB work x 0")[1:]
			for command := range strings.SplitSeq("ADDJOB full x 0,PAUSE paused in,MULTI,"+commands, ",") {
				c.do(strings.ReplaceAll(command, "$id", id))
			}
			require.Contains(t, c.do("EXEC"), "\n-")
			require.Equal(t, ":1\r\n", c.do("QLEN work"))
			require.Equal(t, ":1\r\n", c.do("QLEN full"))
		})
	}
}

func TestRefusedPushKeepsElements(t *testing.T) {
	t.Parallel()
	c := newSession(t)
	for command := range strings.SplitSeq("ZADD later 1 a,PAUSE due in,MULTI,ZREM later a,LPUSH due a,EXEC", ",") {
		c.do(command)
	}
	require.Equal(t, ":1\r\n", c.do("ZCARD later"))
}
