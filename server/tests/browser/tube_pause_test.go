//go:build integration

package browser

import (
	"bufio"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Resume says that it cannot end a pause-tube, and no other button makes that pause last.
func TestTubePause(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "--http-port", "any", "--beanstalk-port", "any")
	c := s.Dial(t)
	c.Job("mail", "x", "REPLICATE", "1")
	pauseTube := func(seconds int) {
		conn := servertest.Dial(t, s.Broker.BeanstalkAddr().String()).Conn
		_, err := fmt.Fprintf(conn, "pause-tube mail %d\r\n", seconds)
		require.NoError(t, err)
		reply, err := bufio.NewReader(conn).ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, "PAUSED\r\n", reply)
	}
	pauseTube(3600)
	require.Contains(t, c.Do("QSTAT", "mail"), "pause\r\n$3\r\nout\r\n")
	b := open(t, c, "", false)
	b.see("paused")
	b.click("mail")
	b.click("Resume")
	b.see("Still paused by a beanstalkd client.")
	b.click("Refuse new jobs…")
	b.click("Refuse")
	b.see("New jobs are refused.")
	pauseTube(0)
	require.Equal(t, "+in\r\n", c.Do("PAUSE", "mail", "state"))
}
