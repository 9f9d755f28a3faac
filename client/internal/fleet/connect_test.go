//go:build integration

package fleet

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	faultTime    = 2 * time.Second  // for which a producer keeps calling
	faultCalls   = 200              // after which it only waits for the end of that time
	recoveryTime = 10 * time.Second // after a fault, in which calls may still fail
)

// threaded are the drivers whose clients can serve several calls at once.
var threaded = []string{"go", "python", "ruby", "node"}

// A meter counts the connections of one process at its proxy.
type meter struct {
	*proxy
	role    string
	clients int // in that process and its children
	since   time.Time
	before  int
}

func (m *meter) reset() {
	m.since = time.Now()
	m.before = m.connections()
}

// check compares the connections since reset with what the contract allows. Four attempts may fail together, and the five pauses that
// follow may be shorter than half a second. No later one is, and neither is any timeout that costs a connection.
func (m *meter) check(t *testing.T) {
	t.Helper()
	opened := m.connections() - m.before
	elapsed := time.Since(m.since)
	allowed := m.clients * (10 + int(2*elapsed.Seconds()))
	t.Logf("the %s has opened %d connections in %s", m.role, opened, elapsed)
	require.LessOrEqual(t, opened, allowed, "connections of the %s in %s", m.role, elapsed)
}

// metered starts a producer and a worker, each behind a proxy of its own, and waits until both work.
func (a *app) metered() (producer, worker *meter) {
	nodes := a.Nodes
	producer = &meter{proxy: a.behindProxy(), role: "producer", clients: 1}
	a.Retry = shortRetry // a fault can lose a delivery
	a.add("ok first")
	a.Nodes = nodes
	worker = &meter{proxy: a.behindProxy(), role: "worker", clients: 1}
	if slices.Contains(frameworks, a.driver) {
		worker.clients = 3
	}
	a.Handlers = 4
	a.work()
	a.await("done first")
	a.awaitAcknowledged()
	return producer, worker
}

// checkFault counts connections while a fault lasts, and expects the application to work again afterwards.
func checkFault(t *testing.T, begin func(*proxy), callers int) {
	newScenario(t, allDrivers, startNode(t)).step("count", func(t *testing.T, a *app) {
		producer, worker := a.metered()
		meters := []*meter{producer, worker}
		for _, m := range meters {
			m.reset()
			begin(m.proxy)
		}
		worker.cut() // ends the GETJOB that has passed before the fault
		failing := request{Body: "ok failing"}
		if slices.Contains(threaded, a.driver) {
			failing.Callers = callers
		}
		began := time.Now()
		for calls := 0; calls < faultCalls && time.Since(began) < faultTime; calls++ {
			require.NotEqual(t, "ok", a.try(failing))
		}
		until(t, "the worker has met the fault for a while", func() bool { return time.Since(began) > faultTime })
		for _, m := range meters {
			m.check(t)
			m.reset()
			m.heal()
		}
		a.awaitRecovery()
		producer.check(t)
	})
}

// awaitRecovery follows the end of a fault. Only the start of a call is timed, which a slow machine cannot bring forward.
func (a *app) awaitRecovery() {
	ended := time.Now()
	until(a.t, "the producer adds a job", func() bool {
		late := time.Since(ended) > recoveryTime
		answer := a.try(request{Body: "ok last"})
		require.False(a.t, late && answer != "ok", "a call fails long after the fault: %s", answer)
		return answer == "ok"
	})
	a.await("done last")
}

// A refusal does not cost a connection.
func TestConnectWhileRefused(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]string{
		"LEAVING": "LEAVING This node cannot reach the majority of the cluster",
		"OOM":     "OOM the memory is full",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkFault(t, func(p *proxy) { p.setRule(always(`^(ADDJOB|GETJOB) `, refuse(refusal))) }, 0)
		})
	}
}

// Keeping its connection must not tie a client to the one node behind a load balancer that cannot work.
func TestConnectAnewThroughLoadBalancer(t *testing.T) {
	t.Parallel()
	healthy := startNode(t)
	cutOff := startNode(t, "--join", fmt.Sprint("127.0.0.1:", newPort()), fmt.Sprint("127.0.0.1:", newPort())) // two of three nodes are missing
	cutOff.Dial(t).AwaitHealth("no-majority")
	newScenario(t, allDrivers, healthy).step("add", func(t *testing.T, a *app) {
		a.Nodes = []string{cutOff.Addr, healthy.Addr, healthy.Addr}
		a.behindProxy()
		until(t, "the producer reaches the other node", func() bool { return a.try(request{Body: "ok a"}) == "ok" })
	})
}

// Clients back off from an address that accepts connections and closes them.
func TestConnectWhileClosed(t *testing.T) {
	t.Parallel()
	checkFault(t, func(p *proxy) { p.setDown(true) }, 8)
}

func TestConnectWhileAtMaxClients(t *testing.T) {
	t.Parallel()
	checkFault(t, func(p *proxy) { p.reject("ERR max number of clients reached") }, 0)
}

// Calls share one attempt to connect to a frozen node.
func TestConnectWhileFrozen(t *testing.T) {
	t.Parallel()
	checkFault(t, func(p *proxy) { p.setRule(always(".", fault{withhold: true, silence: true})) }, 100)
}

// A producer whose preferred node is full uses another one, and returns as soon as there is room.
func TestConnectPastFullNode(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	newScenario(t, allDrivers, n).step("add", func(t *testing.T, a *app) {
		preferred := &meter{proxy: a.behindProxy(), role: "producer", clients: 1}
		other := startProxy(a.owner, n.Addr)
		a.Nodes = append(a.Nodes, other.addr)
		addsAtPreferred := func() bool {
			before := len(preferred.seen(`^ADDJOB `))
			a.add("ok a")
			return len(preferred.seen(`^ADDJOB `)) > before
		}
		until(t, "the producer uses its first address", addsAtPreferred)
		preferred.setRule(always(`^ADDJOB `, refuse("OOM the memory is full")))
		until(t, "the producer has connected to the other address", func() bool { return a.try(request{Body: "ok a"}) == "ok" })
		for _, refusal := range []string{"OOM the memory is full", "MISCONF the disk is full", "NOREPL the node is out of memory"} {
			preferred.reset()
			preferred.setRule(always(`^ADDJOB `, refuse(refusal)))
			before := len(other.seen(`^ADDJOB `))
			const jobs = 20
			for range jobs {
				require.True(t, addsAtPreferred(), "the node is avoided after %s", refusal)
			}
			require.Len(t, other.seen(`^ADDJOB `), before+jobs)
			preferred.check(t)
			preferred.heal()
			a.add("ok b")
			require.Len(t, other.seen(`^ADDJOB `), before+jobs, "the producer returns after %s", refusal)
		}
	})
}
