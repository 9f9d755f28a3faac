//go:build integration

package released

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// subcommands records what HELP lists.
func subcommands(t *testing.T, p *servertest.Process, seen *facts) {
	c := p.Dial(t)
	for _, command := range []string{"ACL", "CLIENT", "CLUSTER", "COMMAND", "CONFIG", "DEBUG", "LATENCY", "SLOWLOG"} {
		names := map[string]bool{}
		for _, line := range servertest.Decode(t, c.Do(command, "HELP")).([]any) {
			names[subcommand.FindString(strings.TrimPrefix(line.(string), command+" "))] = true
		}
		delete(names, "")
		for _, name := range slices.Sorted(maps.Keys(names)) {
			seen.note("yes", command, "HELP", name)
		}
	}
}

var subcommand = regexp.MustCompile(`^[A-Z][A-Z-]+\b`)

// channels records what subscribers and publishers get, also on the broker's own channels.
func channels(t *testing.T, _ *servertest.Process, seen *facts) {
	inBothProtocols(t, seen, "channels", func(p *servertest.Process, subscriber *servertest.Client, note listener) {
		c := p.Dial(t)
		message := func(about string) { note("message "+about, masked(t, subscriber.Raw())) }
		converse(t, subscriber, "SUBSCRIBE news\nPSUBSCRIBE sp?rt.*\nPING", note)
		converse(t, c, "PUBSUB CHANNELS\nPUBSUB CHANNELS x*\nPUBSUB NUMSUB news none\nPUBSUB NUMPAT\nPUBLISH none hello\nPUBLISH news hello", note)
		message("of a channel")
		converse(t, c, "PUBLISH sport.today hello", note)
		message("of a pattern")
		converse(t, subscriber, "UNSUBSCRIBE news\nPUNSUBSCRIBE\nUNSUBSCRIBE\nSUBSCRIBE disqo:dead:mail", note)
		c.Do("BURY", c.Job("mail", "hello"), "REASON", "broken")
		message("of disqo:dead:mail")
		for _, end := range endings {
			id := c.Job("news", "hello")
			subscriber.Do("SUBSCRIBE", "disqo:job:"+id)
			c.Do(strings.Fields(strings.ReplaceAll(end, "$id", id))...)
			message("of disqo:job:ID after " + end)
		}
	})
}

// endings are the commands that end a job.
var endings = []string{"ACKJOB $id", "FASTACK $id", "BURY $id REASON broken", "DELJOB $id"}

// outcomes records what a waiting WAITJOB answers for each end of a job.
func outcomes(t *testing.T, _ *servertest.Process, seen *facts) {
	p := servertest.Exec(t, withoutLog...)
	for _, end := range endings {
		id := p.Dial(t).Job("mail", "hello")
		seen.note(unblocked(t, p, "WAITJOB "+id+" 0", strings.ReplaceAll(end, "$id", id)), "WAITJOB that waits for", end)
	}
}

// blocking records what the commands for lists answer after they have waited.
func blocking(t *testing.T, _ *servertest.Process, seen *facts) {
	p := servertest.Exec(t, withoutLog...)
	for _, command := range []string{"BLPOP l 0", "BRPOP l 0", "BLMPOP 0 1 l LEFT", "BLMOVE l m LEFT LEFT 0", "BRPOPLPUSH l m 0"} {
		seen.note(unblocked(t, p, command, "RPUSH l a"), command, "that waits for RPUSH l a")
	}
}

// unblocked returns the reply to a command that blocks until another client sends the second one.
func unblocked(t *testing.T, p *servertest.Process, blocks, unblocks string) string {
	t.Helper()
	waiting := p.Dial(t)
	c := p.Dial(t)
	// The broker sends the replies of a pipeline when it cannot go on, so the second command has begun to wait by then.
	waiting.Send("PING\r\n" + blocks + "\r\n")
	require.Equal(t, "+PONG\r\n", waiting.Raw())
	require.Equal(t, ":1\r\n", c.Do(strings.Fields(unblocks)...))
	return masked(t, waiting.Raw())
}

// sentinel records what the port for clients of Redis Sentinel answers.
func sentinel(t *testing.T, _ *servertest.Process, seen *facts) {
	port := servertest.Exec(t, "--appendonly", "no", "--sentinel-port", "any").Dial(t).Info("server", "sentinel_port")
	c := servertest.Dial(t, "127.0.0.1:"+port)
	for pair := range slices.Chunk(servertest.Decode(t, c.Do("SENTINEL", "MASTER", "mymaster")).([]any), 2) {
		seen.note("yes", "sentinel: field of SENTINEL MASTER", pair[0].(string))
	}
	converse(t, c, `
SENTINEL GET-MASTER-ADDR-BY-NAME mymaster
SENTINEL GET-MASTER-ADDR-BY-NAME other
SENTINEL MASTER other
SENTINEL SENTINELS mymaster
SENTINEL REPLICAS mymaster
SENTINEL CKQUORUM mymaster
SENTINEL MYID
ROLE
LPUSH l a
SUBSCRIBE +switch-master
`, func(line, reply string) { seen.note(reply, "sentinel:", line) })
}

const importedJob = `{"type":"job","queue":"mail","id":"D-9d56935c-9sZRgeePvQYjBIBkGkXy1an/-ffff","state":"queued",` +
	`"created":"1798898980881000000","ttl_ms":3153599995992,"retry":300,"replicate":1,"body":"imported"}` + "\n"

// imports records the replies to IMPORT.
func imports(t *testing.T, _ *servertest.Process, seen *facts) {
	inBothProtocols(t, seen, "imports", func(_ *servertest.Process, c *servertest.Client, note listener) {
		for _, line := range []string{"IMPORT DRYRUN RECORDS", "IMPORT RECORDS", "IMPORT FORCE ATMOSTONCE RECORDS"} {
			note(line+" job", masked(t, c.Do(append(strings.Fields(line), importedJob)...)))
		}
	})
}
