package files

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func exported(t *testing.T, c *servertest.Client) (file string) {
	for _, section := range []string{"JOBS", "OTHER"} {
		for cursor, more := "0", true; more; more = cursor != "0" {
			page := servertest.Decode(t, c.Do("EXPORT", section, cursor)).([]any)
			cursor = page[0].(string)
			file += page[2].(string)
		}
	}
	return file
}

func restore(t *testing.T, addr, file string) (output string, err error) {
	var out strings.Builder
	r := Restorer{From: Options{Paths: []string{"-"}, Filtered: true}, Stdin: strings.NewReader(file), Stdout: &out, Stderr: io.Discard}
	r.To.Addr = addr
	_, err = r.Run(t.Context())
	return out.String(), err
}

func TestARepeatCompletesThePausesOfAnUnfinishedImport(t *testing.T) {
	from := servertest.Start(t).Dial(t)
	options := []string{"--dir", t.TempDir()}
	for _, queue := range []string{"held", "resumed"} {
		from.Job(queue, "small")
		from.Job(queue, strings.Repeat("x", 8192))
		from.Do("PAUSE", queue, "all")
	}
	file := exported(t, from)
	to := servertest.Start(t, append(options, "--max-job-size", "4096")...)
	_, err := restore(t, to.Addr, file)
	require.EqualError(t, err, "2 jobs, 2 pauses left behind")
	to.Stop(t)

	to = servertest.Start(t, options...)
	c := to.Dial(t)
	require.Equal(t, "+out\r\n", c.Do("PAUSE", "held", "state", "bcast"))
	require.NotContains(t, c.Do("GETJOB", "NOHANG", "FROM", "held", "resumed"), "small")
	c.Do("PAUSE", "resumed", "none")
	require.Contains(t, c.Do("GETJOB", "NOHANG", "FROM", "resumed"), "small")
	_, err = restore(t, to.Addr, file)
	require.NoError(t, err)
	require.Equal(t, ":2\r\n", c.Do("QLEN", "held"))
	require.Equal(t, "+all\r\n", c.Do("PAUSE", "held", "state"))
	require.NotContains(t, exported(t, c), "pause_ms")
}

func TestWorkersGetNoJobOfAQueueThatWasPaused(t *testing.T) {
	from := servertest.Start(t).Dial(t)
	to := servertest.Start(t)
	from.Job("held", "x")
	file := `{"type":"pause","queue":"held","pause":"all"}` + "\n" + `{"type":"pause","queue":"changed","pause":"all"}` + "\n"
	file += exported(t, from)
	c := to.Dial(t)
	c.Do("PAUSE", "changed", "out")
	to.Dial(t).Send("GETJOB FROM held\r\n")
	servertest.Until(t, "the worker waits", time.Minute, func() bool { return c.Info("clients", "blocked_clients") == "1" })

	_, err := restore(t, to.Addr, file)
	require.NoError(t, err)
	require.Equal(t, ":1\r\n", c.Do("QLEN", "held"))
	require.Equal(t, "+all\r\n", c.Do("PAUSE", "held", "state"))
	require.Equal(t, "+out\r\n", c.Do("PAUSE", "changed", "state"))
}
