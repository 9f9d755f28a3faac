//go:build integration

package clustered

import (
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

const cannotWork = "-LEAVING This node cannot work, please connect to a different one: "

// web sends an HTTP request to the node of a client, and returns the status and the body in one line.
func web(t *testing.T, c *servertest.Client, method, path string) string {
	t.Helper()
	host, _, err := net.SplitHostPort(c.Conn.RemoteAddr().String())
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+net.JoinHostPort(host, c.Info("server", "http_port"))+path, strings.NewReader("body"))
	require.NoError(t, err)
	res, err := (&http.Client{Timeout: waitTimeout}).Do(req)
	require.NoError(t, err)
	defer func() { require.NoError(t, res.Body.Close()) }()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return strconv.Itoa(res.StatusCode) + " " + string(body)
}

func awaitHealth(t *testing.T, c *servertest.Client, want string) {
	t.Helper()
	servertest.Until(t, "the health is "+want, waitTimeout, func() bool { return c.Info("server", "health") == want })
}

// requireSick waits until a node is sick, and checks that it says so everywhere.
func requireSick(t *testing.T, c *servertest.Client, name, reason string) {
	t.Helper()
	awaitHealth(t, c, name)
	require.Regexp(t, "^503 not ready: .*"+reason, web(t, c, "GET", "/readyz"))
	require.Regexp(t, "^200 ", web(t, c, "GET", "/healthz"))
	require.Contains(t, web(t, c, "GET", "/metrics"), "\ndisqo_sick 1\n")
	require.Regexp(t, "^503 .*"+reason, web(t, c, "POST", "/v1/queues/q/jobs"))
	for _, command := range []string{"ADDJOB q b 0", "GETJOB NOHANG FROM q", "RPOP q"} {
		require.Regexp(t, "^"+cannotWork+".*"+reason, c.Do(strings.Fields(command)...))
	}
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
}

// addBacklog adds jobs that wait at node 2.
func (s *testCluster) addBacklog() {
	for range backlogJobs {
		jobID(s.t, s.c[2].Do("ADDJOB", "backlog", "b", "20000", "REPLICATE", "3"))
	}
}

const backlogJobs = 20

// requireOthersGoOn checks that the nodes 0 and 1 work without node 2.
func (s *testCluster) requireOthersGoOn() {
	t := s.t
	t.Helper()
	for i, c := range s.c[:2] {
		s.eventually("node 2 counts as down", func() bool { return c.ClusterInfo("cluster_reachable_nodes") == "1" })
		jobID(t, c.Do("ADDJOB", "unique", "b", "5000", "UNIQUE", strconv.Itoa(i)))
		require.Regexp(t, "^200 ", web(t, c, "GET", "/readyz"))
	}
	for range backlogJobs {
		getOne(t, s.c[0], "backlog")
	}
	ticks := func() int64 { return servertest.Decode(t, s.c[2].Do("QLEN", "ticks")).(int64) }
	own := ticks() + 1 // a run that began before the node was sick may still wait for the others
	for range 4 {
		for strings.HasPrefix(s.c[0].Do("GETJOB", "NOHANG", "FROM", "ticks"), "*1") {
		}
		getOne(t, s.c[0], "ticks")
	}
	require.LessOrEqual(t, ticks(), own, "the sick node runs no schedule")
}

// requireRecovery checks that node 2 works again, and does not deliver what the others have taken over.
func (s *testCluster) requireRecovery() {
	s.t.Helper()
	awaitHealth(s.t, s.c[2], "ok")
	getNone(s.t, s.c[2], "backlog")
	servertest.Whole(s.t, s.c...)
	jobID(s.t, s.c[2].Do("ADDJOB", "q", "b", "5000", "REPLICATE", "3", "UNIQUE", "back"))
}

func TestHungDisk(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		policy string
		hangs  memfs.Kind
	}{{"always", memfs.Sync}, {"everysec", memfs.Sync}, {"everysec", memfs.Write}, {"no", memfs.Write}} {
		t.Run(c.policy+" "+c.hangs.String(), func(t *testing.T) {
			t.Parallel()
			directives := []string{"--http-port", "0", "--cluster-node-timeout", "3000", "--appendonly", "yes", "--appendfsync", c.policy, "--aof-segment-size", "1mb"}
			disk, thaw := memfs.New(), make(chan struct{})
			nodes := []*servertest.Server{
				servertest.Start(t, directives...), servertest.Start(t, directives...),
				servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk }, directives...),
			}
			heal := sync.OnceFunc(func() { close(thaw) })
			t.Cleanup(heal)
			servertest.Join(t, nodes...)
			s, worker, producer := connect(t, nodes), nodes[2].Dial(t), nodes[2].Dial(t)
			worker.Send(string(servertest.Command("GETJOB", "FROM", "empty")))
			s.addBacklog()
			var hung atomic.Bool
			disk.OnOp(func(op memfs.Op) error {
				if op.Kind == c.hangs {
					hung.Store(true)
					<-thaw
				}
				return nil
			})
			s.c[0].Do("SCHEDULE", "s", "@every 1s", "ticks", "b", "0")
			s.eventually("the disk hangs", hung.Load)

			if answersWait := c.policy == "always" || c.hangs == memfs.Write; answersWait {
				producer.Send(string(servertest.Command("ADDJOB", "q", "b", "0", "REPLICATE", "1")))
				require.Regexp(t, "^503 .*this node cannot work", strings.ToLower(web(t, s.c[2], "POST", "/v1/queues/q/jobs?replicate=1")))
				producer.ClosedOrRefused("-MISCONF ") // if the hung write leaves no space for the record, the command does not begin
			}
			requireSick(t, s.c[2], "disk-hangs", "does not respond")
			require.Contains(t, worker.Raw(), cannotWork)
			s.requireOthersGoOn()
			heal()
			s.requireRecovery()
		})
	}
}

func TestFirewallInOneDirection(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(proxies []*proxy, on bool){
		"inbound-blocked": func(proxies []*proxy, on bool) { proxies[2].block(on) },
		"outbound-blocked": func(proxies []*proxy, on bool) {
			proxies[0].block(on, proxies[2].nodeAddr())
			proxies[1].block(on, proxies[2].nodeAddr())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, proxies := proxiedCluster(t, 3, "--http-port", "0", "--cluster-node-timeout", "3000")
			s.c[0].Do("SCHEDULE", "s", "@every 1s", "ticks", "b", "0")
			s.addBacklog()
			block(proxies, true)
			producer := s.nodes[2].Dial(t)
			producer.Send(string(servertest.Command("ADDJOB", "q", "b", "0", "REPLICATE", "3")))
			requireSick(t, s.c[2], name, "connect")
			producer.ClosedOrRefused("-NOREPL") // if its peers count as failed before the node is sick
			s.requireOthersGoOn()
			block(proxies, false)
			s.requireRecovery()
		})
	}
}
