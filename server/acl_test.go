package server_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/tests/servertest"
)

// commandExamples has an example of each command that needs a right. JOB stands for the ID of a job in the queue mail.
var commandExamples = map[string]string{
	"addjob": "ADDJOB mail body 0", "getjob": "GETJOB NOHANG FROM mail", "ackjob": "ACKJOB JOB", "fastack": "FASTACK JOB",
	"nack": "NACK JOB DELAY 1", "working": "WORKING JOB", "bury": "BURY JOB REASON x", "enqueue": "ENQUEUE JOB", "dequeue": "DEQUEUE JOB",
	"info": "INFO", "show": "SHOW JOB", "qlen": "QLEN mail", "qpeek": "QPEEK mail 1", "qstat": "QSTAT mail", "qscan": "QSCAN", "jscan": "JSCAN",
	"cluster|info": "CLUSTER INFO", "cluster|nodes": "CLUSTER NODES", "cluster|myid": "CLUSTER MYID",
	"publish": "PUBLISH news x", "subscribe": "SUBSCRIBE news", "unsubscribe": "UNSUBSCRIBE news", "psubscribe": "PSUBSCRIBE n*", "punsubscribe": "PUNSUBSCRIBE n*",
	"pubsub": "PUBSUB NUMPAT",
	"deljob": "DELJOB JOB", "kick": "KICK mail", "kickjob": "KICKJOB JOB", "promote": "PROMOTE JOB", "pause": "PAUSE mail state", "qpurge": "QPURGE mail",
	"loadjob": "LOADJOB x", "acl": "ACL LIST", "backup": "BACKUP x", "bgrewriteaof": "BGREWRITEAOF", "client|list": "CLIENT LIST", "client|kill": "CLIENT KILL ID 999999",
	"client|pause": "CLIENT PAUSE 0", "cluster": "CLUSTER SAVECONFIG", "config": "CONFIG GET port", "debug": "DEBUG SLEEP 0", "latency": "LATENCY LATEST",
	"zadd": "ZADD mail 1 x", "zincrby": "ZINCRBY mail 1 x", "zscore": "ZSCORE mail x", "zmscore": "ZMSCORE mail x", "zrank": "ZRANK mail x",
	"zrevrank": "ZREVRANK mail x", "zcard": "ZCARD mail", "zcount": "ZCOUNT mail 0 1", "zrange": "ZRANGE mail 0 1",
	"zrevrange": "ZREVRANGE mail 0 1", "zrangebyscore": "ZRANGEBYSCORE mail 0 1", "zrevrangebyscore": "ZREVRANGEBYSCORE mail 1 0",
	"zscan": "ZSCAN mail 0", "zrem": "ZREM mail x", "zremrangebyrank": "ZREMRANGEBYRANK mail 0 1",
	"zremrangebyscore": "ZREMRANGEBYSCORE mail 0 1", "zpopmin": "ZPOPMIN mail", "zpopmax": "ZPOPMAX mail",
	"bzpopmin": "BZPOPMIN mail mail 0.01", "bzpopmax": "BZPOPMAX mail mail 0.01", "zmpop": "ZMPOP 2 mail mail MIN",
	"bzmpop": "BZMPOP 0.01 2 mail mail MIN",
	"lpush":  "LPUSH mail x", "rpush": "RPUSH mail x", "lpushx": "LPUSHX mail x", "rpushx": "RPUSHX mail x", "lpop": "LPOP mail", "rpop": "RPOP mail",
	"blpop": "BLPOP mail 0.01", "brpop": "BRPOP mail 0.01", "lmpop": "LMPOP 1 mail LEFT", "blmpop": "BLMPOP 0.01 1 mail LEFT",
	"lmove": "LMOVE mail mail LEFT RIGHT", "blmove": "BLMOVE mail mail LEFT RIGHT 0.01", "rpoplpush": "RPOPLPUSH mail mail",
	"brpoplpush": "BRPOPLPUSH mail mail 0.01", "llen": "LLEN mail", "lrange": "LRANGE mail 0 1", "lindex": "LINDEX mail 0", "lpos": "LPOS mail x",
	"lrem": "LREM mail 1 x", "ltrim": "LTRIM mail 0 9", "del": "DEL mail", "unlink": "UNLINK mail", "exists": "EXISTS mail", "type": "TYPE mail",
	"qfilledby": "QFILLEDBY mail LPUSH", "linsert": "LINSERT mail BEFORE x y", "lset": "LSET mail 0 x", "rename": "RENAME mail mail", "renamenx": "RENAMENX mail mail",
	"expire": "EXPIRE mail 999", "pexpire": "PEXPIRE mail 999999", "expireat": "EXPIREAT none 1", "pexpireat": "PEXPIREAT none 1",
	"persist": "PERSIST mail", "ttl": "TTL mail", "pttl": "PTTL mail", "expiretime": "EXPIRETIME mail", "pexpiretime": "PEXPIRETIME mail",
	"flushdb": "FLUSHDB", "flushall": "FLUSHALL", "watch": "WATCH other", "client|unblock": "CLIENT UNBLOCK 999999",
	"keys": "KEYS *", "scan": "SCAN 0", "dbsize": "DBSIZE",
	"waitjob": "WAITJOB JOB 1", "schedule": "SCHEDULE s @daily mail x 0", "unschedule": "UNSCHEDULE s", "schedules": "SCHEDULES",
	"runschedule": "RUNSCHEDULE s", "workers": "WORKERS", "memory": "MEMORY USAGE mail",
	"qset": "QSET other TTL 9", "qunset": "QUNSET other", "qget": "QGET mail", "qgroups": "QGROUPS mail", "qtimes": "QTIMES mail",
	"import":  "IMPORT RECORDS x",
	"export":  "EXPORT LIMITS",
	"monitor": "MONITOR", "slowlog": "SLOWLOG LEN", "shutdown": "SHUTDOWN NOW NOW",
}

// openCommands need a login, but no right.
var openCommands = []string{
	"PING", "ECHO x", "TIME", "SELECT 0", "COMMAND COUNT", "HELLO", "HELLO 2", "MULTI", "DISCARD", "UNWATCH", "CLIENT ID", "CLIENT GETNAME", "CLIENT SETNAME x",
	"CLIENT SETINFO LIB-NAME x", "CLIENT INFO", "ACL WHOAMI",
}

// category returns the commands of a category, as ACL CAT lists them.
func category(t *testing.T, c *servertest.Client, name string) (list []string) {
	t.Helper()
	words, isList := servertest.Decode(t, c.Do("ACL", "CAT", name)).([]any)
	require.True(t, isList)
	for _, w := range words {
		list = append(list, w.(string))
	}
	return list
}

// Run each command as a user that has all rights except this one, and as a user that has only this one. Do it alone, in
// a pipeline, in MULTI, and in RESP2 and RESP3.
func TestEachCommandNeedsItsRight(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	root := srv.Dial(t)
	var all []string
	for _, name := range []string{"produce", "consume", "inspect", "admin"} {
		all = append(all, category(t, root, name)...)
	}
	require.Len(t, all, len(commandExamples), "each command that needs a right has an example")
	for _, name := range all {
		words, known := commandExamples[name]
		require.True(t, known, name)
		job := root.Job("mail", "body")
		args := strings.Fields(strings.ReplaceAll(words, "JOB", "\x00"))
		for i, a := range args {
			args[i] = strings.ReplaceAll(a, "\x00", job)
		}
		if strings.HasPrefix(words, "ADDJOB") || strings.HasSuffix(strings.Fields(words)[0], "JOB") {
			args[0] = strings.Fields(words)[0] // the name of the command itself contains JOB
		}
		denied := "-NOPERM User without has no permissions to run the '" + name + "' command\r\n"
		require.Equal(t, ok, root.Do("ACL", "SETUSER", "without", "reset", "on", ">pw", "~*", "+@all"))
		if name == "qget" { // these include it
			require.Equal(t, ok, root.Do("ACL", "SETUSER", "without", "-addjob", "-getjob"))
		}
		require.Equal(t, ok, root.Do("ACL", "SETUSER", "without", "-"+name))
		require.Equal(t, ok, root.Do("ACL", "SETUSER", "only", "reset", "on", ">pw", "~*", "+"+name))
		for _, who := range []string{"without", "only"} {
			for _, proto := range []string{"2", "3"} {
				c := srv.Dial(t)
				require.NotContains(t, c.Do("HELLO", proto, "AUTH", who, "pw"), "ERR")
				c.Send(string(servertest.Command("PING")) + string(servertest.Command(args...)) + string(servertest.Command("PING")))
				require.Equal(t, pong, c.Raw())
				reply := c.Raw()
				if who == "without" {
					require.Equal(t, denied, reply, name)
					require.Equal(t, pong, c.Raw(), "the next command still works")
					c.Do("MULTI")
					require.Equal(t, denied, c.Do(args...), name)
					require.Contains(t, c.Do("EXEC"), "-EXECABORT")
				} else {
					require.NotContains(t, reply, "NOPERM", name)
				}
				require.NoError(t, c.Conn.Close())
			}
		}
	}
}

func TestCommandsWithoutRights(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--user", "nobody", "on", ">pw")
	c := srv.Dial(t)
	root := srv.Dial(t)
	gone := srv.Dial(t)
	require.Equal(t, ok, c.Do("AUTH", "nobody", "pw"))
	require.Equal(t, pong, gone.Do("PING"))
	require.Equal(t, ok, root.Do("ACL", "SETUSER", "default", "off"))
	root.Closed()
	gone.Closed()
	unauthenticated := srv.Dial(t)
	for _, words := range openCommands {
		require.False(t, strings.HasPrefix(c.Do(strings.Fields(words)...), "-"), words)
		if words != "HELLO 2" {
			require.Equal(t, "-NOAUTH Authentication required.\r\n", unauthenticated.Do(strings.Fields(words)...), words)
		}
	}
}

// Each command either needs a right or is open to all users on purpose. A command without an entry would need all
// rights.
func TestEachCommandHasRightOrIsOpen(t *testing.T) {
	t.Parallel()
	root := servertest.Start(t).Dial(t)
	names, isList := servertest.Decode(t, root.Do("COMMAND", "LIST")).([]any)
	require.True(t, isList)
	require.NotEmpty(t, names)
	for _, name := range names {
		_, rights := commandExamples[name.(string)]
		open := slices.ContainsFunc(openCommands, func(words string) bool {
			return strings.EqualFold(strings.Fields(words)[0], name.(string))
		})
		require.True(t, rights || open || slices.Contains([]string{"auth", "exec", "readonly", "reset", "quit", "role", "sentinel"}, name.(string)), name)
	}
	right, name := acl.RightFor("forgotten", "")
	require.Equal(t, "+@all", right.String())
	require.Equal(t, "forgotten", name)
}

// A user with access to one queue can do nothing with other queues, neither by name nor by the ID of a job. It also
// cannot see them.
func TestUserSeesOnlyItsQueues(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	root := srv.Dial(t)
	c := srv.Dial(t)
	require.Equal(t, ok, root.Do("ACL", "SETUSER", "mailer", "on", ">pw", "~mail", "~mail:*", "+@all"))
	require.Equal(t, ok, c.Do("AUTH", "mailer", "pw"))
	mine := root.Job("mail", "mine")
	other := root.Job("sms", "other")
	for _, words := range []string{
		"ADDJOB sms body 0", "GETJOB NOHANG FROM sms", "GETJOB NOHANG COUNT 2 FROM mail sms", "QLEN sms", "QPEEK sms 1", "QSTAT sms", "QSTAT sms FULL",
		"PAUSE sms in", "KICK sms", "QPURGE sms",
	} {
		require.Equal(t, "-NOPERM User mailer has no permissions to access the queue 'sms'\r\n", c.Do(strings.Fields(words)...), words)
	}
	for _, words := range []string{
		"SHOW " + other, "SHOW " + other + " FULL", "ACKJOB " + other, "FASTACK " + other, "NACK " + other,
		"WORKING " + other, "BURY " + other + " REASON x", "ENQUEUE " + other, "DEQUEUE " + other, "DELJOB " + other, "KICKJOB " + other,
		"PROMOTE " + other + " PRIORITY 1", "ACKJOB " + mine + " " + other, "NACK " + mine + " " + other + " DELAY 1",
	} {
		require.Equal(t, "-NOPERM User mailer has no permissions to access the queue of job '"+other+"'\r\n", c.Do(strings.Fields(words)...), words)
	}
	require.Equal(t, "-NOPERM User mailer has no permissions to access the queue ''\r\n", c.Do("ADDJOB", "", "body", "0"))
	require.Equal(t, "-NOPERM User mailer has no permissions to access the queue ''\r\n", c.Do("GETJOB", "NOHANG", "FROM", "mail", ""))
	require.Contains(t, root.Do("SHOW", other), "queued", "the refused commands must not change the job")
	require.Contains(t, c.Do("QSCAN"), "mail")
	require.NotContains(t, c.Do("QSCAN", "BUSYLOOP"), "sms")
	require.Contains(t, c.Do("JSCAN"), mine)
	require.NotContains(t, c.Do("JSCAN", "REPLY", "all"), other)
	require.NotContains(t, c.Do("JSCAN", "QUEUE", "sms"), other)
	for _, words := range []string{
		"ADDJOB mail body 0", "ADDJOB mail:x body 0", "QLEN mail", "QSTAT mail", "SHOW " + mine, "WORKING " + mine, "NACK " + mine, "GETJOB NOHANG FROM mail mail:x",
		"PAUSE mail state", "ACKJOB " + mine,
	} {
		require.NotContains(t, c.Do(strings.Fields(words)...), "NOPERM", words)
	}
	servertest.Replied(t, "-ERR syntax error...", c.Do("GETJOB", "FROM"), "a syntax error is reported before the rights are checked")
}

// A long poll over HTTP ends when the user loses the right to it.
func TestLostRightEndsLongPoll(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--http-port", "any", "--user", "alice", "on", ">pw", "~mail", "+@consume")
	root := srv.Dial(t)
	base := "http://127.0.0.1:" + root.Info("server", "http_port")
	for _, rules := range [][]string{{"-getjob"}, {"resetkeys"}, {"off"}} {
		require.Equal(t, ok, root.Do("ACL", "SETUSER", "alice", "on", "~mail", "+getjob"))
		status := make(chan int, 1)
		go func() {
			req, err := http.NewRequest("POST", base+"/v1/queues/mail/jobs:get?wait=20s", http.NoBody)
			if err == nil {
				req.SetBasicAuth("alice", "pw")
				var resp *http.Response
				if resp, err = http.DefaultClient.Do(req); err == nil {
					_ = resp.Body.Close()
					status <- resp.StatusCode
					return
				}
			}
			status <- -1
		}()
		servertest.Until(t, "the client waits", waitLimit, func() bool { return root.Info("clients", "blocked_clients") == "1" })
		require.Equal(t, ok, root.Do(append([]string{"ACL", "SETUSER", "alice"}, rules...)...))
		require.Equal(t, http.StatusForbidden, <-status, rules)
	}
	root.Job("mail", "body")
	require.Equal(t, ":1\r\n", root.Do("QLEN", "mail"))
}

func TestACLReplies(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	require.Equal(t, ok, c.Do("ACL", "SETUSER", "alice", "on", ">alice", "~mail", "+@consume", "+qlen"))
	const sum = "2bd806c97f0e00af1a1fc3328fa763a9269723c8db8fac4f93af71db186d6e90"
	require.Equal(t, []any{
		"flags", []any{"on"}, "passwords", []any{sum}, "commands", "-@all +@consume +qlen", "keys", "~mail", "channels", "", "selectors", []any{},
	}, servertest.Decode(t, c.Do("ACL", "GETUSER", "alice")))
	require.Equal(t, []any{"user alice on #" + sum + " ~mail -@all +@consume +qlen", "user default on nopass ~* +@all"}, servertest.Decode(t, c.Do("ACL", "LIST")))
	require.Equal(t, "$-1\r\n", c.Do("ACL", "GETUSER", "bob"))
	require.Equal(t, []any{"produce", "consume", "inspect", "admin", "settings"}, servertest.Decode(t, c.Do("ACL", "CAT")))
	for _, row := range [][]string{
		{"-ERR Unknown category 'x'", "CAT", "x"}, {"-ERR unknown subcommand", "SAVE"}, {"-ERR unknown subcommand", "SETUSER"},
		{"-ERR Error in ACL SETUSER modifier '+@x': there is no category", "SETUSER", "bob", "+@x"},
		{"-ERR Error in ACL SETUSER modifier '<...': the user has no such password", "SETUSER", "bob", "<secret"},
		{"-ERR the name of a user", "SETUSER", "b b", "on"}, {"-ERR value is not an integer", "LOG", "x"}, {"-ERR value is not an integer", "LOG", "-1"},
	} {
		require.Contains(t, c.Do(append([]string{"ACL"}, row[1:]...)...), row[0])
	}
	require.Equal(t, "$-1\r\n", c.Do("ACL", "GETUSER", "bob"), "a wrong rule does not create the user")
}

// cluster-secret-also needs cluster-secret. Alone it would look like encryption, but encrypt nothing.
func TestSecondClusterSecretNeedsFirst(t *testing.T) {
	t.Parallel()
	const why = "cluster-secret-also is a second secret"
	_, err := newBroker(t, nil, "--bind", "127.0.0.1", "--port", "any", "--dir", t.TempDir(), "--cluster-secret-also", "x")
	require.ErrorContains(t, err, why)
	require.Contains(t, servertest.Start(t).Dial(t).Do("CONFIG", "SET", "cluster-secret-also", "x"), why)
}

func TestACLLog(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	root := srv.Dial(t)
	c := srv.Dial(t)
	require.Equal(t, ok, root.Do("ACL", "SETUSER", "alice", "on", ">pw", "~mail", "+@produce"))
	c.Do("AUTH", "alice", "wrong")
	c.Do("AUTH", "alice", "wrong")
	require.Equal(t, ok, c.Do("AUTH", "alice", "pw"))
	c.Do("QLEN", "mail")
	c.Do("MULTI")
	c.Do("ADDJOB", "sms", "body", "0")
	events, _ := servertest.Decode(t, root.Do("ACL", "LOG")).([]any)
	require.Len(t, events, 3)
	for i, want := range []struct{ count, reason, context, object string }{
		{"1", "key", "multi", "sms"}, {"1", "command", "toplevel", "qlen"}, {"2", "auth", "toplevel", "AUTH"},
	} {
		e, _ := events[i].([]any)
		require.Equal(t, want.count, fmt.Sprint(e[1]))
		require.Equal(t, []any{want.reason, want.context, want.object, "alice"}, []any{e[3], e[5], e[7], e[9]})
		require.Contains(t, e[13], "addr=127.0.0.1:")
	}
	require.Equal(t, "*1\r\n", root.Do("ACL", "LOG", "1")[:4])
	require.Equal(t, ok, root.Do("ACL", "LOG", "RESET"))
	require.Equal(t, "*0\r\n", root.Do("ACL", "LOG"))
}

func TestUsersOverHTTP(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--http-port", "any", "--user", "mailer", "on", ">pw", "~mail", "+@produce", "+@consume",
		"--user", "watcher", "on", ">pw", "~*", "+@inspect", "--user", "some", "on", ">pw", "~mail", "+@inspect", "--requirepass", "root")
	root := srv.Dial(t)
	require.Equal(t, ok, root.Do("AUTH", "root"))
	base := "http://127.0.0.1:" + root.Info("server", "http_port")
	do := func(method, path, user, password string) (int, string) {
		t.Helper()
		req, err := http.NewRequest(method, base+path, strings.NewReader("body"))
		require.NoError(t, err)
		if user != "" {
			req.Header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
		}
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
		require.NoError(t, err)
		return resp.StatusCode, string(body)
	}
	for _, row := range []struct {
		method, path, user, password string
		want                         int
	}{
		{"POST", "/v1/queues/mail/jobs", "mailer", "pw", 201}, {"POST", "/v1/queues/sms/jobs", "mailer", "pw", 403}, {"POST", "/v1/queues/mail/jobs", "mailer", "no", 401},
		{"POST", "/v1/queues/mail/jobs", "", "", 401}, {"POST", "/v1/queues/mail/jobs", "watcher", "pw", 403}, {"GET", "/v1/queues/mail", "mailer", "pw", 403},
		{"GET", "/v1/queues/mail", "watcher", "pw", 200}, {"GET", "/v1/queues", "some", "pw", 200}, {"GET", "/v1/clients", "watcher", "pw", 403},
		{"GET", "/v1/clients", "default", "root", 200}, {"GET", "/v1/clients", "anything", "root", 200}, {"GET", "/v1/config", "watcher", "pw", 403},
		{"GET", "/v1/nodes", "watcher", "pw", 200}, {"GET", "/v1/nodes", "mailer", "pw", 403}, {"GET", "/v1/aof", "some", "pw", 200}, {"GET", "/v1/aof", "mailer", "pw", 403},
		{"GET", "/metrics", "watcher", "pw", 200}, {"GET", "/metrics", "some", "pw", 403}, {"GET", "/metrics", "", "", 401}, {"GET", "/v1/events", "mailer", "pw", 403},
		{"GET", "/healthz", "", "", 200}, {"POST", "/v1/queues/mail:purge", "mailer", "pw", 403}, {"POST", "/v1/queues/mail/jobs:get", "mailer", "pw", 200},
		{"GET", "/c/sms", "mailer", "pw", 403}, {"GET", "/c/mail", "watcher", "pw", 403}, {"GET", "/q/sms", "mailer", "pw", 403}, {"GET", "/c/mail", "mailer", "no", 401},
	} {
		code, body := do(row.method, row.path, row.user, row.password)
		require.Equal(t, row.want, code, "%v: %s", row, body)
	}
	_, list := do("GET", "/v1/queues", "some", "pw")
	require.NotContains(t, list, "sms")
	require.Contains(t, root.Do("ACL", "LOG"), "http")
}
