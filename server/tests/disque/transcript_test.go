//go:build integration

package disque

import (
	"slices"
	"strconv"
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// intendedDifferences are the only replies of three nodes that may differ from those of Disque.
var intendedDifferences = []servertest.Difference{
	{
		Section: 7,
		Request: `*6\r\n$6\r\nADDJOB\r\n$3\r\nblk\r\n$1\r\nx\r\n$3\r\n300\r\n$9\r\nREPLICATE\r\n$1\r\n2\r\n`,
		Reply:   `-NOREPL no other node can hold a copy now: they have no memory or disk space left, or have paused the queue\r\n`,
		Reason:  "the queue is paused at the other nodes; Disqo says so at once",
	},
	{
		Section: 7,
		Request: `*8\r\n$6\r\nADDJOB\r\n$3\r\nblk\r\n$1\r\nx\r\n$1\r\n0\r\n$9\r\nREPLICATE\r\n$1\r\n2\r\n$3\r\nTTL\r\n$1\r\n1\r\n`,
		Reply:   `-NOREPL no other node can hold a copy now: they have no memory or disk space left, or have paused the queue\r\n`,
		Reason:  "the queue is paused at the other nodes; Disqo says so at once",
	},
	{
		Section: 7,
		Request: `*6\r\n$6\r\nADDJOB\r\n$2\r\ndn\r\n$1\r\nx\r\n$3\r\n400\r\n$9\r\nREPLICATE\r\n$1\r\n3\r\n`,
		Reply:   `-NOREPL Timeout reached before replicating to the requested number of nodes: copies on 2, no answer from <NODE3>\r\n`,
		Reason:  "Disqo also says how many copies exist and which nodes did not reply",
	},
	{
		Section: 7,
		Request: `*4\r\n$6\r\nADDJOB\r\n$2\r\ndn\r\n$1\r\nx\r\n$3\r\n400\r\n`, Reply: `+<JOB40~05a1>\r\n`,
		Reason: "the default needs two copies, so that one dead node of three does not block ADDJOB; Disque returns an error",
	},
	{
		Section: 7, Line: 573,
		Request: `*6\r\n$6\r\nADDJOB\r\n$2\r\ncq\r\n$1\r\nx\r\n$4\r\n1000\r\n$9\r\nREPLICATE\r\n$1\r\n4\r\n`,
		Reply:   `-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 4, possible 3)\r\n`,
		Reason:  "Disqo also says how many copies are possible",
	},
	{
		Section: 7, Line: 622,
		Request: `*6\r\n$6\r\nADDJOB\r\n$2\r\nlv\r\n$1\r\nx\r\n$4\r\n1000\r\n$9\r\nREPLICATE\r\n$1\r\n3\r\n`,
		Reply:   `-NOREPL Not enough reachable nodes for the requested replication level, since I'm unable to hold a copy of the message for the following reason: I'm leaving the cluster (copies wanted 3, possible 2)\r\n`,
		Reason:  "Disqo also says how many copies are possible",
	},
	{
		Section: 7, Line: 624,
		Request: `*6\r\n$6\r\nADDJOB\r\n$2\r\nlv\r\n$1\r\nx\r\n$4\r\n1000\r\n$9\r\nREPLICATE\r\n$1\r\n4\r\n`,
		Reply:   `-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 4, possible 2)\r\n`,
		Reason:  "Disqo also says how many copies are possible",
	},
	{
		Section: 7, Line: 626,
		Request: `*6\r\n$6\r\nADDJOB\r\n$2\r\nlv\r\n$1\r\nx\r\n$4\r\n1000\r\n$9\r\nREPLICATE\r\n$1\r\n3\r\n`,
		Reply:   `-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 3, possible 2)\r\n`,
		Reason:  "Disqo also says how many copies are possible",
	},
}

// TestTranscript sends the recorded requests of three Disque nodes, and compares the replies. The tests of package
// server do the same for a single node.
func TestTranscript(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, "cluster-node-timeout 2000")
	u := newUnit(t, nodes)
	names := map[string]servertest.NodeName{}
	for i, n := range nodes {
		u.ids[i] = u.do(i, "CLUSTER", "MYID").(string)
		names[strconv.Itoa(i+1)] = servertest.NodeName{ID: u.ids[i], Port: strconv.Itoa(n.port)}
	}
	r := servertest.Replay{
		Nodes:    names,
		Intended: intendedDifferences,
		Repeat:   true,
		Dial:     func(conn string) *servertest.Client { return u.dial(int(conn[1] - '1')) }, // k1 to k3
		Before:   u.event,
	}
	if otherServer() != "" {
		r.Intended = nil
	}
	r.Run(t, servertest.Transcript(t, "../../testdata/transcript.txt", 7, 7), 40)
}

// event does what a comment in the transcript says, for example it kills a node.
func (u *unit) event(e servertest.Exchange) {
	switch {
	case e.Text == "wait until CLUSTER INFO on each node reports cluster_reachable_nodes:2":
		u.waitConnected()
	case e.Text == "wait ~1.5s for gossip":
		u.eventually(job{}, "node 2 flags node 1 with leaving", func() bool { return slices.Contains(u.flagged(1, "leaving"), u.ids[0]) && u.reachable(1) == 1 })
	case e.Text == "n3 killed; next command issued immediately, before failure detection":
		u.kill(2)
	case e.Text == "wait until n3 is flagged fail":
		u.eventually(job{}, "node 1 flags node 3 with fail", func() bool { return slices.Contains(u.flagged(0, "fail"), u.ids[2]) && u.reachable(0) == 1 })
	case !e.Request:
		u.fail(job{}, "line %d: unknown event: %s", e.Line, e.Text)
	}
}
