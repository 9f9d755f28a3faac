package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestJobIsAddedDeliveredAndAcknowledged(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	id := c.Job("mail", "hello")
	require.Equal(t, "*1\r\n*3\r\n$4\r\nmail\r\n$40\r\n"+id+"\r\n$5\r\nhello\r\n", c.Do("GETJOB", "FROM", "mail"))
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	require.Equal(t, "$-1\r\n", c.Do("SHOW", id))
}
