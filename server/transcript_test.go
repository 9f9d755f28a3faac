package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// lastSingleNodeSection is the last section of the transcript for one node. The tests in server/tests/disque replay the
// rest, which needs a cluster of three nodes.
const lastSingleNodeSection = 6

// otherNode is the ID of a node that does not exist.
const otherNode = "0123456789abcdef0123456789abcdef01234567"

// intended lists all replies that may differ from those of Disque. Requests and replies are written as in the
// transcript, with the same masks.
var intended = []servertest.Difference{
	{
		Section: 1, Request: `*1\r\n$5\r\nHELLO\r\n`,
		Reply:  `*3\r\n:1\r\n$40\r\n<NODE0>\r\n*4\r\n$40\r\n<NODE0>\r\n$9\r\n127.0.0.1\r\n$5\r\n<PORT0>\r\n$1\r\n1\r\n`,
		Reason: `HELLO shows the address that the client used to connect, so clients can always reach it`,
	},
	{
		Section: 6, Request: `*1\r\n$5\r\nHELLO\r\n`,
		Reply:  `*3\r\n:1\r\n$40\r\n<NODE0>\r\n*4\r\n$40\r\n<NODE0>\r\n$9\r\n127.0.0.1\r\n$5\r\n<PORT0>\r\n$3\r\n100\r\n`,
		Reason: `HELLO shows the address that the client used to connect, so clients can always reach it`,
	},
	{
		Section: 1, Request: `*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n`,
		Reply: `%7\r\n$6\r\nserver\r\n$5\r\ndisqo\r\n$7\r\nversion\r\n$5\r\n7.2.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:<INT>\r\n` +
			`$4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n`,
		Reason: `HELLO 3 replies as in Redis, so that Redis clients can connect`,
	},
	{
		Section: 1, Request: `*2\r\n$7\r\nCOMMAND\r\n$5\r\nCOUNT\r\n`,
		Reply:  `:136\r\n`,
		Reason: `Disqo has more commands than Disque, for example MULTI, ACL and BACKUP`,
	},
	{
		Section: 6, Line: 483, Request: `*4\r\n$6\r\nADDJOB\r\n$2\r\ns1\r\n$1\r\nx\r\n$1\r\n0\r\n`,
		Reply: `-OOM no room in the queue "s1": this node is out of memory, with <INT> of 1 bytes in use; see the largest queues in disqo top, or raise maxmemory. ` +
			`The largest use of this node's memory is the queues themselves: use fewer queues and groups, and unpause the empty ones\r\n`,
		Reason: `the error names the queue, and says how to make room`,
	},
	{
		Section: 6, Request: `*4\r\n$7\r\nCLUSTER\r\n$4\r\nMEET\r\n$9\r\nlocalhost\r\n$4\r\n7711\r\n`,
		Reply:  `+OK\r\n`,
		Reason: `CLUSTER MEET also accepts host names`,
	},
	{
		Section: 6, Request: `*2\r\n$7\r\nCLUSTER\r\n$5\r\nNODES\r\n`,
		Reply:  `$<LEN>\r\n<NODE0> 127.0.0.1:<PORT0>@<INT> myself 0 0 connected\n\r\n`,
		Reason: `a node that is bound to one address shows it, together with its bus port`,
	},
	{
		Section: 2, Request: `*6\r\n$6\r\nADDJOB\r\n$2\r\nq1\r\n$1\r\nb\r\n$1\r\n0\r\n$9\r\nREPLICATE\r\n$5\r\n65535\r\n`,
		Reply:  `-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 65535, possible 1)\r\n`,
		Reason: `the error also says how many copies are possible`,
	},
	{
		Section: 2, Request: `*6\r\n$6\r\nADDJOB\r\n$2\r\nq1\r\n$1\r\nb\r\n$1\r\n0\r\n$9\r\nREPLICATE\r\n$1\r\n2\r\n`,
		Reply:  `-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 2, possible 1)\r\n`,
		Reason: `the error also says how many copies are possible`,
	},
	{
		Section: 2, Request: `*7\r\n$6\r\nADDJOB\r\n$2\r\nq1\r\n$1\r\nb\r\n$1\r\n0\r\n$9\r\nREPLICATE\r\n$1\r\n2\r\n$5\r\nASYNC\r\n`,
		Reply:  `-NOREPL Not enough reachable nodes for the requested replication level (copies wanted 2, possible 1)\r\n`,
		Reason: `the error also says how many copies are possible`,
	},
	{
		Section: 6, Line: 509, Request: `*4\r\n$6\r\nADDJOB\r\n$2\r\ns1\r\n$1\r\nx\r\n$1\r\n0\r\n`,
		Reply:  `-NOREPL Not enough reachable nodes for the requested replication level, since I'm unable to hold a copy of the message for the following reason: I'm leaving the cluster (copies wanted 1, possible 0)\r\n`,
		Reason: `the error also says how many copies are possible`,
	},
	{
		Section: 6, Request: `*2\r\n$6\r\nCLIENT\r\n$5\r\nBOGUS\r\n`,
		Reply:  `-ERR unknown subcommand 'BOGUS'. Try CLIENT HELP.\r\n`,
		Reason: `the error is the same as in Redis, because Redis clients test for it`,
	},
	{
		Section: 6, Line: 485, Request: `*2\r\n$7\r\nENQUEUE\r\n$40\r\n<JOB29~05a0>\r\n`,
		Reply:  `:0\r\n`,
		Reason: `a full node takes back the jobs that it holds anyway`,
	},
}

// TestTranscript sends recorded requests to one node and compares its replies with those of Disque.
func TestTranscript(t *testing.T) {
	t.Parallel()
	require.LessOrEqual(t, len(intended), 25, "the differences should stay few")
	srv := servertest.StartManual(t, "--profile", "disque", "--appendonly", "no", "--cluster-name", "transcript") // its CLUSTER MEET must not join a broker on port 7711
	control := srv.Dial(t)                                                                                        // reads the state of the node; not part of the transcript
	r := servertest.Replay{
		Nodes:    map[string]servertest.NodeName{"0": {ID: bulkOf(control.Do("CLUSTER", "MYID")), Port: srv.Addr[strings.LastIndexByte(srv.Addr, ':')+1:]}},
		Intended: intended,
		Dial:     func(string) *servertest.Client { return srv.Dial(t) },
		Before:   func(e servertest.Exchange) { srv.Advance(pauses[e.Comment]) },
		Sent: func(e servertest.Exchange) {
			if strings.Contains(e.Text, `TIMEOUT\r\n$2\r\n50\r\n`) {
				blockedClients(t, control, 1)
				srv.Advance(100 * time.Millisecond)
			}
		},
		Blocked: func() {
			eventually(t, "a client is blocked", func() bool { return control.Info("clients", "blocked_clients") == "1" })
		},
	}
	r.Run(t, servertest.Transcript(t, "testdata/transcript.txt", 1, lastSingleNodeSection), 260)
}

// pauses has the time that passes before a request with this comment. Their job has a TTL of two seconds.
var pauses = map[string]time.Duration{"after more than half of the TTL": 1100 * time.Millisecond, "after expiry": 2 * time.Second}
