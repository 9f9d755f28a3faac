package files

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func run(t *testing.T, c *servertest.Client, commands ...string) {
	t.Helper()
	for i, reply := range servertest.Each(c, commands, strings.Fields) {
		require.False(t, strings.HasPrefix(reply, "-"), "%s: %s", commands[i], reply)
	}
}

func elements(t *testing.T, c *servertest.Client) string {
	return fmt.Sprint(servertest.Decode(t, c.Do("LRANGE", "q", "0", "-1")))
}

func TestListThatHasTurnedAroundKeepsItsOrder(t *testing.T) {
	for pop, part := range map[string]string{"RPOP": "[new new 2 1]", "LPOP": "[new new 5 4]"} {
		from := servertest.StartManual(t).Dial(t)
		run(t, from, "RPUSH q 5 1", "LINSERT q BEFORE 1 4", "LINSERT q BEFORE 1 3", "LINSERT q BEFORE 1 2", pop[:1]+"PUSH q x", pop+" q")
		file := exported(t, from)
		to := servertest.StartManual(t)
		to.Advance(time.Hour)
		c := to.Dial(t)
		run(t, c, "LPUSH q new new", "QSET q MAXJOBS 4")
		_, err := restore(t, to.Addr, file)
		require.EqualError(t, err, "3 jobs left behind")
		require.Equal(t, part, elements(t, c), "what consumers take first is imported first")

		run(t, c, "QUNSET q")
		_, err = restore(t, to.Addr, file)
		require.NoError(t, err)
		require.Equal(t, "[new new 5 4 3 2 1]", elements(t, c))
	}
}

func TestNothingOvertakesARefusedJob(t *testing.T) {
	const later = batchRecords + 1
	for _, test := range []struct {
		add, limit string
		left       int
	}{
		{"RPUSH q %s", "QSET q MAXBYTES 4096", 1 + later},
		{"RPUSH q %s", "CONFIG SET max-job-size 4096", 1 + later},
		{"ADDJOB q %s 0", "QSET q MAXBYTES 4096 ORDERED", 1 + later},
		{"ADDJOB q %s 0 GROUP a", "QSET q MAXBYTES 4096 ORDERED", 1 + later},
		{"ADDJOB q %s 0", "QSET q MAXBYTES 4096", 1},
	} {
		from := servertest.Start(t).Dial(t)
		commands := []string{fmt.Sprintf(test.add, "a"), fmt.Sprintf(test.add, strings.Repeat("x", 5000))}
		for i := range later {
			commands = append(commands, fmt.Sprintf(test.add, fmt.Sprint(i%10)))
		}
		run(t, from, append(commands, "ADDJOB q z 0 GROUP other")...)
		file := exported(t, from)
		to := servertest.Start(t)
		c := to.Dial(t)
		run(t, c, test.limit)
		_, err := restore(t, to.Addr, file)
		require.Regexp(t, fmt.Sprintf("^%d jobs? left behind", test.left), err, test)

		run(t, c, "QUNSET q", "CONFIG SET max-job-size 1mb")
		_, err = restore(t, to.Addr, file)
		require.NoError(t, err)
		require.Equal(t, elements(t, from), elements(t, c))
	}
}
