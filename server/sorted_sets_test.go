package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// server/tests/redis compares the replies of the commands for sorted sets with those of Redis. The tests here are about what a sorted
// set has in common with a queue.

// playSteps runs steps of the form "command; command -> the last reply, as fmt prints it".
func playSteps(t *testing.T, c *servertest.Client, steps ...string) {
	t.Helper()
	for _, step := range steps {
		commands, want, _ := strings.Cut(step, " -> ")
		replies := servertest.Each(c, strings.Split(commands, "; "), strings.Fields)
		got, failed := strings.CutPrefix(replies[len(replies)-1], "-")
		if !failed {
			got = fmt.Sprint(decode(t, got))
		}
		servertest.Replied(t, want, got, step)
	}
}

func TestSortedSetsAreQueues(t *testing.T) {
	t.Parallel()
	for name, steps := range map[string][]string{
		"jobs": {
			"ADDJOB s x 0 -> WRONGTYPE...", "ADDJOB s x 0 DELAY 900 -> WRONGTYPE...", "GETJOB FROM s -> WRONGTYPE...", "QLEN s -> 2", "QPURGE s -> 2",
			"ADDJOB s x 0; ZADD s 1 a -> WRONGTYPE...", "ZCARD s -> WRONGTYPE...", "GETJOB FROM s; ZADD s 1 a -> WRONGTYPE...",
			"ADDJOB later x 0 DELAY 900; ZADD later 1 a -> WRONGTYPE...",
		},
		"lists": {"LPOS s a -> WRONGTYPE...", "ZCARD s -> 2", "RPUSH l x; RPOPLPUSH l s -> WRONGTYPE...", "LLEN l -> 1"},
		"paused input": {
			"PAUSE s in; ZADD s 3 c -> PAUSED...", "ZINCRBY s 1 a -> PAUSED...", "ZPOPMIN s -> [a 1]",
			"RPUSH l x; MULTI; LPOP l; ZADD s 1 x; EXEC; LLEN l -> 1", "PAUSE l in; MULTI; ZREM s b; LPUSH l b; EXEC; ZCARD s -> 1",
		},
		"paused output": {"PAUSE s out; ZPOPMIN s -> []", "ZADD s 0 c -> 1", "PAUSE s none; ZPOPMIN s -> [c 0]"},
		"quota": {
			"QSET s MAXJOBS 2; ZADD s 5 a 3 c -> MAXLEN...", "ZINCRBY s 2 a -> 3", "MULTI; ZINCRBY s 1 a; ZADD s CH 7 b; EXEC -> [4 1]",
			"RPUSH l x; MULTI; LPOP l; ZADD s 1 x; EXEC; LLEN l -> 1", "MULTI; ZPOPMIN s; ZADD s 9 a; EXEC; ZCARD s -> 2", "ZREM s a; ZADD s 3 c -> 1",
		},
		"rate":    {"QSET s RATE 1 3600; ZPOPMIN s 2 -> [a 1]", "ZPOPMIN s -> []", "ZREM s b -> 1"},
		"ordered": {"QSET s ORDERED; ZADD s 3 c -> FAILED the queue is ORDERED...", "ZPOPMIN s -> [a 1]"},
		"renamed": {"QSET o ORDERED; RENAME s o -> FAILED the queue is ORDERED...", "ZCARD s -> 2"},
		"full node": {
			"CONFIG SET maxmemory 1; ZADD s 3 c -> OOM...", "MULTI; ZREM s c; LPUSH l c; EXEC -> EXECABORT...", "ZPOPMIN s -> [a 1]", "ZREM s b -> 1",
		},
		"producer": {
			"ACL SETUSER p on nopass ~s +@produce; AUTH p x; ZADD s 3 c -> 1", "ZADD other 1 a -> NOPERM...", "ZPOPMIN s -> NOPERM...",
		},
		"missing commands": {"ZRANGE s - + BYLEX -> ERR Disqo has no ranges by member...", "ZUNIONSTORE u 1 s -> FAILED unknown command..."},
		"frameworks": {
			"ZADD huey.redis.app 0 x -> FAILED this looks like a task of huey...",
			`ZADD messages__queue NX 1 {"body":"x","headers":[],"uniqid":"1"} -> FAILED this looks like a task of Symfony...`,
			`SELECT 1; ZADD schedule 1 {"class":"Mail","jid":"1"} -> FAILED this looks like a task of Sidekiq...`,
			`ZADD queues:default:delayed 1 {"displayName":"Mail","attempts":0} -> FAILED this looks like a task of Laravel...`,
			`ZADD schedule 1 {"class":"Mail"} -> 1`, "ZADD messages__queue 1 x -> 1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := servertest.Start(t).Dial(t)
			require.Equal(t, ":2\r\n", c.Do("ZADD", "s", "2", "b", "1", "a"))
			playSteps(t, c, steps...)
		})
	}
}

func TestJobCommandsOnlyDeleteAMember(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	c.Do("ZADD", "s", "2", "b", "1", "a")
	id := decode(t, c.Do("QPEEK", "s", "1")).([]any)[0].([]any)[1].(string)
	for _, command := range []string{"NACK", "WORKING", "DEQUEUE", "ENQUEUE", "BURY", "KICKJOB", "PROMOTE"} {
		servertest.Replied(t, "-WRONGTYPE...", c.Do(command, id), command)
	}
	playSteps(t, c, "DELJOB "+id+" -> 1", "ZRANGE s 0 -1 -> [b]")
}
