//go:build integration

package fleet

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// checkFailover stops the only configured node, and expects producers and workers to go on at the others.
func checkFailover(s *scenario, nodes []*node) {
	s.step("connect", func(_ *testing.T, a *app) {
		a.Retry = faultRetry
		a.observed = nodes[1]
		a.begin("ok")
		a.awaitAcknowledged()
	})
	require.Zero(s.t, nodes[0].Terminate(s.t))
	awaitLeader(s.t, nodes[1:]...)
	s.step("fail over", func(_ *testing.T, a *app) {
		a.addAfterFault("ok b")
		a.await("done b")
	})
}

// One address is enough for a failover. Clients return to it when it works again.
func TestDiscoveryAndConfiguredFirst(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	s := newScenario(t, allDrivers, nodes[0])
	configured := map[*app]*proxy{}
	for _, a := range s.apps {
		configured[a] = a.behindProxy()
		a.Discover = true
	}
	checkFailover(s, nodes)
	nodes[0].start(t)
	s.step("return", func(t *testing.T, a *app) {
		p := configured[a]
		for _, command := range []string{`^ADDJOB `, `^GETJOB `} {
			before := len(p.seen(command))
			until(t, "the configured address gets "+command, func() bool {
				a.addAfterFault("ok c")
				return len(p.seen(command)) > before
			})
		}
	})
}

func TestDiscoveryOff(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startCluster(t)[0]).step("add", func(t *testing.T, a *app) {
		p := a.behindProxy()
		a.add("ok a")
		p.setDown(true)
		for range 2 {
			require.NotEqual(t, "ok", a.try(request{Body: "ok b"}))
		}
	})
}

// Behind a tunnel, the address that a node announces can lead to another broker.
func TestUnrelatedBroker(t *testing.T) {
	t.Parallel()
	unrelated := startNode(t)
	own := startNode(t, "--advertise-port", portOf(unrelated.Addr))
	s := newScenario(t, allDrivers, own)
	s.step("connect", func(_ *testing.T, a *app) {
		a.begin("ok")
		a.awaitAcknowledged()
	})
	require.Zero(t, own.Terminate(t))
	s.step("fail", func(t *testing.T, a *app) {
		unrelated.Dial(t).Job(a.name, "ok foreign")
		for range 2 {
			require.NotEqual(t, "ok", a.try(request{Body: "ok b"}))
		}
	})
	own.start(t)
	s.step("return", func(t *testing.T, a *app) {
		a.add("ok c")
		a.await("done c")
		require.Equal(t, ":1\r\n", unrelated.Dial(t).Do("QLEN", a.name))
		require.Zero(t, a.count("start foreign"))
	})
}

// withTLS returns the directives for a certificate that has this name and no IP address.
func withTLS(ca *servertest.Authority, host string) []string {
	cert, key := ca.IssueForHost(host)
	return []string{"--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key}
}

// tlsAddr returns the address of the node's TLS port, by name.
func (n *node) tlsAddr(t *testing.T) string {
	return "localhost:" + n.Dial(t).Info("server", "tls_port")
}

// Nodes announce IP addresses, but their certificates have only the configured name.
func TestTLSByName(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	nodes := startCluster(t, withTLS(ca, "localhost")...)
	s := newScenario(t, allDrivers, nodes[0])
	for _, a := range s.apps {
		a.Nodes = []string{nodes[0].tlsAddr(t)}
		a.CA = ca.File
	}
	checkFailover(s, nodes)
}

// Clients reach the nodes only through a load balancer, which breaks their connections. The announced addresses never
// answer, as behind a firewall. A busy machine can slow any attempt, so one fast attempt is enough. Each has new
// processes, which have not learned to avoid those addresses.
func TestLoadBalancer(t *testing.T) {
	t.Parallel()
	firewall := startProxy(t, startNode(t).Addr)
	firewall.setRule(always(".", fault{withhold: true, silence: true}))
	nodes := startCluster(t, "--advertise-port", portOf(firewall.addr))
	newScenario(t, allDrivers, nodes...).step("reconnect", func(t *testing.T, a *app) {
		balancer := a.behindProxy()
		a.Discover = true
		a.Retry = shortRetry
		until(t, "a broken connection costs less than a second", func() bool {
			w := a.work()
			name := strconv.Itoa(len(a.workers))
			a.add("ok before" + name)
			a.await("done before" + name)
			a.awaitAcknowledged()
			balancer.cut()
			began := time.Now()
			a.addAfterFault("ok after" + name)
			a.await("done after" + name)
			took := time.Since(began)
			t.Logf("attempt %s took %s", name, took)
			a.endProducer()
			a.stop(w)
			return took < time.Second
		})
	})
}

func TestBlanksAroundAddress(t *testing.T) {
	t.Parallel()
	newScenario(t, []string{"go", "python", "ruby", "php", "node", "laravel"}, startNode(t)).step("add", func(t *testing.T, a *app) {
		a.Nodes[0] += " \n"
		a.add("ok a")
		require.Len(t, a.jobs(), 1)
	})
}

// A user without a password does not run as the user "default", which may do anything here.
func TestUserWithoutPassword(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--user", "ann", "on", "nopass", "~*", "allchannels", "+@all", "-addjob")
	newScenario(t, allDrivers, n).step("add", func(t *testing.T, a *app) {
		for user, refusal := range map[string]string{"ann": "NOPERM|permission", "unknown": "WRONGPASS|invalid username"} {
			a.User = user
			require.Regexp(t, refusal, a.try(request{Body: "ok a"}))
			a.endProducer()
		}
	})
}
