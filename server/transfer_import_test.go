package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/jobid"
)

const queuedFields = `"state":"queued","retry":300`

// importedJob returns the record of an old job. n is its body and its place.
func importedJob(queue string, n uint64, fields string) string {
	id := jobid.New(jobid.Hash16([]byte(queue)), [2]uint64{n, n << 8}, [4]byte{1}, 86_400, strings.Contains(fields, `"retry":0`))
	return fmt.Sprintf(`{"type":"job","queue":%q,"id":"%s","created":"%d","body":"%d",%s}`+"\n", queue, id, 15e17+n, n, fields)
}

func importReply(t *testing.T, c *servertest.Client, words ...string) []any {
	t.Helper()
	raw := c.Do(append([]string{"IMPORT"}, words...)...)
	reply, ok := servertest.Decode(t, raw).([]any)
	require.True(t, ok, raw)
	return reply
}

// importUntilPresent repeats an import until the cluster has all its jobs.
func importUntilPresent(t *testing.T, c *servertest.Client, lines ...string) {
	t.Helper()
	servertest.Until(t, "the cluster has the jobs", time.Minute, func() bool {
		return importReply(t, c, "FORCE", "RECORDS", strings.Join(lines, ""))[0] == strings.Repeat("p", len(lines))
	})
}

func TestImportSaysWhatBecameOfEachJob(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	c.Job("q", "new", "UNIQUE", "key")
	c.Do("PAUSE", "closed", "in")
	lines := importedJob("q", 1, queuedFields+`,"replicate":3`) + importedJob("q", 2, queuedFields+`,"unique":"key"`) +
		importedJob("q", 3, `"state":"queued","retry":0`) + importedJob("closed", 4, queuedFields) + importedJob("q", 5, `"state":"leased","retry":300`)
	want := []any{"akora", []any{"PAUSED Queue paused in input, try later"}}
	require.Equal(t, want, importReply(t, c, "DRYRUN", "RECORDS", lines))
	require.Equal(t, ":1\r\n", c.Do("QLEN", "q"))
	require.Equal(t, want, importReply(t, c, "RECORDS", lines[:20], lines[20:]))
	require.Equal(t, "pkarp", importReply(t, c, "ATMOSTONCE", "RECORDS", lines)[0])
	require.Equal(t, []any{"1", "3", "5", "new"}, servertest.Decode(t, c.Do("LRANGE", "q", "0", "-1")))
}

func TestImportOfABadCallChangesNothing(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	good := importedJob("q", 1, queuedFields)
	require.Contains(t, c.Do("IMPORT", "RECORDS", good, "{"), "record 2")
	require.Contains(t, c.Do("IMPORT", "RECORDS", good, `{"type":"end"}`), "leave out the end")
	require.Contains(t, c.Do("IMPORT", "RECORDS", strings.Repeat(good, 2001)), "several calls")
	require.Contains(t, c.Do("IMPORT", "FORCE", "RECORDS"), "syntax error")
	require.Equal(t, ":0\r\n", c.Do("QLEN", "q"))
}

func TestImportObeysRightsAndQuotas(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for _, command := range []string{"QSET mail MAXJOBS 1", "ACL SETUSER mailer on >pw ~mail +import +addjob", "AUTH mailer pw"} {
		require.Equal(t, "+OK\r\n", c.Do(strings.Fields(command)...))
	}
	reply := importReply(t, c, "RECORDS", importedJob("billing", 1, queuedFields), importedJob("mail", 2, `"state":"dead","retry":300`),
		importedJob("mail", 3, queuedFields+`,"kind":"member"`), importedJob("mail", 4, queuedFields), importedJob("mail", 5, queuedFields))
	require.Equal(t, "rrrar", reply[0])
	require.Regexp(t, "NOPERM.*'billing'.*NOPERM.*'bury'.*NOPERM.*'zadd'.*MAXJOBS", fmt.Sprint(reply[1]))
}

func TestImportUndoesAPurgeThroughEachNode(t *testing.T) {
	t.Parallel()
	lines := []string{importedJob("plain", 1, queuedFields+`,"unique":"k"`), importedJob("set", 2, queuedFields+`,"kind":"member","score":"7"`)}
	for n := range uint64(3) {
		lines = append(lines, importedJob("list", 3+n, queuedFields+`,"kind":"element","tail":"left"`))
	}
	for _, node := range servertest.Cluster(t, 3) {
		c := node.Dial(t)
		importUntilPresent(t, c, lines...)
		servertest.Until(t, "the jobs are back", time.Minute, func() bool {
			got := []string{c.Do("LRANGE", "list", "0", "-1"), c.Do("ZSCORE", "set", "2"), c.Do("QLEN", "plain", "CLUSTER")}
			return slices.Equal(got, []string{string(servertest.Command("5", "4", "3")), "$1\r\n7\r\n", ":1\r\n"})
		})
		for _, queue := range []string{"plain", "set", "list"} {
			servertest.Until(t, "all nodes have purged", time.Minute, func() bool { return c.Do("QPURGE", queue, "CLUSTER")[0] == ':' })
		}
	}
}

func TestImportNeedsMostNodesUnlessForced(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--cluster-require-majority", "no")
	c := nodes[0].Dial(t)
	nodes[2].Stop(t)
	servertest.Until(t, "the job is there, and the reply names the node", time.Minute, func() bool {
		return strings.Contains(c.Do("IMPORT", "RECORDS", importedJob("q", 1, queuedFields)), "p\r\n*0\r\n$67\r\nincomplete: no answer from ")
	})
	nodes[1].Stop(t)
	require.Contains(t, c.Do("IMPORT", "RECORDS", importedJob("q", 2, queuedFields)), "-INCOMPLETE half of the nodes")
	importUntilPresent(t, c, importedJob("q", 2, queuedFields))
}

func TestOrderedListFromRedisFollowsItsFirstUse(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"LPUSH q 4":        "1234",
		"RPUSH q 0":        "3210",
		"RPOP q":           "23",
		"LPOP q":           "21",
		"RPOPLPUSH q work": "23",
		"QFILLEDBY q LPUSH;ADDJOB q 4 0 UNIQUE k;LSET q 1 x": "12x4",
	} {
		c := servertest.Start(t).Dial(t)
		runEach(t, c, "QSET q ORDERED", "RPUSH q 3 2 1", "QFILLEDBY q UNKNOWN")
		runEach(t, c, strings.Split(script, ";")...)
		for _, body := range want {
			jobs := servertest.Decode(t, c.Do("GETJOB", "COUNT", "9", "FROM", "q")).([]any)
			require.Len(t, jobs, 1, script)
			require.Equal(t, string(body), jobs[0].([]any)[2], script)
			c.Do("ACKJOB", jobs[0].([]any)[1].(string))
		}
	}
}

func TestImportHoldsBackAGroupThroughEachNode(t *testing.T) {
	t.Parallel()
	for i, node := range servertest.Cluster(t, 3, "--queue", "*", "ORDERED", "MAXBYTES", "5") {
		c := node.Dial(t)
		queue := fmt.Sprint("q", i)
		lines := importedJob(queue, 1, queuedFields) + importedJob(queue, 2, queuedFields+`,"unique":"k","body":"too long"`) +
			importedJob(queue, 3, queuedFields) + importedJob(queue, 4, queuedFields+`,"group":"other"`)
		var letters string
		servertest.Until(t, "each job is settled", time.Minute, func() bool {
			letters = importReply(t, c, "FORCE", "RECORDS", lines)[0].(string)
			return !strings.Contains(letters, "b")
		})
		require.Regexp(t, "[ap]rr[ap]", letters)
	}
}
