//go:build integration

package server_test

import (
	"bufio"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/tests/servertest"
)

// limited is a cluster of two nodes with the user mailer, who may run all commands and use all channels, but only the
// queues mail and db1:mail. The first node has jobs of the queue billing, and the second one has no copies of them.
type limited struct {
	t     *testing.T
	nodes []*servertest.Server
	root  []*servertest.Client
	jobs  map[string]string // by their placeholders

	asksAllNodes bool
}

// inBothScopes runs a test with each command-scope.
func inBothScopes(t *testing.T, test func(*testing.T, *limited)) {
	t.Parallel()
	for _, scope := range []string{"cluster", "node"} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			test(t, newLimitedWith(t, scope))
		})
	}
}

func newLimited(t *testing.T) *limited { return newLimitedWith(t, "cluster") }

func newLimitedWith(t *testing.T, scope string) *limited {
	l := &limited{t: t, asksAllNodes: scope == "cluster", nodes: servertest.Cluster(t, 2, "--command-scope", scope, "--http-port", "any", "--slowlog-log-slower-than", "0",
		"--user", "mailer", "on", ">pw", "~mail", "~db1:mail", "&*", "+@all")}
	for _, n := range l.nodes {
		l.root = append(l.root, n.Dial(t))
	}
	root := l.root[0]
	add := func(options ...string) string {
		return root.Job("billing", "secret-body", append(options, "REPLICATE", "1")...)
	}
	l.jobs = map[string]string{"$active": add(), "$dead": add(), "$done": add("UNIQUE", "secret-key", "FOR", "1000"), "$queued": add()}
	require.Contains(t, root.Do("GETJOB", "FROM", "billing"), l.jobs["$active"])
	require.Equal(t, ":1\r\n", root.Do("BURY", l.jobs["$dead"], "REASON", "secret-reason"))
	require.Equal(t, ":1\r\n", root.Do("ACKJOB", l.jobs["$done"]))
	require.Equal(t, ok, root.Do("SCHEDULE", "invoices", "@yearly", "billing", "secret-body", "0"))
	require.Equal(t, ok, root.Do("QSET", "billing", "MAXJOBS", "100"))
	eventually(t, "both nodes have the schedule", func() bool { return strings.Contains(l.root[1].Do("SCHEDULES"), "invoices") })
	eventually(t, "the cluster has settled", func() bool { return root.Do("CLUSTER", "CANSTOP") == ok })
	for _, n := range l.nodes {
		watcher := n.Dial(t)
		require.Equal(t, ok, watcher.Do("CLIENT", "SETNAME", "billing-watcher"))
		watcher.Do("SUBSCRIBE", "disqo:job:"+l.jobs["$queued"], "disqo:dead:billing")
	}
	return l
}

func (l *limited) mailer(node int) *servertest.Client {
	c := l.nodes[node].Dial(l.t)
	require.Equal(l.t, ok, c.Do("AUTH", "mailer", "pw"))
	return c
}

// expand returns a text once for each job if it has $id, and else once, with the ids of the jobs that it names.
func (l *limited) expand(text string, escape func(string) string) (texts []string) {
	if !strings.Contains(text, "$id") {
		for name, id := range l.jobs {
			text = strings.ReplaceAll(text, name, escape(id))
		}
		return []string{text}
	}
	for _, id := range l.jobs {
		texts = append(texts, strings.ReplaceAll(text, "$id", escape(id)))
	}
	return texts
}

// state returns all that mailer must not change. It waits for what the second node has sent to the first.
func (l *limited) state() (state []any) {
	subscriber := l.nodes[0].Dial(l.t)
	subscriber.Do("SUBSCRIBE", "barrier")
	l.root[1].Do("PUBLISH", "barrier", "x")
	subscriber.Raw()
	require.NoError(l.t, subscriber.Conn.Close())
	for _, name := range []string{"$active", "$dead", "$queued"} {
		job := fields(l.t, l.root[0].Do("SHOW", l.jobs[name], "FULL"))
		state = append(state, job["state"], job["nacks"], job["priority"], job["reason"], job["generation"])
	}
	for _, c := range l.root {
		state = append(state, c.Do("QLEN", "billing"), c.Do("PAUSE", "billing", "state"), c.Do("ACL", "LIST"), c.Do("CLUSTER", "LEAVING"),
			strings.Contains(c.Do("SCHEDULES"), "billing"), c.Do("PUBSUB", "NUMSUB", "disqo:dead:billing"))
	}
	return append(state, l.root[0].Job("billing", "again", "UNIQUE", "secret-key"))
}

// mayKnow reports whether the second node may refuse a request as the first one does. It may have asked that node, or keep the
// key of the job that is done.
func (l *limited) mayKnow(request string) bool {
	return l.asksAllNodes || strings.Contains(request, l.jobs["$done"]) || strings.Contains(request, url.PathEscape(l.jobs["$done"]))
}

// requireNoSecret checks that an answer has nothing of the queue billing that the request did not have.
func (l *limited) requireNoSecret(request, answer string) {
	l.t.Helper()
	for _, secret := range append(slices.Collect(maps.Values(l.jobs)), "billing", "secret-", "invoices") {
		if !strings.Contains(request, secret) && !strings.Contains(request, url.PathEscape(secret)) {
			require.NotContains(l.t, answer, secret, request)
		}
	}
}

// attempts has what mailer tries with each command. An attempt is a command, then " -> " and how its reply begins; without
// that it must be refused. "|" separates the replies of the node with the jobs and of the other one.
var attempts = map[string][]string{
	"addjob": {"ADDJOB billing x 0", "ADDJOB billing x 0 UNIQUE secret-key REPLACE", "ADDJOB mail x 0 UNIQUE secret-key TTL 1 -> +D-"},
	"getjob": {"GETJOB NOHANG FROM billing", "GETJOB NOHANG FROM mail billing"},
	"ackjob": {"ACKJOB $id", "ACKJOB $id:1"}, "fastack": {"FASTACK $id"}, "waitjob": {"WAITJOB $id 1"},
	"nack": {"NACK $id DELAY 5"}, "bury": {"BURY $id REASON x"}, "deljob": {"DELJOB $id -> -NOPERM|:0", "DELJOB $id UNFINISHED -> -NOPERM|:0"},
	"enqueue": {"ENQUEUE $id"}, "dequeue": {"DEQUEUE $id"}, "kickjob": {"KICKJOB $id"},
	"promote": {"PROMOTE $id"}, "working": {"WORKING $id"}, "show": {"SHOW $id FULL -> -NOPERM|$-1"},
	"loadjob": {"LOADJOB x -> -ERR LOADJOB"},
	"qlen":    {"QLEN billing", "QLEN billing CLUSTER"}, "qstat": {"QSTAT billing", "QSTAT billing FULL", "QSTAT billing CLUSTER"},
	"qpeek": {"QPEEK billing 1"}, "pause": {"PAUSE billing all bcast"}, "kick": {"KICK billing"}, "qpurge": {"QPURGE billing BCAST"},
	"import": {`IMPORT RECORDS {"type":"pause","queue":"billing","pause":"all"}` + " -> *2\r\n$1\r\nr\r\n"},
	"export": {"EXPORT JOBS 0 -> *3", "EXPORT JOBS 0 MATCH billing -> *3\r\n$1\r\n0\r\n:0", "EXPORT OTHER 0 -> *3", "EXPORT LIMITS -> *1"},
	"qscan":  {"QSCAN BUSYLOOP -> *2", "QSCAN URGENT CLUSTER -> *2"}, "jscan": {"JSCAN BUSYLOOP REPLY all -> *2", "JSCAN BUSYLOOP QUEUE billing -> *2\r\n$1\r\n0\r\n*0"},
	"schedule":   {"SCHEDULE new @daily billing x 0", "SCHEDULE invoices @daily mail x 0"},
	"unschedule": {"UNSCHEDULE invoices"}, "schedules": {"SCHEDULES -> *0"},
	"runschedule": {"RUNSCHEDULE invoices"}, "workers": {"WORKERS -> *0", "WORKERS CLUSTER -> *0"},
	"qset": {"QSET billing RATE 1 1", "QSET * RATE 1 1", "QSET mai? RATE 1 1"}, "qunset": {"QUNSET billing", "QUNSET b*"},
	"qget": {"QGET -> *0", "QGET billing"}, "qgroups": {"QGROUPS billing"}, "qtimes": {"QTIMES billing", "QTIMES billing CLUSTER"},

	"zadd": {"ZADD billing 1 x"}, "zincrby": {"ZINCRBY billing 1 x"}, "zscore": {"ZSCORE billing x"}, "zmscore": {"ZMSCORE billing x"},
	"zrank": {"ZRANK billing x"}, "zrevrank": {"ZREVRANK billing x"}, "zcard": {"ZCARD billing"}, "zcount": {"ZCOUNT billing 0 1"},
	"zrange": {"ZRANGE billing 0 1"}, "zrevrange": {"ZREVRANGE billing 0 1"}, "zrangebyscore": {"ZRANGEBYSCORE billing 0 1"},
	"zrevrangebyscore": {"ZREVRANGEBYSCORE billing 1 0"}, "zscan": {"ZSCAN billing 0"}, "zrem": {"ZREM billing x"},
	"zremrangebyrank": {"ZREMRANGEBYRANK billing 0 1"}, "zremrangebyscore": {"ZREMRANGEBYSCORE billing 0 1"}, "zpopmin": {"ZPOPMIN billing"},
	"zpopmax": {"ZPOPMAX billing"}, "bzpopmin": {"BZPOPMIN mail billing 0.01"}, "bzpopmax": {"BZPOPMAX billing mail 0.01"},
	"zmpop": {"ZMPOP 2 mail billing MIN"}, "bzmpop": {"BZMPOP 0.01 2 mail billing MIN"},

	"lpush": {"LPUSH billing x"}, "rpush": {"RPUSH billing x"}, "lpushx": {"LPUSHX billing x"}, "rpushx": {"RPUSHX billing x"},
	"lpop": {"LPOP billing"}, "rpop": {"RPOP billing 2"}, "blpop": {"BLPOP mail billing 1"}, "brpop": {"BRPOP billing mail 1"},
	"lmpop": {"LMPOP 2 mail billing LEFT"}, "blmpop": {"BLMPOP 1 2 mail billing LEFT"},
	"lmove":     {"LMOVE billing mail LEFT LEFT", "LMOVE mail billing LEFT LEFT"},
	"blmove":    {"BLMOVE billing mail LEFT LEFT 1", "BLMOVE mail billing LEFT LEFT 1"},
	"rpoplpush": {"RPOPLPUSH billing mail", "RPOPLPUSH mail billing"}, "brpoplpush": {"BRPOPLPUSH billing mail 1", "BRPOPLPUSH mail billing 1"},
	"memory": {"MEMORY HELP -> *2", "MEMORY USAGE billing", "MEMORY USAGE billing SAMPLES 0"},
	"llen":   {"LLEN billing"}, "lrange": {"LRANGE billing 0 -1"}, "lindex": {"LINDEX billing 0"}, "lpos": {"LPOS billing x"},
	"lrem": {"LREM billing 0 x"}, "ltrim": {"LTRIM billing 1 0"}, "del": {"DEL mail billing"}, "unlink": {"UNLINK mail billing"},
	"exists": {"EXISTS mail billing"}, "type": {"TYPE billing"}, "keys": {"KEYS b* -> *0"}, "scan": {"SCAN 0 COUNT 10000 -> *2"},
	"dbsize": {"DBSIZE -> :0"}, "qfilledby": {"QFILLEDBY billing LPUSH"}, "linsert": {"LINSERT billing BEFORE x y"}, "lset": {"LSET billing 0 x"},
	"rename": {"RENAME billing mail", "RENAME mail billing"}, "renamenx": {"RENAMENX billing mail", "RENAMENX mail billing"},
	"expire": {"EXPIRE billing 0"}, "pexpire": {"PEXPIRE billing 0"}, "expireat": {"EXPIREAT billing 1"}, "pexpireat": {"PEXPIREAT billing 1"},
	"persist": {"PERSIST billing"}, "ttl": {"TTL billing"}, "pttl": {"PTTL billing"}, "expiretime": {"EXPIRETIME billing"},
	"pexpiretime": {"PEXPIRETIME billing"}, "flushdb": {"FLUSHDB"}, "flushall": {"FLUSHALL"}, "watch": {"WATCH mail billing"},
	"unwatch": {"UNWATCH -> +OK"},

	"publish":   {"PUBLISH disqo:job:$id done -> -ERR only the broker", "PUBLISH disqo:dead:mail x -> -ERR only the broker"},
	"subscribe": {"SUBSCRIBE disqo:job:$id", "SUBSCRIBE news disqo:dead:billing"}, "psubscribe": {"PSUBSCRIBE disqo:* -> *3"},
	"unsubscribe": {"UNSUBSCRIBE -> *3"}, "punsubscribe": {"PUNSUBSCRIBE -> *3"},
	"pubsub": {"PUBSUB CHANNELS disqo:* -> *0", "PUBSUB NUMSUB disqo:dead:billing -> *2\r\n$18\r\ndisqo:dead:billing\r\n:0", "PUBSUB NUMPAT -> :"},

	"monitor": {"MONITOR"}, "shutdown": {"SHUTDOWN HELP -> -ERR"}, "backup": {"BACKUP /dev/null/copy -> -ERR"},
	"slowlog": {"SLOWLOG GET", "SLOWLOG LEN -> :", "SLOWLOG RESET -> +OK", "SLOWLOG HELP -> *3"},
	"debug":   {"DEBUG FLUSHALL", "DEBUG SLEEP 0 -> +OK", "DEBUG ERROR x -> -x", "DEBUG STRUCTSIZE -> +"},
	"config": {"CONFIG GET max* -> *", "CONFIG GET RequirePass", "CONFIG SET hz 10 -> +OK", "CONFIG SET requirepass mine",
		"CONFIG SET hz 10 Protected-Mode no", "CONFIG SET cluster-secret-also a-secret-of-my-own", "CONFIG RESETSTAT -> +OK", "CONFIG REWRITE -> -ERR"},
	"acl": {"ACL SETUSER mailer ~*", "ACL GETUSER default -> *", "ACL DELUSER other -> :0", "ACL LIST -> *", "ACL USERS -> *", "ACL LOG",
		"ACL WHOAMI -> $6", "ACL CAT -> *5"},
	"cluster": {"CLUSTER MEET 127.0.0.1 0 -> -ERR", "CLUSTER FORGET x -> -ERR", "CLUSTER RESET x -> -ERR", "CLUSTER LEAVING no -> +OK", "CLUSTER RECOVER -> -ERR",
		"CLUSTER NODES -> $", "CLUSTER MYID -> $", "CLUSTER INFO -> $", "CLUSTER SAVECONFIG -> +OK", "CLUSTER CANSTOP -> +OK"},
	"client": {"CLIENT PAUSE 1 -> +OK", "CLIENT UNBLOCK 1 -> :0", "CLIENT LIST -> $", "CLIENT KILL TYPE normal -> :", "CLIENT INFO -> $", "CLIENT ID -> :", "CLIENT GETNAME -> $",
		"CLIENT SETNAME x -> +OK", "CLIENT SETINFO LIB-VER 1 -> +OK", "CLIENT REPLY ON -> +OK", "CLIENT TRACKING ON -> +OK",
		"CLIENT CACHING YES -> -ERR", "CLIENT NO-EVICT ON -> +OK", "CLIENT NO-TOUCH ON -> +OK", "CLIENT CAPA LEAVING -> +OK"},
	"latency": {"LATENCY LATEST -> *", "LATENCY HISTORY command -> *", "LATENCY GRAPH command -> -ERR", "LATENCY DOCTOR -> $", "LATENCY RESET -> :"},
	"command": {"COMMAND COUNT -> :", "COMMAND DOCS ping -> *", "COMMAND INFO ping -> *", "COMMAND LIST -> *"},
	"info":    {"INFO everything -> $"}, "bgrewriteaof": {"BGREWRITEAOF -> "},

	"auth": {"AUTH mailer pw -> +OK"}, "hello": {"HELLO -> *"}, "ping": {"PING -> +"}, "echo": {"ECHO x -> $"}, "time": {"TIME -> *"},
	"select": {"SELECT 1 -> +OK"}, "readonly": {"READONLY -> -ERR"}, "reset": {"RESET -> +"}, "quit": {"QUIT -> +OK"},
	"multi": {"MULTI -> +OK"}, "exec": {"EXEC -> -ERR"}, "discard": {"DISCARD -> -ERR"},

	"role": {"ROLE -> *3"},
	"sentinel": {"SENTINEL GET-MASTER-ADDR-BY-NAME x -> -ERR", "SENTINEL MASTERS -> -ERR", "SENTINEL MASTER x -> -ERR", "SENTINEL SENTINELS x -> -ERR",
		"SENTINEL REPLICAS x -> -ERR", "SENTINEL SLAVES x -> -ERR", "SENTINEL CKQUORUM x -> -ERR", "SENTINEL MYID -> -ERR"},
}

// With no command does a limited user learn or change anything of another queue, at any node, alone or in MULTI. A new
// command or subcommand fails this test until attempts has it.
func TestLimitedUserWithEachCommand(t *testing.T) { inBothScopes(t, tryEachCommand) }

func tryEachCommand(t *testing.T, l *limited) {
	before := l.state()
	commands, err := command.New(nil)
	require.NoError(t, err)
	for _, cmd := range commands.All() {
		require.NotEmpty(t, attempts[cmd.Name], "say what a limited user gets from %s", cmd.Name)
		for _, usage := range cmd.Usage {
			begin := strings.Join(strings.Fields(usage)[:2], " ")
			tried := slices.ContainsFunc(attempts[cmd.Name], func(a string) bool { return strings.HasPrefix(a, begin) })
			require.True(t, tried || !cmd.HasSubcommands(), "say what a limited user gets from %s", begin)
		}
		for _, attempt := range attempts[cmd.Name] {
			text, replies, given := strings.Cut(attempt, " -> ")
			if !given {
				replies = "-NOPERM"
			}
			want := strings.Split(replies, "|")
			for _, line := range l.expand(text, func(id string) string { return id }) {
				l.try(0, cmd.Name, line, want[0])
				l.try(1, cmd.Name, line, want[len(want)-1])
			}
		}
		require.Equal(t, before, l.state(), cmd.Name)
	}
}

// try sends a command as mailer, alone and in MULTI.
func (l *limited) try(node int, name, line, want string) {
	for _, inMulti := range []bool{false, true} {
		if inMulti && slices.Contains([]string{"multi", "exec", "discard"}, name) {
			continue
		}
		c := l.mailer(node)
		if inMulti {
			require.Equal(l.t, ok, c.Do("MULTI"))
		}
		reply := c.Do(strings.Fields(line)...)
		if reply == queued {
			reply = strings.TrimPrefix(c.Do("EXEC"), "*1\r\n")
		}
		notInMulti := strings.HasSuffix(reply, "is not allowed in MULTI\r\n")
		keepsKey := node == 1 && l.mayKnow(line) && strings.HasPrefix(reply, "-NOPERM")
		require.True(l.t, strings.HasPrefix(reply, want) || notInMulti || keepsKey, "%s at node %d, in MULTI %v: %q", line, node, inMulti, reply)
		l.requireNoSecret(line, reply)
		require.NoError(l.t, c.Conn.Close())
		if name == "addjob" {
			l.root[node].Do("QPURGE", "mail")
		}
	}
}

// requests has what mailer tries over HTTP, by route: a path, a body, and the statuses at the node with the jobs and at the
// other one.
var requests = map[string][]struct {
	path, body  string
	here, other int
}{
	"POST /v1/queues/{queue}/jobs":     {{"/v1/queues/billing/jobs", "x", 403, 403}},
	"POST /v1/queues/{queue}/jobs:get": {{"/v1/queues/billing/jobs:get", "", 403, 403}},
	"POST /v1/jobs:ack":                {{"/v1/jobs:ack", `{"ack":["$id"]}`, 403, 403}, {"/v1/jobs:ack", `{"nack":["$id"]}`, 403, 403}},
	"GET /v1/jobs/{id}":                {{"/v1/jobs/$id", "", 403, 404}},
	"DELETE /v1/jobs/{id}":             {{"/v1/jobs/$id", "", 403, 403}},
	"POST /v1/jobs/{id}:wait":          {{"/v1/jobs/$id:wait", "", 403, 403}},
	"POST /v1/jobs/{id}:nack":          {{"/v1/jobs/$id:nack", "", 403, 403}},
	"POST /v1/jobs/{id}:working":       {{"/v1/jobs/$id:working", "", 403, 403}},
	"POST /v1/jobs/{id}:bury":          {{"/v1/jobs/$id:bury", "", 403, 403}},
	"POST /v1/jobs/{id}:kick":          {{"/v1/jobs/$id:kick", "", 403, 403}},
	"POST /v1/jobs/{id}:promote":       {{"/v1/jobs/$id:promote", "", 403, 403}},
	"GET /v1/queues":                   {{"/v1/queues", "", 200, 200}},
	"GET /v1/queues/{queue}":           {{"/v1/queues/billing", "", 403, 403}},
	"POST /v1/queues/{queue}:pause":    {{"/v1/queues/billing:pause?bcast=true", "", 403, 403}},
	"POST /v1/queues/{queue}:resume":   {{"/v1/queues/billing:resume", "", 403, 403}},
	"POST /v1/queues/{queue}:purge":    {{"/v1/queues/billing:purge?bcast=true", "", 403, 403}},
	"POST /v1/queues/{queue}:kick":     {{"/v1/queues/billing:kick", "", 403, 403}},
	"GET /v1/queues/{queue}/jobs:peek": {{"/v1/queues/billing/jobs:peek", "", 403, 403}},
	"GET /v1/queues/{queue}/jobs":      {{"/v1/queues/billing/jobs", "", 200, 200}},
	"GET /v1/schedules":                {{"/v1/schedules", "", 200, 200}},
	"PUT /v1/schedules/{name}":         {{"/v1/schedules/new?when=@daily&queue=billing", "x", 403, 403}, {"/v1/schedules/invoices?when=@daily&queue=mail", "x", 403, 403}},
	"DELETE /v1/schedules/{name}":      {{"/v1/schedules/invoices", "", 403, 403}},
	"GET /v1/nodes":                    {{"/v1/nodes", "", 200, 200}},
	"GET /v1/canstop":                  {{"/v1/canstop", "", 200, 200}},
	"GET /v1/clients":                  {{"/v1/clients", "", 200, 200}},
	"GET /v1/slowlog":                  {{"/v1/slowlog", "", 403, 403}},
	"GET /v1/aof":                      {{"/v1/aof", "", 200, 200}},
	"GET /v1/config":                   {{"/v1/config", "", 200, 200}},
	"GET /v1/events":                   {{"/v1/events", "", 200, 200}},
	"GET /v1/jobs":                     {{"/v1/jobs", "", 200, 200}, {"/v1/jobs?cluster=true", "", 200, 200}},
	"POST /v1/jobs:kick":               {{"/v1/jobs:kick", `{"ids":["$dead"]}`, 403, 403}},
	"POST /v1/jobs:run":                {{"/v1/jobs:run", `{"ids":["$active"]}`, 403, 403}},
	"POST /v1/jobs:delete":             {{"/v1/jobs:delete", `{"ids":["$queued"]}`, 403, 403}},
	"GET /v1/queues/{queue}/reasons":   {{"/v1/queues/billing/reasons?cluster=true", "", 200, 200}},
	"GET /v1/workers":                  {{"/v1/workers?cluster=true", "", 200, 200}, {"/v1/workers?queue=billing", "", 403, 403}},
	"GET /v1/schedules:preview":        {{"/v1/schedules:preview?when=@daily", "", 200, 200}},
	"GET /v1/schedules/{name}":         {{"/v1/schedules/invoices", "", 404, 404}},
	"GET /v1/settings":                 {{"/v1/settings", "", 200, 200}},
	"GET /v1/settings/{pattern}":       {{"/v1/settings/billing", "", 404, 404}},
	"PUT /v1/settings/{pattern}":       {{"/v1/settings/billing", `{"active":1}`, 403, 403}, {"/v1/settings/*", `{"active":1}`, 403, 403}},
	"DELETE /v1/settings/{pattern}":    {{"/v1/settings/billing", "", 403, 403}, {"/v1/settings/*", "", 403, 403}},
	"GET /v1/queues/{queue}/settings":  {{"/v1/queues/billing/settings", "", 403, 403}},
	"GET /v1/queues/{queue}/groups":    {{"/v1/queues/billing/groups", "", 403, 403}},
	"GET /v1/queues/{queue}/times":     {{"/v1/queues/billing/times", "", 403, 403}, {"/v1/queues/billing/times?cluster=true", "", 403, 403}},
	"GET /v1/queues/{queue}/history":   {{"/v1/queues/billing/history", "", 403, 403}},
	"GET /v1/history":                  {{"/v1/history", "", 200, 200}},
	"POST /v1/schedules/{name}:run":    {{"/v1/schedules/invoices:run", "", 403, 403}},

	"GET of operators": {{"/metrics", "", 403, 403}, {"/healthz", "", 200, 200}, {"/readyz", "", 200, 200}, {"/", "", 200, 200}},
	"GET of RestMQ": {{"/q/billing", "", 403, 403}, {"/?queue=billing", "", 403, 403}, {"/c/billing", "", 403, 403}, {"/ws/billing", "", 403, 403},
		{"/stats/billing", "", 403, 403}, {"/control/billing", "", 403, 403}, {"/p/billing", "", 403, 403}, {"/q/", "", 200, 200}},
	"POST of RestMQ": {{"/q/billing", "value=x", 403, 403}, {"/", "queue=billing&value=x", 403, 403}, {"/control/billing", "status=stop", 403, 403},
		{"/p/billing", "policy=broadcast", 403, 403}, {"/queue", `{"cmd":"take","queue":"billing"}`, 403, 403},
		{"/queue", `{"cmd":"del","queue":"mail","key":"$id"}`, 403, 403}},
	"DELETE of RestMQ": {{"/q/billing", "", 403, 403}},
}

// request sends a request as mailer.
func (l *limited) request(node int, method, path, body string) (status int, answer string) {
	req, err := http.NewRequest(method, "http://127.0.0.1:"+l.root[node].Info("server", "http_port")+path, strings.NewReader(body))
	require.NoError(l.t, err)
	req.SetBasicAuth("mailer", "pw")
	req.Close = true
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if strings.HasPrefix(body, "{") {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(l.t, err)
	defer resp.Body.Close()
	if resp.Header.Get("Content-Type") == "text/event-stream" { // it has no end
		for lines := bufio.NewScanner(resp.Body); !strings.HasPrefix(answer, "data:") && lines.Scan(); {
			answer = lines.Text()
		}
		return resp.StatusCode, answer
	}
	text, err := io.ReadAll(resp.Body)
	require.NoError(l.t, err)
	return resp.StatusCode, string(text)
}

// The same for HTTP. A new route under /v1 fails this test until requests has it.
func TestLimitedUserWithEachRoute(t *testing.T) { inBothScopes(t, tryEachRoute) }

func tryEachRoute(t *testing.T, l *limited) {
	var api struct{ Paths map[string]map[string]any }
	_, text := l.request(0, "GET", "/v1/openapi.json", "")
	require.NoError(t, json.Unmarshal([]byte(text), &api))
	require.NotEmpty(t, api.Paths)
	for path, methods := range api.Paths {
		for method := range methods {
			route := strings.ToUpper(method) + " " + path
			require.NotEmpty(t, requests[route], "say what a limited user gets from %s", route)
		}
	}
	before := l.state()
	for route, list := range requests {
		method, _, _ := strings.Cut(route, " ")
		for _, r := range list {
			for _, path := range l.expand(r.path, url.PathEscape) {
				for _, body := range l.expand(r.body, func(id string) string { return id }) {
					for node, want := range []int{r.here, r.other} {
						status, answer := l.request(node, method, path, body)
						if l.mayKnow(path+body) && status == r.here {
							want = status
						}
						require.Equal(t, want, status, "%s %s %s at node %d: %s", method, path, body, node, answer)
						l.requireNoSecret(path+body, answer)
					}
				}
			}
		}
		require.Equal(t, before, l.state(), route)
	}
}

// A limited worker can acknowledge its jobs, and wait for them, at a node that has no copy.
func TestLimitedUserReachesOwnJobsAtAnyNode(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	c := l.mailer(1)
	waiter := l.mailer(1)
	unknown := l.root[0].Job("mail", "x", "REPLICATE", "1")
	require.Equal(t, ":1\r\n", l.root[0].Do("DELJOB", unknown))
	require.Equal(t, bulk("gone"), c.Do("WAITJOB", unknown, "0"))
	for name, ack := range map[string]func(id string){
		"ACKJOB":  func(id string) { require.Equal(t, ":1\r\n", c.Do("ACKJOB", unknown, id)) },
		"FASTACK": func(id string) { require.Equal(t, ":1\r\n", c.Do("FASTACK", id)) },
		"pipeline": func(id string) {
			c.Send("PING\r\nACKJOB " + id + "\r\nPING\r\n")
			require.Equal(t, pong+":1\r\n"+pong, c.Raw()+c.Raw()+c.Raw())
		},
		"MULTI": func(id string) {
			require.Equal(t, ok+queued+"*1\r\n:1\r\n", c.Do("MULTI")+c.Do("ACKJOB", id)+c.Do("EXEC"))
		},
		"HTTP": func(id string) {
			status, _ := l.request(1, "POST", "/v1/jobs:ack", `{"ack":["`+id+`"]}`)
			require.Equal(t, http.StatusOK, status)
		},
	} {
		id := l.root[0].Job("mail", "x", "REPLICATE", "1")
		require.Contains(t, c.Do("ACKJOB", id, l.jobs["$queued"]), "-NOPERM")
		waiter.Send("WAITJOB " + id + " 0\r\n")
		eventually(t, "the user sees its own channel", func() bool { return strings.Contains(c.Do("PUBSUB", "CHANNELS"), id) })
		require.Equal(t, ":1\r\n", l.root[0].Do("BURY", id), "a refused command changes none of its jobs")
		require.Equal(t, bulk("dead"), waiter.Raw())
		ack(id)
		eventually(t, name+" has deleted the job", func() bool { return l.root[0].Do("SHOW", id) == nullBulk })
	}
}

// Patterns give a limited user the ends of its own jobs only, wherever they end.
func TestLimitedSubscriberHearsOnlyItsQueues(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	var subscribers []*servertest.Client
	own := l.root[0].Job("mail", "x", "REPLICATE", "1")
	for node := range l.nodes {
		c := l.mailer(node)
		require.Contains(t, c.Do("PSUBSCRIBE", "*"), "psubscribe")
		require.Contains(t, l.mailer(node).Do("SUBSCRIBE", "disqo:job:"+own), "subscribe")
		subscribers = append(subscribers, c)
	}
	require.Equal(t, ":2\r\n", l.root[0].Do("BURY", l.jobs["$queued"], own, "REASON", "why"))
	for _, c := range subscribers {
		require.ElementsMatch(t, []string{
			pushed(2, "pmessage", "*", "disqo:job:"+own, "dead why"), pushed(2, "pmessage", "*", "disqo:dead:mail", own+" why"),
		}, []string{c.Raw(), c.Raw()})
	}
}

// WAITJOB does not tell the end of a job to a user who has lost the right to it.
func TestWaitJobAfterRightsWereLost(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	root := l.root[0]
	c := l.mailer(0)
	id := root.Job("mail", "x")
	c.Send("WAITJOB " + id + " 0\r\n")
	eventually(t, "it waits", func() bool { return strings.Contains(root.Do("PUBSUB", "CHANNELS"), id) })
	require.Equal(t, ok+":1\r\n", root.Do("ACL", "SETUSER", "mailer", "resetkeys")+root.Do("ACKJOB", id))
	require.Contains(t, c.Raw(), "-NOPERM")
}

func TestInfoCountsOnlyQueuesOfTheUser(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	c := l.mailer(0)
	c.Job("mail", "x")
	for _, f := range [][3]string{
		{"jobs", "registered_jobs", "1"}, {"queues", "registered_queues", "1"}, {"stats", "jobs_queued", "1"}, {"stats", "jobs_dead", "0"},
		{"stats", "total_jobs_died", "0"}, {"keyspace", "db0", "keys=1,expires=0,avg_ttl=0"},
	} {
		require.Equal(t, f[2], c.Info(f[0], f[1]), f[1])
	}
}
