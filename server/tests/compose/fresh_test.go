//go:build integration

package compose_test

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
)

// A new user pastes the commands of the README into a fresh clone, and goes on with those of the manual.
func TestFreshClone(t *testing.T) {
	f := newCluster(t)
	p := f.p
	p.paste(readmeUp)
	t.Logf("3 nodes are connected after %.1fs", f.waitConnected(3, startTimeout).Seconds())
	checkPorts(t, f)
	oneNodeToAnother(t, f)
	checkBeanstalk(t, f)
	checkDemonstration(t, f)
	checkHealth(t, f)
	checkHostName(t, f)
	checkClients(t, f)
	checkSentinel(t, f)

	k := f.keep()
	for name, restart := range map[string]func(){
		"restart":     func() { p.mustCompose("restart") },
		"kill and up": func() { p.mustCompose("kill"); p.up() },
		"down and up": func() { p.paste(manualDownUp); require.Empty(t, f.refresh()); p.up() },
	} {
		t.Log(name)
		restart()
		k.check(t, f)
		checkPorts(t, f)
	}

	// A .env can be added later, also with a secret.
	p.write(".env", settings)
	p.up()
	k.check(t, f)
	for _, c := range f.refresh() {
		require.Regexp(t, `:271\d\d :272\d\d :274\d\d$`, strings.ReplaceAll(c.addr+" "+c.http+" "+c.tubes, "127.0.0.1", ""))
		require.Contains(t, p.docker("inspect", "-f", "{{.Args}}", c.id), "--cluster-secret of a test")
	}

	p.mustCompose("down", "-v")
	require.Empty(t, p.docker("volume", "ls", "-q", "--filter", p.label()))
}

// checkPorts checks that each node has its own ports.
func checkPorts(t *testing.T, f *cluster) {
	t.Helper()
	for _, c := range f.refresh() {
		require.Equal(t, fmt.Sprintf("127.0.0.1:771%d", c.number), c.addr)
		require.Equal(t, fmt.Sprintf("127.0.0.1:871%d", c.number), c.http)
		require.Equal(t, fmt.Sprintf("127.0.0.1:1130%d", c.number-1), c.tubes)
	}
}

// checkDemonstration checks that the README's demonstration kills a node, and gets each job that it has added there.
func checkDemonstration(t *testing.T, f *cluster) {
	started := func() string { return f.p.docker("inspect", "-f", "{{.State.StartedAt}}", f.node(1).id) }
	before := started()
	lines := strings.Split(f.p.paste(readmeDemo), "\n")
	require.Greater(t, len(lines), 3)
	for i, id := range lines[:3] {
		require.Regexp(t, jobID, id)
		require.Regexp(t, fmt.Sprintf("\ndemo\n%s\njob %d\n", regexp.QuoteMeta(id), i+1), strings.Join(lines, "\n"))
	}
	f.waitConnected(3, startTimeout)
	require.NotEqual(t, before, started(), "the node must have started again")
}

// checkHostName checks that another container finds the cluster by one name, whichever node is down.
func checkHostName(t *testing.T, f *cluster) {
	for _, c := range f.refresh() {
		f.waitReady()
		f.p.docker("kill", c.id)
		f.p.docker("run", "--rm", "--network", f.p.network(), "--entrypoint", "/disqo", f.p.name,
			"--readycheck", "--bind", service, "--http-port", "8711")
		f.p.start(c.id)
		f.waitConnected(3, startTimeout)
	}
}

// checkClients checks that clients on the host fail over when their node is killed. HELLO names the addresses of the
// containers. A host that reaches those needs one address. Another one, as with Docker Desktop, needs all three.
func checkClients(t *testing.T, f *cluster) {
	onlyLoopback := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !strings.HasPrefix(addr, "127.0.0.1:") {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	clients := map[string]*client.Client{
		"one address":     client.New(&redis.UniversalOptions{Addrs: f.addrs()[:1]}),
		"three addresses": client.New(&redis.UniversalOptions{Addrs: f.addrs(), Dialer: onlyLoopback}),
	}
	ctx, cancel := context.WithTimeout(t.Context(), failTimeout)
	defer cancel()
	addWithAll := func() {
		for name, c := range clients {
			_, err := c.Add(ctx, "clients", []byte(name))
			require.NoError(t, err, name)
		}
	}
	for _, c := range clients {
		defer func() { _ = c.Close() }()
	}
	addWithAll()
	first := f.node(1)
	f.p.docker("kill", first.id)
	addWithAll()
	f.p.start(first.id)
	f.waitConnected(3, startTimeout)
}

// checkSentinel checks that a client of Redis Sentinel on the host finds the leader, and another node when that is killed.
func checkSentinel(t *testing.T, f *cluster) {
	c := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: []string{"127.0.0.1:26379", "127.0.0.1:26380", "127.0.0.1:26381"},
	})
	defer func() { _ = c.Close() }()
	ctx := t.Context()
	require.NoError(t, c.RPush(ctx, "sentinel", "element").Err())
	var id any
	eventually(t, failTimeout, "the client uses the leader", func() string {
		id = c.Do(ctx, "CLUSTER", "MYID").Val()
		if id != field(c.ClusterInfo(ctx).Val(), "cluster_leader") {
			return fmt.Sprint("it uses ", id)
		}
		return ""
	})
	nodes := f.refresh()
	i := slices.IndexFunc(nodes, func(n container) bool { return must(t, n.addr, "CLUSTER", "MYID") == id })
	require.GreaterOrEqual(t, i, 0)
	f.p.docker("kill", nodes[i].id)
	eventually(t, failTimeout, "the client fails over", func() string {
		elements, err := c.LRange(ctx, "sentinel", 0, -1).Result()
		if err != nil {
			return err.Error()
		}
		require.Equal(t, []string{"element"}, elements)
		return ""
	})
	f.p.start(nodes[i].id)
	f.waitConnected(3, startTimeout)
}
