//go:build integration

package released

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// lasting is what each phase of an upgrade leaves for the later ones: elements of a list, keys, deliveries with tokens,
// schedules, results, settings of queues, members of a sorted set, revised jobs and jobs of a tube.
type lasting struct {
	elements   []string
	keys       map[string]string // the ids of their jobs
	deliveries []fenced
	schedules  map[string]map[any]any // their fields, by name
	results    map[string]string      // by the id of the kept job
	settings   map[string]string      // the reply of QGET, by queue
	members    []string               // each followed by its score
	revised    []string               // ids
	buried     []string               // numbers of jobs in a tube
}

// fenced is a job that was delivered twice.
type fenced struct {
	id                string
	outdated, current int64 // tokens
}

// add leaves one more of each kind at a node.
func (s *lasting) add(t *testing.T, c *servertest.Client, phase string) {
	t.Helper()
	if s.keys == nil {
		s.keys = map[string]string{}
		s.schedules = map[string]map[any]any{}
		s.results = map[string]string{}
		s.settings = map[string]string{}
	}
	s.schedule(t, c, phase, "CRON_TZ=Europe/Berlin 30 3 29 2 *")
	require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "deleted "+phase, "@yearly", "reports", "run", "0"))
	require.Equal(t, ":1\r\n", c.Do("UNSCHEDULE", "deleted "+phase))

	c.Do("RPUSH", "stays", "removed", "pushed "+phase, "moved "+phase, "popped")
	require.Contains(t, c.Do("RPOP", "stays"), "popped")
	require.Equal(t, ":1\r\n", c.Do("LREM", "stays", "0", "removed"))
	require.Contains(t, c.Do("LMOVE", "stays", "db3:moved", "RIGHT", "LEFT"), phase)
	s.elements = append(s.elements, "moved "+phase, "pushed "+phase)

	s.keys["queued "+phase] = c.Job("unique", "queued", "UNIQUE", "queued "+phase)
	s.keys["done "+phase] = c.Job("unique", "done", "UNIQUE", "done "+phase, "FOR", "3600")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", s.keys["done "+phase]))
	// The others must ask for these two, and only this node's log has the second.
	s.keys["alone "+phase] = c.Job("unique", "alone", "UNIQUE", "alone "+phase, "REPLICATE", "1")
	s.keys["done alone "+phase] = c.Job("unique", "done", "UNIQUE", "done alone "+phase, "REPLICATE", "1", "FOR", "3600")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", s.keys["done alone "+phase]))

	kept := c.Job("reports kept", phase, "KEEP", "3600")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", kept, "RESULT", phase))
	s.results[kept] = phase

	for _, queue := range []string{"set " + phase, "unset " + phase} {
		require.Equal(t, "+OK\r\n", c.Do("QSET", queue, "RATE", "50", "1", "MAXTRIES", "5"))
		if strings.HasPrefix(queue, "unset") {
			require.Equal(t, ":1\r\n", c.Do("QUNSET", queue))
		}
		s.settings[queue] = c.Do("QGET", queue)
	}

	score := fmt.Sprint(len(s.members), ".5")
	require.Equal(t, ":2\r\n", c.Do("ZADD", "ranked", score, phase, "-1", "popped"))
	require.Contains(t, c.Do("ZPOPMIN", "ranked"), "popped")
	s.members = append(s.members, phase, score)

	revised := c.Job("revised", "first", "REPLICATE", "3", "TTL", "900")
	revise(t, c, "revised", revised)
	s.revised = append(s.revised, revised)
	s.buried = append(s.buried, dialTubes(t, c).putBuried(t))

	id := c.Job("fenced", phase, "RETRY", "3600")
	deliver := func() int64 {
		job := servertest.Decode(t, c.Do("GETJOB", "WITHTOKEN", "FROM", "fenced")).([]any)[0].([]any)
		require.Equal(t, id, job[1])
		return job[4].(int64)
	}
	outdated := deliver()
	require.Equal(t, ":1\r\n", c.Do("NACK", fmt.Sprint(id, ":", outdated), "DELAY", "0"))
	s.deliveries = append(s.deliveries, fenced{id, outdated, deliver()})
}

// schedule sets a schedule that does not run during the test.
func (s *lasting) schedule(t *testing.T, c *servertest.Client, name, when string) {
	t.Helper()
	require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", name, when, "reports", name, "0", "PRIORITY", "7", "CATCHUP"))
	s.schedules[name] = schedules(t, c)[name]
}

// schedules returns the schedules of a node by name, with the fields that must not change during an upgrade.
func schedules(t *testing.T, c *servertest.Client) map[string]map[any]any {
	t.Helper()
	all := map[string]map[any]any{}
	for _, row := range servertest.Decode(t, c.Do("SCHEDULES")).([]any) {
		fields := map[any]any{}
		for pair := range slices.Chunk(row.([]any), 2) {
			if slices.Contains([]any{"name", "when", "next", "last", "runs", "catch-up", "job"}, pair[0]) {
				fields[pair[0]] = pair[1]
			}
		}
		all[fields["name"].(string)] = fields
	}
	return all
}

// check verifies that each node has what add has left in earlier phases.
func (s *lasting) check(t *testing.T, nodes []*servertest.Client) {
	t.Helper()
	for _, c := range nodes {
		servertest.Until(t, fmt.Sprint("a node has the schedules ", s.schedules), upgradeWithin, func() bool {
			return assert.ObjectsAreEqual(s.schedules, schedules(t, c))
		})
		for _, key := range slices.Sorted(maps.Keys(s.keys)) {
			require.Equal(t, s.keys[key], c.Job("unique", "again", "UNIQUE", key), key)
		}
		for _, d := range s.deliveries {
			require.Equal(t, ":0\r\n", c.Do("ACKJOB", fmt.Sprint(d.id, ":", d.outdated)))
		}
		for id, result := range s.results {
			awaitReply(t, c, string(servertest.Command("done", result)), "WAITJOB", id, "1000", "WITHRESULT")
		}
		for queue, settings := range s.settings {
			awaitReply(t, c, settings, "QGET", queue)
		}
		awaitReply(t, c, string(servertest.Command(s.members...)), "ZRANGE", "ranked", "0", "-1", "WITHSCORES")
		for _, id := range s.revised {
			awaitRevision(t, c, id)
			awaitField(t, c, id, "reason", longReason)
		}
		tube := dialTubes(t, c)
		for _, id := range s.buried {
			tube.checkBuried(t, id)
		}
	}
}

// awaitListCopies waits until no node has a copy of an element that add has taken out of its list. Such a copy would
// bring the element back if its other holders were lost.
func awaitListCopies(t *testing.T, nodes []*servertest.Client) {
	t.Helper()
	taken := regexp.MustCompile(`\n(removed|moved|popped)`)
	for _, c := range nodes {
		servertest.Until(t, "a node has only the elements that stay", upgradeWithin, func() bool {
			return !taken.MatchString(c.Do("JSCAN", "BUSYLOOP", "QUEUE", "stays", "REPLY", "all", "LOCAL"))
		})
	}
}

// finish verifies that the latest tokens count, and that each element and each job of the tube is there once.
func (s *lasting) finish(t *testing.T, nodes []*servertest.Client) {
	t.Helper()
	c := nodes[0]
	for _, d := range s.deliveries {
		require.Equal(t, ":1\r\n", c.Do("ACKJOB", fmt.Sprint(d.id, ":", d.current)))
	}
	tube := dialTubes(t, c)
	for _, id := range s.buried {
		tube.finishBuried(t, id)
	}
	awaitEmpty(t, nodes, "tube")
	var elements []string
	for range s.elements {
		reply := servertest.Decode(t, c.Do("BLPOP", "stays", "db3:moved", "20"))
		require.NotNil(t, reply, "only these elements came: %q", elements)
		elements = append(elements, reply.([]any)[1].(string))
	}
	require.ElementsMatch(t, s.elements, elements)
	for _, n := range nodes {
		require.Equal(t, ":0\r\n", n.Do("EXISTS", "stays", "db3:moved"))
	}
}
