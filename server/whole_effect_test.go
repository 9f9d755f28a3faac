package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// These tests have commands that must be refused rather than report a success for nothing, or for a part.

// atEachPair runs a test at a single node, and in a cluster with the producer and the operator at two nodes, of which either or neither leads.
func atEachPair(t *testing.T, test func(t *testing.T, producer, operator *servertest.Client)) {
	for _, row := range []struct{ size, producer, operator int }{{1, 0, 0}, {3, 0, 1}, {3, 1, 2}, {3, 2, 0}} {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			servertest.Virtual(t, func(t *testing.T) {
				nodes := servertest.Cluster(t, row.size)
				test(t, nodes[row.producer].Dial(t), nodes[row.operator].Dial(t))
			})
		})
	}
}

func TestPatternInPlaceOfAQueue(t *testing.T) {
	const refused = " -> -ERR this command takes the name of one queue, not a pattern"
	atEachPair(t, func(t *testing.T, producer, operator *servertest.Client) {
		producer.Job("mail", "x", "REPLICATE", producer.ClusterInfo("cluster_size"))
		script(t, operator, "PAUSE * out"+refused, "PAUSE m?il all BCAST"+refused, "PAUSE * none"+refused, "PAUSE nothing* in LOCAL"+refused,
			"QPURGE *"+refused, "QPURGE ma* STATE queued CLUSTER"+refused, "KICK m*"+refused,
			"PAUSE * state -> +none", "QPURGE nothing* -> :0", "KICK nothing* -> :0", "DEL * -> :0", "QLEN mail -> :1",
			"PAUSE future out -> +out", "PAUSE future none -> +none")

		producer.Job("mai?", "x", "REPLICATE", "1", "DELAY", "100")
		script(t, operator, "PAUSE mai? out -> +out", "PAUSE mail state -> +none", "KICK mai? -> :0", "QPURGE mai? -> :1", "PAUSE mai? none -> +none",
			"QPURGE mail -> :1")
	})
}

func TestPauseNeedsAMode(t *testing.T) {
	t.Parallel()
	script(t, servertest.Start(t).Dial(t), "PAUSE q LOCAL -> -ERR PAUSE needs a mode", "PAUSE q CLUSTER -> -ERR PAUSE needs a mode",
		"PAUSE q BCAST -> +none", "PAUSE q STATE LOCAL -> +none")
}

func TestWholeKeysLeaveNoJobsBehind(t *testing.T) {
	const refused = " -> -FAILED the queue 'q' has delayed, leased or dead jobs"
	for name, addOther := range map[string]func(c *servertest.Client) (id string){
		"delayed":          func(c *servertest.Client) string { return c.Job("q", "x", "DELAY", "1000") },
		"with single copy": func(c *servertest.Client) string { return c.Job("q", "x", "DELAY", "1000", "REPLICATE", "1") },
		"leased": func(c *servertest.Client) string {
			id := c.Job("q", "x")
			c.Do("GETJOB", "FROM", "q")
			return id
		},
		"dead": func(c *servertest.Client) string {
			id := c.Job("q", "x")
			c.Do("BURY", id)
			return id
		},
	} {
		t.Run(name, func(t *testing.T) {
			atEachPair(t, func(t *testing.T, producer, operator *servertest.Client) {
				id := addOther(producer)
				script(t, operator, "RPUSH list a -> :1", "FLUSHALL"+refused, "FLUSHDB"+refused, "DEL list q"+refused, "RENAMENX list q"+refused)
				producer.Job("q", "queued")
				script(t, operator, "RENAME q new"+refused, "RENAMENX q new"+refused, "RENAME list q"+refused, "UNLINK q"+refused,
					"EXPIRE q 0"+refused, "PEXPIRE q 5000"+refused, "RENAME q q -> +OK", "RENAMENX q list -> :0",
					"SELECT 1 -> +OK", "FLUSHDB -> +OK", "SELECT 0 -> +OK",
					"LLEN list -> :1", "LLEN q -> :1", "TTL q -> :-1", "EXISTS new -> :0", "LTRIM q 1 0 -> +OK")
				require.Contains(t, operator.Do("SHOW", id), id)
				script(t, operator, "QPURGE q -> :1", "FLUSHALL -> +OK", "DBSIZE -> :0", "DEL q -> :0")
			})
		})
	}
}

func TestRenameDropsNoKeys(t *testing.T) {
	atEachPair(t, func(t *testing.T, producer, operator *servertest.Client) {
		producer.Job("q", "plain")
		id := producer.Job("q", "keyed", "UNIQUE", "k")
		script(t, operator, "RENAME q new -> -FAILED the queue 'q' has jobs with UNIQUE keys", "LLEN q -> :2")
		require.Equal(t, id, producer.Job("q", "again", "UNIQUE", "k"))
		script(t, operator, "DELJOB "+id+" -> :1", "RENAME q new -> +OK", "DEL new -> :1")
	})
}

// An element stays in the broker until its pop is known to have reached the client.
func TestPoppedElementsAreNotLeftBehind(t *testing.T) {
	atEachPair(t, func(t *testing.T, _, c *servertest.Client) {
		commands := []string{"RPUSH a x y z", "LPOP a", "RENAME a b", "LPOP b", "EXPIRE b 100", "DEL a b", "FLUSHALL"}
		require.Equal(t, ":3\r\n"+bulk("x")+ok+bulk("y")+":1\r\n:1\r\n"+ok, strings.Join(servertest.Each(c, commands, strings.Fields), ""))
	})
}

func TestScheduleForASortedSet(t *testing.T) {
	t.Parallel()
	script(t, servertest.Start(t).Dial(t), "ZADD z 1 m -> :1", "SCHEDULE s @daily z x 0 -> -WRONGTYPE", "SCHEDULES -> *0")
}

func TestClientOptionsThatWouldBeIgnored(t *testing.T) {
	t.Parallel()
	script(t, servertest.Start(t).Dial(t), "CLIENT TRACKING maybe -> -ERR syntax error", "CLIENT TRACKING ON OPTINN -> -ERR syntax error",
		"CLIENT TRACKING ON REDIRECT -> -ERR syntax error", "CLIENT TRACKING ON BCAST PREFIX a NOLOOP -> +OK", "CLIENT TRACKING OFF -> +OK",
		"CLIENT NO-TOUCH maybe -> -ERR syntax error", "CLIENT NO-TOUCH off -> +OK")
}
