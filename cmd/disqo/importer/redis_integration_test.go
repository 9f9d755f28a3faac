//go:build integration && unix

package importer

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cmd/disqo/importer/redis"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/tests/servertest"
)

const pageElements = redis.PageElements

// commandRelay passes the commands of its clients to a server.
type commandRelay struct {
	network, addr string
	tls           *tls.Config               // nil for plain TCP
	before        func(words []string) bool // may be nil; false cuts the connection
}

// listen returns the relay's address.
func (r commandRelay) listen(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	if r.tls != nil {
		l = tls.NewListener(l, r.tls)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	running.Go(func() {
		for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
			running.Go(func() { r.serve(nc, &running) })
		}
	})
	return l.Addr().String()
}

func (r commandRelay) serve(nc net.Conn, running *sync.WaitGroup) {
	defer func() { _ = nc.Close() }()
	server, err := net.Dial(r.network, r.addr)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	running.Go(func() { _, _ = io.Copy(nc, server) })
	for in := bufio.NewReader(nc); ; {
		v, err := resp.ReadReply(in, resp.DefaultReplyLimits())
		list, _ := resp.Plain(v).([]any)
		var words []string
		for _, word := range list {
			words = append(words, fmt.Sprint(word))
		}
		if err != nil || r.before != nil && !r.before(words) {
			return
		}
		_, _ = server.Write(servertest.Command(words...))
	}
}

// startRedis uses a unix socket, so no other test can take its port. The list "long" needs more than one command.
func startRedis(t *testing.T) (commandRelay, *servertest.Client) {
	dir := t.TempDir()
	r := commandRelay{network: "unix", addr: filepath.Join(dir, "s")}
	servertest.ExecOther(t, r.addr, servertest.Need(t, "redis-server"), "--port", "0", "--unixsocket", r.addr, "--save", "", "--dir", dir)
	c := servertest.Dial(t, r.listen(t))
	push := []string{"RPUSH", "long"}
	for i := range pageElements + 200 {
		push = append(push, fmt.Sprint(i))
	}
	c.Do(push...)
	c.Do("PEXPIREAT", "long", "4000000000123")
	return r, c
}

// importKeys returns the output of an import that must end with a code.
func importKeys(t *testing.T, want int, from, to string, options ...string) string {
	t.Helper()
	code, out, errOut := call(append([]string{"import", from, "--to", to}, options...)...)
	require.Equal(t, want, code, out+errOut)
	return out + errOut
}

func requireSameKeys(t *testing.T, a, b *servertest.Client, names ...string) {
	t.Helper()
	for _, name := range names {
		for _, read := range [][]string{{"LRANGE", name, "0", "-1"}, {"ZRANGE", name, "0", "-1", "WITHSCORES"}, {"PEXPIRETIME", name}} {
			require.Equal(t, a.Do(read...), b.Do(read...), read)
		}
	}
	require.Equal(t, "*0\r\n", b.Do("KEYS", "*.disqo-import"))
}

func TestRedisToFollower(t *testing.T) {
	t.Parallel()
	relay, redis := startRedis(t)
	const binary = "\xff\x00\r\n *"
	redis.Do("SET", "text", "x")
	redis.Do("SELECT", "3")
	redis.Do("RPUSH", binary, "", binary, "")
	add := []string{"ZADD", "due", "-inf", binary, "inf", ""}
	for i := range pageElements {
		add = append(add, fmt.Sprint(float64(i%7)/10), fmt.Sprint(i))
	}
	redis.Do(add...)
	redis.Do("EXPIRE", "due", "9000")
	from := "redis://" + relay.listen(t)
	to := servertest.StartNodes(t, 3).Followers(t)[0]
	require.Contains(t, importKeys(t, importDone, from, to.Addr, "--dry-run"), "3 keys with 2205 elements to copy")
	require.Contains(t, importKeys(t, importDone, from+"/3", to.Addr, "--pattern", "[dl]*"), "1 keys with 1002 elements")
	require.Contains(t, importKeys(t, importDone, from, to.Addr), `db0 "text": skipped: it is a string`)
	require.Contains(t, importKeys(t, importDone, from, to.Addr), "3 already there")
	c := to.Dial(t)
	for _, database := range []string{"0", "3"} {
		require.Equal(t, redis.Do("SELECT", database), c.Do("SELECT", database))
		requireSameKeys(t, redis, c, "long", "due", binary)
	}
}

func TestRedisInterruptedAtEachCommand(t *testing.T) {
	t.Parallel()
	relay, redis := startRedis(t)
	from := "redis://" + relay.listen(t)
	to := servertest.Start(t)
	var left atomic.Int64
	c := to.Dial(t)
	cut := commandRelay{network: "tcp", addr: to.Addr, before: func([]string) bool { return left.Add(-1) >= 0 }}.listen(t)
	for n := int64(0); left.Load() <= 0; n++ {
		c.Do("FLUSHALL")
		left.Store(n)
		call("import", from, "--to", cut)
		importKeys(t, importDone, from, to.Addr)
		requireSameKeys(t, redis, c, "long")
	}
}

func TestRedisResumesAfterChanges(t *testing.T) {
	t.Parallel()
	relay, redis := startRedis(t)
	redis.Do("EVAL", "for i = 1, 1200 do redis.call('ZADD', 'due', i, i) end", "0")
	from := "redis://" + relay.listen(t)
	to := servertest.Start(t, "--max-arguments", "503")
	c := to.Dial(t)
	cut := commandRelay{network: "tcp", addr: to.Addr, before: func(words []string) bool { return words[0] != "DEL" }}.listen(t)
	interrupt := func() {
		c.Do("FLUSHALL")
		importKeys(t, importStopped, from, cut, "--pattern", "long")
		importKeys(t, importStopped, from, cut, "--pattern", "due")
	}
	for _, changed := range [][]*servertest.Client{{redis}, {c, redis}} {
		interrupt()
		changed[0].Do("LPUSH", "long", "new")
		changed[0].Do("ZADD", "due", "0", fmt.Sprint("new", len(changed)))
		importKeys(t, importDone, from, to.Addr)
		for _, other := range changed[1:] {
			other.Do("LPUSH", "long", "new")
			other.Do("ZADD", "due", "0", "new2")
		}
		requireSameKeys(t, redis, c, "long", "due")
	}
	interrupt()
	c.Do("LSET", "long", "5", "ours")
	require.Contains(t, importKeys(t, importStopped, from, to.Addr), `"long": warning: its copy is unfinished`)
	require.Contains(t, c.Do("LINDEX", "long", "5"), "ours")
}

func TestRedisChangesMeanwhile(t *testing.T) {
	t.Parallel()
	relay, redis := startRedis(t)
	worker := servertest.Dial(t, relay.listen(t))
	relay.before = func(words []string) bool { return words[0] != "LRANGE" || worker.Do("LPOP", "long") != "" }
	to := servertest.Start(t)
	require.Contains(t, importKeys(t, importDone, "redis://"+relay.listen(t), to.Addr), "it is in use")
	requireSameKeys(t, redis, to.Dial(t), "long")
}

func TestRedisSparesTheTarget(t *testing.T) {
	t.Parallel()
	relay, redis := startRedis(t)
	to := servertest.Start(t, "--max-job-size", "1kb", "--max-arguments", "16", "--databases", "2")
	c := to.Dial(t)
	other := to.Dial(t)
	for _, name := range []string{"taken", "raced", "delayed", "large"} {
		redis.Do("RPUSH", name, "theirs")
		redis.Do("EXPIRE", name, "9000")
	}
	redis.Do("RPUSH", "large", strings.Repeat("x", 1025))
	c.Do("RPUSH", "taken", "ours")
	c.Job("delayed", "ours", "DELAY", "9000")
	racing := commandRelay{network: "tcp", addr: to.Addr, before: func(words []string) bool {
		return strings.Join(words, " ") != "RPUSH raced theirs" || other.Do("RPUSH", "raced", "ours") != ""
	}}
	from := relay.listen(t)
	out := importKeys(t, importStopped, "redis://"+from, racing.listen(t))
	require.Contains(t, out, "4 not copied")
	require.Contains(t, out, `"large": not copied: an element of 1025 bytes exceeds max-job-size`)
	require.Equal(t, ":0\r\n", c.Do("EXISTS", "large", "delayed"))
	for _, name := range []string{"taken", "raced"} {
		require.Equal(t, "*1\r\n$4\r\nours\r\n:-1\r\n", c.Do("LRANGE", name, "0", "-1")+c.Do("TTL", name))
	}
	requireSameKeys(t, redis, c, "long")
	redis.Do("MOVE", "long", "2")
	require.Contains(t, importKeys(t, importStopped, "redis://"+from+"/2", to.Addr), "directive databases")
	require.Contains(t, importKeys(t, importFailed, "redis://"+to.Addr, from), "is not Disqo")
}

func TestRedisLogin(t *testing.T) {
	t.Parallel()
	relay, redis := startRedis(t)
	redis.Do("ACL", "SETUSER", "reader", "on", ">s3cret/@", "~*", "+@read", "+select", "-pexpiretime")
	redis.Do("CONFIG", "SET", "requirepass", "s3cret")
	ca := servertest.NewAuthority(t)
	relay.tls = ca.Client("redis")
	at := relay.listen(t)
	to := servertest.Start(t)
	trust := " --source-cacert " + ca.File
	for line, want := range map[string]string{
		"rediss://:s3cret@" + at:                        "--source-cacert says",
		"rediss://" + at + trust:                        "it needs a password",
		"rediss://reader:s3cret@" + at + trust:          "refuses the user or the password",
		"rediss://reader:s3cret/@@" + at:                "percent-encode",
		"rediss://" + at + "?password=s3cret":           "only the number of a database",
		"redis://:s3cret@" + at:                         "rediss://",
		"redis://" + at + trust:                         "go with rediss://",
		"redis://" + at + " --to redis://:s3cret@" + at: "must begin with disqo://",
		"beanstalk://" + at + " --pattern x":            "only for Redis",
	} {
		words := strings.Fields(line)
		out := importKeys(t, importFailed, words[0], to.Addr, words[1:]...)
		require.Contains(t, out, want, line)
		require.NotContains(t, out, "s3cret")
	}
	for _, login := range []string{"reader:s3cret%2F%40", ":s3cret", "s3cret"} {
		require.NotContains(t, importKeys(t, importDone, "rediss://"+login+"@"+at, to.Addr, "--source-cacert", ca.File), "s3cret")
	}
	require.Regexp(t, `^:400000\d{4}\r`, to.Dial(t).Do("EXPIRETIME", "long"), "from PTTL")
}
