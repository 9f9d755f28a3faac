//go:build integration

package released

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var mixedCases = []mixedCase{
	{"PAUSE", mixedPauses, true},
	{"QPURGE", mixedPurges, true},
	{"SCHEDULE", mixedSchedules, true},
	{"QSET", mixedSettings, true},
	{"limits", mixedLimits, false},
	{"KEEP", mixedResults, false},
	{"JSCAN CLUSTER", mixedSearches, false},
	{"dead jobs", mixedDeadJobs, false},
	{"ACKJOB", mixedAcks, false},
	{"LMOVE", mixedMoves, false},
	{"sorted sets", mixedSortedSets, false},
	{"tubes", mixedTubes, false},
	{"NACK BODY", mixedRevisions, false},
	{"failures", mixedFailures, false},
	{"tokens", mixedTokens, false},
	{"keys", mixedKeys, false},
	{"WAITJOB", mixedWaits, false},
	{"GETJOB", mixedFetches, false},
	{"RETRY", mixedRetries, false},
	{"PUBLISH", mixedChannels, false},
	{"QLEN CLUSTER", mixedTotals, false},
}

const (
	zero, one = ":0\r\n", ":1\r\n"
	ok        = "+OK\r\n"
)

// jobFields returns the fields of a job at a node, or nothing if the node does not have it.
func jobFields(t *testing.T, c *servertest.Client, id string) map[any]any {
	t.Helper()
	fields := map[any]any{}
	list, _ := servertest.Decode(t, c.Do("SHOW", id, "FULL", "LOCAL")).([]any)
	for pair := range slices.Chunk(list, 2) {
		fields[pair[0]] = pair[1]
	}
	return fields
}

// awaitField waits until a field of a job has a value at a node.
func awaitField(t *testing.T, c *servertest.Client, id, field string, want any) {
	t.Helper()
	what := fmt.Sprintf("%s of the job %q is %v", field, jobFields(t, c, id)["body"], want)
	servertest.Until(t, what, upgradeWithin, func() bool { return jobFields(t, c, id)[field] == want })
}

// fetch waits for the next job of a queue, and returns its id and its token.
func fetch(t *testing.T, c *servertest.Client, queue string) (id string, token int64) {
	t.Helper()
	jobs, _ := servertest.Decode(t, c.Do("GETJOB", "TIMEOUT", "20000", "WITHTOKEN", "FROM", queue)).([]any)
	require.Len(t, jobs, 1, queue)
	job := jobs[0].([]any)
	return job[1].(string), job[4].(int64)
}

func mixedPauses(t *testing.T, nodes []*servertest.Client) mixedSteps {
	nodes[2].Do("PAUSE", "pause none", "all", "bcast")
	for _, c := range nodes {
		awaitReply(t, c, "+all\r\n", "PAUSE", "pause none", "state", "LOCAL")
	}
	pauses := []string{"in", "out", "all", "none"}
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			origin.Do("PAUSE", "pause in", "out", "bcast") // the later one wins
			for _, pause := range pauses {
				require.Equal(t, "+"+pause+"\r\n", origin.Do("PAUSE", "pause "+pause, pause, "bcast"))
			}
		},
		check: func(t *testing.T, _, other *servertest.Client) {
			for _, pause := range pauses {
				awaitReply(t, other, "+"+pause+"\r\n", "PAUSE", "pause "+pause, "state", "LOCAL")
			}
			require.Contains(t, other.Do("ADDJOB", "pause in", "refused", "0"), "-PAUSED")
		},
		finish: func(t *testing.T, nodes []*servertest.Client) {
			awaitReply(t, nodes[0], "+none\r\n", "PAUSE", "pause none", "state", "LOCAL") // the old pause has not come back
			nodes[2].Do("PAUSE", "pause all", "none", "bcast")
			awaitReply(t, nodes[0], "+none\r\n", "PAUSE", "pause all", "state", "LOCAL")
		},
	}
}

// Each node has jobs without copies, so only the purge itself can delete them.
func mixedPurges(t *testing.T, nodes []*servertest.Client) mixedSteps {
	var purged []string
	spared := map[string]string{} // by node
	for _, c := range nodes {
		dead := c.Job("purged dead", "dead", "REPLICATE", "1")
		require.Equal(t, one, c.Do("BURY", dead))
		purged = append(purged, dead, c.Job("purged", "queued", "REPLICATE", "1"), c.Job("purged", "delayed", "REPLICATE", "1", "DELAY", "3600"),
			c.Job("purged", "copied", "REPLICATE", "3"))
		spared[c.Self().ID] = c.Job("purged dead", "alive", "REPLICATE", "1")
	}
	var later string
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			awaitMillisecond(t) // a purge may miss a job of the same moment
			origin.Do("QPURGE", "purged", "bcast")
			origin.Do("QPURGE", "purged dead", "STATE", "dead", "bcast")
			awaitMillisecond(t)
			later = origin.Job("purged", "later", "REPLICATE", "1")
		},
		check: func(t *testing.T, _, other *servertest.Client) {
			for _, id := range purged {
				servertest.Until(t, "the job is purged", upgradeWithin, func() bool {
					state := jobFields(t, other, id)["state"]
					return state == nil || state == "acked" // it stays so while a holder is down
				})
			}
			require.NotEmpty(t, jobFields(t, other, spared[other.Self().ID]), "STATE dead spares a queued job")
		},
		finish: func(t *testing.T, nodes []*servertest.Client) {
			id, _ := fetch(t, nodes[2], "purged")
			require.Equal(t, later, id)
		},
	}
}

// awaitMillisecond returns when the clocks of the nodes are past all that has happened.
func awaitMillisecond(t *testing.T) {
	began := time.Now()
	servertest.Until(t, "time passes", upgradeWithin, func() bool { return time.Since(began) > upgradeRounding*time.Millisecond })
}

func mixedSchedules(t *testing.T, nodes []*servertest.Client) mixedSteps {
	await := func(t *testing.T, c *servertest.Client, want map[string]map[any]any) {
		t.Helper()
		servertest.Until(t, fmt.Sprint("a node has the schedules ", want), upgradeWithin, func() bool {
			return assert.ObjectsAreEqual(want, schedules(t, c))
		})
	}
	for _, name := range []string{"deleted", "replaced", "unchanged"} {
		require.Equal(t, ok, nodes[2].Do("SCHEDULE", name, "0 0 29 2 *", "reports", name, "0"))
	}
	want := schedules(t, nodes[2])
	for _, c := range nodes {
		await(t, c, want)
	}
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Equal(t, one, origin.Do("UNSCHEDULE", "deleted"))
			require.Equal(t, ok, origin.Do("SCHEDULE", "replaced", "CRON_TZ=Asia/Tokyo 5 4 29 2 *", "other", "new", "0", "RETRY", "7", "CATCHUP"))
			require.Equal(t, ok, origin.Do("SCHEDULE", "added", "@every 1000h", "reports", "", "0", "UNIQUE", "key"))
			want = schedules(t, origin)
			require.Len(t, want, 3)
		},
		check: func(t *testing.T, _, other *servertest.Client) { await(t, other, want) },
		finish: func(t *testing.T, nodes []*servertest.Client) {
			require.Equal(t, one, nodes[2].Do("UNSCHEDULE", "added"))
			delete(want, "added")
			await(t, nodes[0], want) // the first one has not come back either
		},
	}
}

func mixedDeadJobs(t *testing.T, nodes []*servertest.Client) mixedSteps {
	buried := nodes[2].Job("buried", "buried", "REPLICATE", "3")
	failed := nodes[0].Job("failed", "failed", "REPLICATE", "3", "MAXTRIES", "1")
	kicked := nodes[2].Job("kicked", "kicked", "REPLICATE", "3")
	require.Equal(t, one, nodes[2].Do("BURY", kicked))
	for _, c := range nodes {
		awaitField(t, c, kicked, "state", "dead")
	}
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Equal(t, one, origin.Do("BURY", buried, "REASON", "it is broken"))
			fetch(t, origin, "failed")
			require.Equal(t, one, origin.Do("NACK", failed))
			require.Equal(t, one, origin.Do("KICKJOB", kicked))
		},
		check: func(t *testing.T, _, other *servertest.Client) {
			awaitField(t, other, buried, "state", "dead")
			awaitField(t, other, buried, "reason", "it is broken")
			awaitField(t, other, failed, "state", "dead")
			awaitField(t, other, kicked, "generation", int64(2))
			require.Equal(t, zero, other.Do("QLEN", "buried", "LOCAL"))
		},
		finish: func(t *testing.T, nodes []*servertest.Client) {
			require.Equal(t, one, nodes[2].Do("KICK", "buried"))
			require.Equal(t, one, nodes[2].Do("KICK", "failed"))
			for _, queue := range []string{"buried", "failed", "kicked"} {
				id, _ := fetch(t, nodes[0], queue)
				require.Equal(t, one, nodes[0].Do("ACKJOB", id))
				awaitEmpty(t, nodes, queue)
			}
		},
	}
}

func mixedAcks(_ *testing.T, nodes []*servertest.Client) mixedSteps {
	ids := []string{nodes[0].Job("acked", "here", "REPLICATE", "3"), nodes[2].Job("acked", "there", "REPLICATE", "3")}
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Equal(t, ":2\r\n", origin.Do("ACKJOB", ids[0], ids[1]))
		},
		check: func(t *testing.T, origin, other *servertest.Client) {
			origin.Do("ACKJOB", other.Job("acked", "unknown to the origin", "REPLICATE", "1"))
			require.Equal(t, one, origin.Do("FASTACK", other.Job("acked", "fast", "REPLICATE", "3")))
			awaitEmpty(t, []*servertest.Client{other}, "acked")
		},
		finish: func(t *testing.T, nodes []*servertest.Client) { awaitEmpty(t, nodes, "acked") },
	}
}

func mixedMoves(t *testing.T, nodes []*servertest.Client) mixedSteps {
	nodes[0].Do("RPUSH", "source", "here")
	nodes[1].Do("RPUSH", "source", "there")
	for _, c := range nodes {
		servertest.Until(t, "a node has both elements", upgradeWithin, func() bool { return len(scan(t, c, "source")) == 2 })
	}
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Contains(t, origin.Do("LMOVE", "source", "target", "LEFT", "RIGHT"), "here")
			require.Contains(t, origin.Do("BLMOVE", "source", "target", "LEFT", "RIGHT", "20"), "there")
		},
		check: func(t *testing.T, _, other *servertest.Client) { awaitEmpty(t, []*servertest.Client{other}, "source") },
		finish: func(t *testing.T, nodes []*servertest.Client) {
			awaitEmpty(t, nodes, "source")
			var elements []any
			for range 2 {
				reply, _ := servertest.Decode(t, nodes[2].Do("BLPOP", "target", "20")).([]any)
				elements = append(elements, reply...)
			}
			require.ElementsMatch(t, []any{"target", "here", "target", "there"}, elements)
			awaitEmpty(t, nodes, "target")
		},
	}
}

// scan returns the ids of all jobs of a queue at a node, copies included.
func scan(t *testing.T, c *servertest.Client, queue string) []any {
	t.Helper()
	return servertest.Decode(t, c.Do("JSCAN", "BUSYLOOP", "QUEUE", queue, "LOCAL")).([]any)[1].([]any)
}

func mixedTokens(t *testing.T, nodes []*servertest.Client) mixedSteps {
	nodes[0].Job("fenced", "fenced", "REPLICATE", "3")
	id, token := fetch(t, nodes[0], "fenced")
	outdated := fmt.Sprint(id, ":", token)
	current := ""
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Equal(t, one, origin.Do("NACK", outdated, "DELAY", "0"))
			_, next := fetch(t, origin, "fenced")
			require.Greater(t, next, token)
			current = fmt.Sprint(id, ":", next)
		},
		check: func(t *testing.T, _, other *servertest.Client) {
			awaitReply(t, other, zero, "WORKING", outdated)
			require.Equal(t, zero, other.Do("ACKJOB", outdated))
		},
		finish: func(t *testing.T, nodes []*servertest.Client) {
			require.Equal(t, one, nodes[2].Do("ACKJOB", current))
			awaitEmpty(t, nodes, "fenced")
		},
	}
}

func mixedKeys(*testing.T, []*servertest.Client) mixedSteps {
	ids := map[string]string{}
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			ids["copied"] = origin.Job("unique", "first", "UNIQUE", "copied")
			ids["alone"] = origin.Job("unique", "first", "UNIQUE", "alone", "REPLICATE", "1")
			ids["done"] = origin.Job("unique", "first", "UNIQUE", "done", "FOR", "3600", "REPLICATE", "1")
			require.Equal(t, one, origin.Do("ACKJOB", ids["done"]))
		},
		check: func(t *testing.T, _, other *servertest.Client) {
			for key, id := range ids {
				require.Equal(t, id, other.Job("unique", "second", "UNIQUE", key), key)
			}
		},
		finish: func(t *testing.T, nodes []*servertest.Client) {
			require.Equal(t, one, nodes[0].Do("ACKJOB", ids["copied"]))
			servertest.Until(t, "the key is free", upgradeWithin, func() bool {
				return nodes[2].Job("unique", "third", "UNIQUE", "copied") != ids["copied"]
			})
		},
	}
}

func mixedWaits(*testing.T, []*servertest.Client) mixedSteps {
	return mixedSteps{check: func(t *testing.T, origin, other *servertest.Client) {
		waiter := servertest.Dial(t, other.Conn.RemoteAddr().String())
		for _, c := range []struct{ copies, command, outcome string }{
			{"1", "ACKJOB", "done"}, {"3", "ACKJOB", "done"}, {"1", "BURY", "dead"}, {"3", "BURY", "dead"}, {"1", "DELJOB", "gone"},
		} {
			id := origin.Job("awaited", "awaited", "REPLICATE", c.copies)
			waiter.Send("PING\r\nWAITJOB " + id + " 20000\r\n")
			require.Equal(t, "+PONG\r\n", waiter.Raw(), "it is sent when WAITJOB has begun to wait")
			other.Job("barrier", "follows the question on each link", "REPLICATE", "3")
			require.Equal(t, one, origin.Do(c.command, id))
			require.Contains(t, waiter.Raw(), c.outcome, c)
		}
	}}
}

// A consumer gets the jobs of another node, with their attributes.
func mixedFetches(*testing.T, []*servertest.Client) mixedSteps {
	return mixedSteps{check: func(t *testing.T, origin, other *servertest.Client) {
		for i, options := range [][]string{
			{"REPLICATE", "3"},
			{"REPLICATE", "1", "RETRY", "0"},
			{"REPLICATE", "1", "RETRY", "77", "TTL", "5000", "PRIORITY", "9", "MAXTRIES", "4", "UNIQUE", "key"},
		} {
			queue := fmt.Sprint("fetched ", i, " by ", other.Self().ID)
			id := origin.Job(queue, "body", options...)
			want := jobFields(t, origin, id)
			got, _ := fetch(t, other, queue)
			require.Equal(t, id, got)
			for _, field := range []string{"queue", "repl", "ctime", "retry", "body", "priority", "max-tries", "unique"} {
				require.Equal(t, want[field], jobFields(t, other, id)[field], "%s of a job with %s", field, options)
			}
			require.Equal(t, one, other.Do("ACKJOB", id))
			awaitEmpty(t, []*servertest.Client{origin, other}, queue)
		}
	}}
}

// A holder asks before it queues a job whose RETRY is over, and hears that another node has it.
func mixedRetries(*testing.T, []*servertest.Client) mixedSteps {
	return mixedSteps{check: func(t *testing.T, origin, other *servertest.Client) {
		id := origin.Job("retried", "waits", "REPLICATE", "3", "RETRY", "1")
		awaitSeconds(t, other, 2)
		servertest.Until(t, "the job is in one queue", upgradeWithin, func() bool {
			return origin.Do("QLEN", "retried", "LOCAL") == zero || other.Do("QLEN", "retried", "LOCAL") == zero
		})
		require.Equal(t, one, origin.Do("ACKJOB", id))
	}}
}

func mixedChannels(*testing.T, []*servertest.Client) mixedSteps {
	return mixedSteps{check: func(t *testing.T, origin, other *servertest.Client) {
		other.Do("SUBSCRIBE", "news")
		origin.Do("PUBLISH", "news", "text")
		require.Equal(t, []any{"message", "news", "text"}, servertest.Decode(t, other.Raw()))
	}}
}

func mixedTotals(_ *testing.T, nodes []*servertest.Client) mixedSteps {
	for _, c := range nodes {
		c.Job("counted", "counted", "REPLICATE", "1")
	}
	return mixedSteps{check: func(t *testing.T, _, other *servertest.Client) {
		awaitReply(t, other, ":3\r\n", "QLEN", "counted", "CLUSTER")
	}}
}

func mixedSortedSets(t *testing.T, nodes []*servertest.Client) mixedSteps {
	require.Equal(t, ":3\r\n", nodes[2].Do("ZADD", "ranked", "1", "raised", "2", "removed", "0", "popped"))
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Equal(t, one, origin.Do("ZADD", "ranked", "2.5", "added"))
			require.Equal(t, "11", servertest.Decode(t, origin.Do("ZINCRBY", "ranked", "10", "raised")))
			require.Equal(t, one, origin.Do("ZREM", "ranked", "removed"))
			require.Contains(t, origin.Do("ZPOPMIN", "ranked"), "popped")
		},
		check: func(t *testing.T, _, other *servertest.Client) {
			awaitReply(t, other, string(servertest.Command("added", "2.5", "raised", "11")), "ZRANGE", "ranked", "0", "-1", "WITHSCORES")
		},
		finish: func(t *testing.T, nodes []*servertest.Client) {
			require.Contains(t, nodes[2].Do("BZPOPMAX", "ranked", "20"), "raised")
			require.Contains(t, nodes[0].Do("BZPOPMIN", "ranked", "20"), "added")
			awaitEmpty(t, nodes, "ranked")
		},
	}
}
