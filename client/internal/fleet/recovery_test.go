//go:build linux && integration

package fleet

import (
	"flag"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var rounds = flag.Int("fleet.rounds", 1, "TestRecovery: how often it goes through its faults")

const (
	recoveryBeats  = int64(10 * time.Second / beatTime)
	recoveredShare = 0.8 // of the earlier rate; a window may cut off some jobs
	freezeTime     = 5 * time.Second
)

// A hit is a fault of a cluster. It gets the leader first, and returns when the fault is over.
type hit struct {
	name string
	run  func(r *recovery, nodes []*node)
}

// commonHits has one fault of each kind.
var commonHits = []hit{
	{"kill the leader", func(r *recovery, nodes []*node) { r.kill(nodes[0]) }},
	{"freeze the followers", func(r *recovery, nodes []*node) { r.freeze(nodes[1:]) }},
	{"fill the leader's disk", func(r *recovery, nodes []*node) { r.fillDisk(nodes[0]) }},
	{"restart the leader", func(r *recovery, nodes []*node) { r.restart(nodes[0]) }},
}

var furtherHits = []hit{
	{"kill a follower", func(r *recovery, nodes []*node) { r.kill(nodes[1]) }},
	{"freeze the leader", func(r *recovery, nodes []*node) { r.freeze(nodes[:1]) }},
	{"freeze the leader and a follower", func(r *recovery, nodes []*node) { r.freeze(nodes[:2]) }},
	{"fill a follower's disk", func(r *recovery, nodes []*node) { r.fillDisk(nodes[2]) }},
	{"restart a follower", func(r *recovery, nodes []*node) { r.restart(nodes[2]) }},
	{"kill the leader and a follower", func(r *recovery, nodes []*node) { r.kill(nodes[:2]...) }},
	{"kill all nodes", func(r *recovery, nodes []*node) { r.kill(nodes...) }},
}

// Three nodes have the settings of docs/operate/production.md, and all packages add and do jobs. Within ten seconds after each fault,
// each package is back at its earlier rate. So it is while one node is dead or full. No confirmed job is lost.
func TestRecovery(t *testing.T) {
	checkRecovery(t, slices.Repeat(slices.Concat(commonHits, furtherHits), *rounds))
}

func TestRecoveryShort(t *testing.T) { checkRecovery(t, commonHits) }

// recovery is a cluster under load.
type recovery struct {
	*load
	hit    string    // the name of the present one
	wanted []float64 // for each flow
}

func checkRecovery(t *testing.T, hits []hit) {
	nodes := startProductionCluster(t)
	r := &recovery{load: startLoad(newProductionScenario(t, nodes))}
	earlier, _ := r.awaitRates("the load is steady", slices.Repeat([]float64{recoveredShare}, len(r.flows)), math.MaxInt32)
	for _, rate := range earlier {
		r.wanted = append(r.wanted, recoveredShare*rate)
	}
	for _, h := range hits {
		r.hit = h.name
		leader := slices.Index(nodes, awaitLeader(t, nodes...))
		h.run(r, slices.Concat(nodes[leader:], nodes[:leader]))
		r.awaitEarlierRates("afterwards")
		awaitSafe(t, nodes)
		r.awaitEarlierRates("with all nodes") // two may have done the work so far
		r.awaitConfirmed(h.name)
		nodes[0].Dial(t).Do("QPURGE", "ballast")
	}
}

// startProductionCluster returns three nodes. Each has a small disk of its own.
func startProductionCluster(t *testing.T) (nodes []*node) {
	security := servertest.Secure(t)
	var processes []*servertest.Process
	for range 3 {
		dir := servertest.SmallDisk(t, 32<<20)
		n := startSecuredNode(t, security, "--dir", dir)
		nodes = append(nodes, n)
		processes = append(processes, n.Process)
	}
	servertest.JoinProcesses(t, processes...)
	awaitSafe(t, nodes)
	return nodes
}

// awaitSafe waits until the cluster can do without any one of its nodes.
func awaitSafe(t *testing.T, nodes []*node) {
	for _, n := range nodes {
		c := n.Dial(t)
		until(t, "a node has its links, and may stop", func() bool { return c.Linked(2) && c.Do("CLUSTER", "CANSTOP") == "+OK\r\n" })
	}
}

// newProductionScenario has two applications for each package. One uses all nodes. The other prefers the first node, and its queue has
// a limit, so it also needs the leader.
func newProductionScenario(t *testing.T, nodes []*node) *scenario {
	var names []string
	for _, language := range languages {
		names = append(names, language, language+"-limited")
	}
	s := newScenario(t, names, nodes...)
	admin := nodes[0].Dial(t)
	for _, a := range s.apps {
		a.Retry = 5 // a fault can lose a delivery, and the test waits for that job
		a.Spread = a.variant == ""
		if a.variant == "limited" {
			require.Equal(t, "+OK\r\n", admin.Do("QSET", a.name, "ACTIVE", "100"))
		}
	}
	return s
}

func (r *recovery) awaitEarlierRates(when string) {
	r.t.Helper()
	_, beats := r.awaitRates(r.hit+", "+when+": each package has its earlier rate", r.wanted, recoveryBeats)
	r.t.Logf("%s, %s: the earlier rates after %d of %d beats", r.hit, when, beats, recoveryBeats)
}

func (r *recovery) kill(nodes ...*node) {
	for _, n := range nodes {
		n.Kill(r.t)
	}
	if len(nodes) == 1 {
		r.awaitEarlierRates("meanwhile")
	} else {
		<-time.After(freezeTime)
	}
	for _, n := range nodes {
		n.start(r.t)
	}
}

func (r *recovery) freeze(nodes []*node) {
	for _, n := range nodes {
		n.freeze(r.t)
	}
	<-time.After(freezeTime)
	for _, n := range nodes {
		require.NoError(r.t, n.Cmd.Process.Signal(syscall.SIGCONT))
	}
}

func (r *recovery) restart(n *node) {
	require.Zero(r.t, n.Terminate(r.t))
	n.start(r.t)
}

// fillDisk lets another program take all free space. Large jobs then use up the files that the node has prepared.
func (r *recovery) fillDisk(n *node) {
	c := n.Dial(r.t)
	filler := filepath.Join(c.Pipeline("CONFIG GET dir")[0].([]any)[1].(string), "filler")
	earlierLog := len(n.Log())
	body := strings.Repeat("x", 200_000)
	until(r.t, "the node finds its disk full", func() bool {
		servertest.FillDisk(r.t, filler)
		c.Do("ADDJOB", "ballast", body, "1000", "REPLICATE", "1")
		return strings.Contains(n.Log()[earlierLog:], "the disk of the append-only file is full")
	})
	r.awaitEarlierRates("meanwhile")
	require.NoError(r.t, os.Remove(filler))
}
