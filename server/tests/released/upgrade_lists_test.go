//go:build integration

package released

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Lists stay exactly what they are during a rolling upgrade and on the way back, and after the leader has failed then. Each mix of
// versions pushes, pops, moves and edits.
func TestUpgradeKeepsLists(t *testing.T) {
	t.Parallel()
	withAndWithoutLog(t, func(t *testing.T, directives []string) {
		old := releasedBinary(t)
		nodes := startCluster(t, directives, old, old, old)
		lists := expectedLists{}
		lists.edit(t, nodes.dial(t), "released ")
		for round, program := range []string{servertest.Binary(t), old} {
			for i, n := range nodes {
				n.restart(t, program)
				nodes.awaitLinks(t)
				clients := nodes.dial(t)
				lists.check(t, clients)
				for _, c := range clients {
					lists.useAsQueues(t, c)
				}
				lists.edit(t, clients, fmt.Sprint("round ", round, " node ", i, " "))
			}
		}
		lists.check(t, nodes.dial(t))
		lists.check(t, killLeader(t, nodes).dial(t))
	})
}

// killLeader kills the leader, and returns the other nodes.
func killLeader(t *testing.T, nodes cluster) cluster {
	t.Helper()
	leader := slices.IndexFunc(nodes.dial(t), func(c *servertest.Client) bool { return c.Info("cluster", "cluster_is_leader") == "1" })
	require.GreaterOrEqual(t, leader, 0, "no node leads")
	nodes[leader].Kill()
	return slices.Delete(slices.Clone(nodes), leader, leader+1)
}

func withAndWithoutLog(t *testing.T, test func(t *testing.T, directives []string)) {
	t.Run("with logs", func(t *testing.T) { t.Parallel(); test(t, withLog) })
	t.Run("without logs", func(t *testing.T) { t.Parallel(); test(t, withoutLog) })
}

// edit runs commands at the nodes in turn, on new lists whose names begin with prefix.
func (l expectedLists) edit(t *testing.T, nodes []*servertest.Client, prefix string) {
	t.Helper()
	for i, line := range []string{
		"RPUSH @right popped a replaced d removed e moved", "LINSERT @right BEFORE d c", "LSET @right 2 b", "LPOP @right",
		"LREM @right 0 removed", "LMOVE @right @working RIGHT LEFT", "LPUSH @right first", "EXPIRE @right 3600",
		"LPUSH @left popped finished z x", "LINSERT @left AFTER x y", "BRPOP @left 0", "LMOVE @left @working RIGHT LEFT",
		"LREM @working 1 finished",
		"LPUSH @before 3 2 1", "RPUSH @after overwritten", "RENAME @before @after",
		"RPUSH @expired a b", "PEXPIRE @expired 1",
		"RPUSH db3:@right trimmed a b trimmed", "LTRIM db3:@right 1 2",
	} {
		words := strings.Fields(line)
		for k := range words {
			words[k] = strings.Replace(words[k], "@", prefix, 1)
		}
		reply := nodes[i%len(nodes)].Do(words...)
		require.NotEqual(t, byte('-'), reply[0], "%s: %s", line, reply)
	}
	awaitReply(t, nodes[0], ":0\r\n", "EXISTS", prefix+"expired")
	for name, want := range map[string][]string{
		"@right": {"first", "a", "b", "c", "d", "e"}, "@left": {"x", "y", "z"}, "@working": {"moved"},
		"@before": nil, "@after": {"1", "2", "3"}, "@expired": nil, "db3:@right": {"a", "b"},
	} {
		name = strings.Replace(name, "@", prefix, 1)
		l[name] = nil
		for _, body := range want {
			l[name] = append(l[name], element{body, throughLeader})
		}
	}
}

// expectedLists has the elements of each list from left to right, by the name of its queue. Only the order of elements from
// the same node is certain.
type expectedLists map[string][]element

type element struct {
	Body string
	Node int // where it was pushed or moved
}

// throughLeader is the node of all elements in a cluster with a leader, so that their whole order is certain.
const throughLeader = 0

// check verifies that all nodes answer with the same lists, and that those are the expected ones.
func (l expectedLists) check(t *testing.T, nodes []*servertest.Client) {
	t.Helper()
	for name, want := range l {
		got := lrange(t, nodes[0], name)
		require.ElementsMatch(t, bodies(want), got, name)
		for _, c := range nodes[1:] {
			require.Equal(t, got, lrange(t, c, name), name)
		}
		byNode := map[int][]string{}
		for _, e := range want {
			byNode[e.Node] = append(byNode[e.Node], e.Body)
		}
		for node, own := range byNode {
			require.Equal(t, own, among(got, own), "%s: the elements from node %d", name, node)
		}
		awaitOnlyCopiesOf(t, nodes, name, got)
	}
}

// useAsQueues pushes to one end of some lists, and pops and moves at the other one.
func (l expectedLists) useAsQueues(t *testing.T, c *servertest.Client) {
	t.Helper()
	for _, db := range []string{"db3:", ""} {
		l.push(t, c, "LPUSH", db+"left")
		l.push(t, c, "RPUSH", db+"right")
		l.take(t, db+"left", inDatabase(t, c, "RPOP", db+"left"))
		l.take(t, db+"right", inDatabase(t, c, "LPOP", db+"right"))
	}
	moved := l.take(t, "left", inDatabase(t, c, "LMOVE", "left", "working", "RIGHT", "LEFT"))
	l["working"] = slices.Insert(l["working"], 0, element{moved, throughLeader})
	finished := l.take(t, "right", inDatabase(t, c, "LMOVE", "right", "working", "LEFT", "LEFT"))
	require.EqualValues(t, 1, inDatabase(t, c, "LREM", "working", "1", finished))
}

// push adds a few elements with LPUSH or RPUSH.
func (l expectedLists) push(t *testing.T, c *servertest.Client, command, name string) {
	t.Helper()
	var added []string
	for range 4 {
		e := element{fmt.Sprintf("%s %d", name, pushes.Add(1)), throughLeader}
		at := 0
		if command == "RPUSH" {
			at = len(l[name])
		}
		l[name] = slices.Insert(l[name], at, e)
		added = append(added, e.Body)
	}
	require.IsType(t, int64(0), inDatabase(t, c, command, name, added...))
}

// pushes makes the bodies of elements unique.
var pushes atomic.Int64

// take removes the element that a pop or a move has answered with, and returns it.
func (l expectedLists) take(t *testing.T, name string, reply any) string {
	t.Helper()
	at := slices.IndexFunc(l[name], func(e element) bool { return e.Body == reply })
	require.GreaterOrEqual(t, at, 0, "%s has no element %v", name, reply)
	l[name] = slices.Delete(l[name], at, at+1)
	return reply.(string)
}

func bodies(elements []element) (all []string) {
	for _, e := range elements {
		all = append(all, e.Body)
	}
	return all
}

// among returns those of the elements that are in set, in their order.
func among(elements, set []string) (found []string) {
	for _, e := range elements {
		if slices.Contains(set, e) {
			found = append(found, e)
		}
	}
	return found
}

// inDatabase runs a command for the list with that queue, after a SELECT if it is in database 3.
func inDatabase(t *testing.T, c *servertest.Client, command, queue string, args ...string) any {
	t.Helper()
	name, other := strings.CutPrefix(queue, "db3:")
	if other {
		require.Equal(t, "+OK\r\n", c.Do("SELECT", "3"))
		defer c.Do("SELECT", "0")
	}
	return servertest.Decode(t, c.Do(append([]string{command, name}, args...)...))
}

func lrange(t *testing.T, c *servertest.Client, queue string) (elements []string) {
	t.Helper()
	reply := inDatabase(t, c, "LRANGE", queue, "0", "-1")
	require.IsType(t, []any{}, reply)
	for _, e := range reply.([]any) {
		elements = append(elements, e.(string))
	}
	return elements
}

// awaitOnlyCopiesOf waits until the nodes have no other jobs in a queue than these elements. A copy of a finished element
// could bring it back later.
func awaitOnlyCopiesOf(t *testing.T, nodes []*servertest.Client, queue string, elements []string) {
	t.Helper()
	for i, c := range nodes {
		servertest.Until(t, fmt.Sprintf("node %d has no finished element of %s", i, queue), upgradeWithin, func() bool {
			reply := servertest.Decode(t, c.Do("JSCAN", "BUSYLOOP", "QUEUE", queue, "REPLY", "all", "LOCAL")).([]any)
			return !slices.ContainsFunc(reply[1].([]any), func(job any) bool {
				fields := job.([]any)
				return !slices.Contains(elements, fields[slices.Index(fields, "body")+1].(string))
			})
		})
	}
}
