//go:build integration

package server_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var auditLine = regexp.MustCompile(`msg=audit user=(\S+) client=127\.0\.0\.1:\d+ db=(.*) command=(.*) result=(.*)`)

func auditLines(log *servertest.Log) (lines []string) {
	for _, m := range auditLine.FindAllStringSubmatch(log.String(), -1) {
		lines = append(lines, strings.ReplaceAll(strings.Join(m[1:], "|"), `"`, ""))
	}
	return lines
}

// The leader and a follower each log the commands of their own clients, once.
func TestAuditLog(t *testing.T) {
	t.Parallel()
	directives := strings.Fields("--http-port any --beanstalk-port any --beanstalk-user ann --user ann on >swordfish ~* +@all")
	a := servertest.Start(t, directives...)
	b := servertest.Start(t, directives...)
	servertest.Join(t, a, b)
	want := map[*servertest.Log][]string{a.Log: auditLines(a.Log), b.Log: auditLines(b.Log)}
	require.Contains(t, a.Log.String()+b.Log.String(), `command="CLUSTER MEET `)
	for srv, log := range map[*servertest.Server]*servertest.Log{a: a.Log, b: b.Log} {
		c := srv.Dial(t)
		run := func(commands string, lines ...string) {
			for command := range strings.SplitSeq(commands, ";") {
				c.Do(strings.Fields(command)...)
			}
			want[log] = append(want[log], lines...)
		}
		run("AUTH ann swordfish; PAUSE q state; CONFIG GET hz; DEL none; CONFIG SET swordfish x; ACL SETUSER bob swordfish; MULTI; FLUSHALL; DISCARD")
		run("RPUSH l a b; QPURGE l", "ann|0|QPURGE l|2 jobs deleted")
		run("MULTI; SELECT 2; RPUSH l a; PAUSE q in; DEL l; SELECT 0; EXEC", "ann|2|PAUSE db2:q in|in", "ann|2|DEL db2:l|1 keys deleted")
		run("CONFIG SET hz 20 SENTINEL-PASS swordfish", "ann|0|CONFIG SET hz 20 SENTINEL-PASS <hidden>|OK")
		run("ACL SETUSER bob on >swordfish", "ann|0|ACL SETUSER bob on <hidden>|OK")
		run("SCHEDULE s @yearly later swordfish 0", "ann|0|SCHEDULE s @yearly later <hidden> 0|OK")
		run("RPUSH l a")
		delJob := "DELJOB " + c.Job("l", "x") + " " + c.Job("l", "y")
		run(delJob, "ann|0|"+delJob+"|2 jobs deleted")
		run("FLUSHALL", "ann|0|FLUSHALL|OK")

		for _, path := range []string{"/v1/queues/web:pause", "/p/web?policy=broadcast"} {
			r, err := http.Post("http://ann:swordfish@127.0.0.1:"+c.Info("server", "http_port")+path, "", nil)
			require.NoError(t, err)
			require.NoError(t, r.Body.Close())
			require.Equal(t, http.StatusOK, r.StatusCode, path)
		}
		tube, err := net.Dial("tcp", srv.Broker.BeanstalkAddr().String())
		require.NoError(t, err)
		require.NoError(t, tube.SetDeadline(time.Now().Add(time.Minute)))
		_, err = io.WriteString(tube, "pause-tube default 1\r\n")
		require.NoError(t, err)
		_, err = bufio.NewReader(tube).ReadString('\n')
		require.NoError(t, err)
		require.NoError(t, tube.Close())
		want[log] = append(want[log], "ann|0|PAUSE web all|all", "ann|0|policy web|broadcast", "ann|0|pause-tube default 1|PAUSED")
	}
	for log, lines := range want {
		require.ElementsMatch(t, lines, auditLines(log))
		require.Equal(t, len(lines), strings.Count(log.String(), "msg=audit"))
		require.NotContains(t, log.String(), "swordfish")
	}
}
