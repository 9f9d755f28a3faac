//go:build integration

package compose_test

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
)

const (
	testTimeout    = 5 * time.Minute  // for all faults, on a slow machine
	minAdded       = 20_000           // with fewer jobs than this, the test proves nothing
	minAddedFault  = 100              // the same for each fault
	startTimeout   = 30 * time.Second // until all nodes of a cluster are connected
	nodeTimeout    = 5 * time.Second  // cluster-node-timeout while a node must be noticed as dead
	failTimeout    = time.Minute      // until the other nodes know that a node is dead
	disconnectTime = 8 * time.Second  // longer than nodeTimeout
	deadTime       = 4 * time.Second  // between docker kill and docker start
	loadTimeout    = time.Minute      // after the faults, until enough jobs were added
	quietTime      = 6 * time.Second  // without a delivery: longer than two RETRYs, so no more jobs come
	drainTimeout   = time.Minute      // until no more jobs come
	emptyTimeout   = time.Minute      // after that, until no node has a job; nodes wait half a minute for a holder that has left
	jobID          = `^D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}$`
)

var withFaults = flag.Bool("compose.faults", false, "TestCompose: also kill, disconnect, add, remove and restart nodes under load")

// noLogger stops go-redis from logging each connection that a fault ends.
type noLogger struct{}

func (noLogger) Printf(context.Context, string, ...any) {}

func init() { redis.SetLogger(noLogger{}) }

// useScalable returns the lines of .env that select scalableFile.
func (p *project) useScalable() string {
	return "COMPOSE_FILE=" + scalableFile + "\nCOMPOSE_PROJECT_NAME=" + p.name + "\n"
}

// Without a cluster secret, scalableFile starts nothing, and says what to do.
func TestSecretIsNeeded(t *testing.T) {
	p := newProject(t)
	p.checkOut()
	for name, text := range map[string]string{"unchanged example": read(t, root, ".env.example"), "empty file": ""} {
		p.write(".env", text+p.useScalable())
		out, err := p.tryCompose("config")
		require.Error(t, err, name)
		require.Contains(t, out, "set it in .env", name)
	}
}

// The nodes of scalableFile are a healthy cluster, and keep their jobs when their containers are replaced.
func TestCompose(t *testing.T) {
	f := newCluster(t)
	f.p.write(".env", settings+f.p.useScalable())
	f.p.up()
	t.Logf("3 nodes are connected after %.1fs", f.waitConnected(3, startTimeout).Seconds())
	oneNodeToAnother(t, f)
	checkBeanstalk(t, f)
	if *withFaults {
		checkFaults(t, f)
	} else {
		checkHealth(t, f)
	}
	checkRecreated(t, f)
}

// checkFaults adds jobs all the time. Meanwhile one node is killed and one is disconnected. Then the cluster grows,
// shrinks, and restarts node by node. No job may be lost unless it was acknowledged.
func checkFaults(t *testing.T, f *cluster) {
	p := f.p
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	l := startLoad(ctx, f, seed.Rand(t))
	t.Cleanup(func() {
		l.endProducers()
		l.endConsumers()
	})
	r := &run{t: t, p: p, f: f, l: l}
	r.fault("kill -9", r.kill)
	r.fault("disconnect", r.disconnect)
	r.fault("scale to 5", func() {
		p.scale(5)
		t.Logf("5 nodes are connected after %.1fs", f.waitConnected(5, startTimeout).Seconds())
	})
	r.fault("remove a node", r.removeNode)
	checkHealth(t, f)
	for n := range 4 {
		r.fault(fmt.Sprintf("restart %d", n+1), func() { r.restart(n + 1) })
	}
	r.checkResult()
}

// checkRecreated replaces all containers, and checks that the nodes keep their IDs and jobs.
func checkRecreated(t *testing.T, f *cluster) {
	k := f.keep()
	was := f.refresh()
	f.p.up("--force-recreate", "--scale", fmt.Sprintf("%s=%d", service, len(was)))
	k.check(t, f)
	for i, c := range f.refresh() {
		require.NotEqual(t, was[i].id, c.id, "the container must be new")
	}
}

// oneNodeToAnother adds a job at one node and fetches it at another, with redis-cli and with go-redis.
func oneNodeToAnother(t *testing.T, f *cluster) {
	nodes := f.refresh()
	cli := func(c container, args ...string) string {
		host, port, err := net.SplitHostPort(c.addr)
		require.NoError(t, err)
		return strings.TrimSpace(f.p.run(nil, "redis-cli", append([]string{"-h", host, "-p", port}, args...)...))
	}
	id := cli(nodes[0], "ADDJOB", "mail", "hello", "0")
	require.Regexp(t, jobID, id)
	require.Equal(t, "mail\n"+id+"\nhello", cli(nodes[1], "GETJOB", "TIMEOUT", "5000", "FROM", "mail"))
	require.Equal(t, "1", cli(nodes[1], "ACKJOB", id))

	ctx := t.Context()
	client := func(c container) *redis.Client {
		r := redis.NewClient(&redis.Options{Addr: c.addr})
		t.Cleanup(func() { _ = r.Close() })
		return r
	}
	id, err := client(nodes[1]).Do(ctx, "ADDJOB", "news", "again", 0, "REPLICATE", 3).Text()
	require.NoError(t, err)
	there := client(nodes[2])
	got, err := there.Do(ctx, "GETJOB", "TIMEOUT", 3000, "FROM", "news").Slice()
	require.NoError(t, err)
	require.Equal(t, []any{[]any{"news", id, "again"}}, got)
	require.NoError(t, there.Do(ctx, "ACKJOB", id).Err())
}

// checkBeanstalk puts a job at one node, finds it at the second, and deletes it at the third.
func checkBeanstalk(t *testing.T, f *cluster) {
	ask := func(c container, request string) string {
		nc, err := net.DialTimeout("tcp", c.tubes, startTimeout)
		require.NoError(t, err)
		defer func() { _ = nc.Close() }()
		require.NoError(t, nc.SetDeadline(time.Now().Add(startTimeout)))
		_, err = io.WriteString(nc, request+"\r\n")
		require.NoError(t, err)
		line, err := bufio.NewReader(nc).ReadString('\n')
		require.NoError(t, err)
		return strings.TrimSpace(line)
	}
	f.waitReady()
	nodes := f.refresh()
	number, inserted := strings.CutPrefix(ask(nodes[0], "put 0 0 60 5\r\nhello"), "INSERTED ")
	require.True(t, inserted, number)
	require.Equal(t, "FOUND "+number+" 5", ask(nodes[1], "peek-ready"))
	require.Equal(t, "DELETED", ask(nodes[2], "delete "+number))
}

// checkHealth waits until Docker reports all nodes as healthy. It also checks the user, the log, the HTTP port and the time
// zones, which the image itself does not have.
func checkHealth(t *testing.T, f *cluster) {
	eventually(t, startTimeout, "health", func() string {
		for _, c := range f.refresh() {
			if c.health != "healthy" {
				return c.name + " is " + c.health
			}
		}
		return ""
	})
	require.Equal(t, "OK", must(t, f.node(1).addr, "SCHEDULE", "yearly", "CRON_TZ=Europe/Berlin 0 3 1 1 *", "other", "b", 0))
	f.waitReady()
	for _, c := range f.refresh() {
		require.Equal(t, "65532:65532", f.p.docker("inspect", "-f", "{{.Config.User}}", c.id))
		_, log, err := f.p.try(nil, "docker", "logs", c.id)
		require.NoError(t, err)
		require.Contains(t, log, "protected-mode is off and no password is set")
		require.NotContains(t, log, "of a test", "the secret must not be in the log")
		for path, want := range map[string]string{"/readyz": "ok\n", "/": "<title>Disqo</title>"} {
			res, err := http.Get("http://" + c.http + path)
			require.NoError(t, err)
			text, err := io.ReadAll(res.Body)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			require.Contains(t, string(text), want)
		}
	}
}

// waitReady waits until /readyz succeeds at all nodes.
func (f *cluster) waitReady() {
	f.p.t.Helper()
	eventually(f.p.t, startTimeout, "the nodes are ready", func() string {
		for _, c := range f.refresh() {
			if _, why, err := f.p.try(nil, "docker", "exec", c.id, "/disqo", "--readycheck", "/etc/disqo.conf"); err != nil {
				return err.Error() + ": " + why
			}
		}
		return ""
	})
}
