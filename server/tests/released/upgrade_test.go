//go:build integration

package released

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A cluster is upgraded from the release to this version and back, one node after the other. All the time, clients
// use jobs, lists, keys and tokens. No job is refused or lost, and none comes twice. Each mix of versions also leaves elements, keys,
// deliveries, schedules, results, settings of queues, members of a sorted set, and revised, buried and dead jobs behind. These must
// stay what they are in all later mixes. The majority rule takes effect when the last node is upgraded.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for name, directives := range map[string][]string{
		"profile production": production, "appendonly yes": {"--appendonly", "yes"}, "no options": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rollUnderLoad(t, directives)
		})
	}
}

func rollUnderLoad(t *testing.T, directives []string) {
	old := releasedBinary(t)
	u := newUpgrade(joinNodes(t, slices.Concat(directives, withTubes), old, old, old))
	u.beforeRestart = func(n *node) {
		if directives == nil && n.program != old {
			n.args = append(n.args, "--appendonly", "yes") // on the way back, the release must be told to load the log
		}
	}
	var state lasting
	u.afterRestart = func(changed int, step string) {
		nodes := u.dial(t)
		u.checkDefaultRule(t, old)
		state.check(t, nodes)
		state.add(t, nodes[changed], step+" here")
		state.add(t, nodes[(changed+1)%len(nodes)], step+" elsewhere")
		awaitListCopies(t, nodes)
	}
	state.add(t, u.cluster[0].dial(t), "released")
	u.roll(t, servertest.Binary(t), old)
	state.check(t, u.dial(t))
	state.finish(t, u.dial(t))
	awaitEmpty(t, u.dial(t), "fenced")
}

// upgrade is a cluster whose nodes change their programs, and its load.
type upgrade struct {
	cluster
	loads         []*load
	refusals      refusals
	beforeRestart func(*node)
	afterRestart  func(changed int, step string) // called under load, when all nodes are linked
}

// newUpgrade returns an upgrade with all loads, and with no further steps.
func newUpgrade(c cluster) *upgrade {
	return &upgrade{
		cluster: c, loads: []*load{listLoad(), keyLoad(), jobLoad()},
		beforeRestart: func(*node) {}, afterRestart: func(int, string) {},
	}
}

// roll gives all nodes each of the programs in turn, and then checks all that the clients have seen.
func (u *upgrade) roll(t *testing.T, programs ...string) {
	t.Helper()
	defer func() {
		for _, l := range u.loads {
			t.Logf("%s: %+v", l.name, l.check.Verdict(true))
		}
	}()
	stopConsumers := u.run(t, func(l *load) []work { return l.consumers })
	kept := keep(t, u.dial(t), "first")
	for round, program := range programs {
		for i := range u.cluster {
			step := fmt.Sprintf("round %d node %d", round+1, i+1)
			u.change(t, i, program, step)
			kept = append(kept, keep(t, u.dial(t), step)...)
		}
	}
	stopConsumers()
	u.checkLoads(t, "the end")
	fetchKept(t, u.dial(t), kept)
	awaitEmpty(t, u.dial(t), "kept", "dead")
}

// change gives a node another program under load. The other nodes must refuse no command.
func (u *upgrade) change(t *testing.T, i int, program, step string) {
	t.Helper()
	u.underLoad(t, step, func() {
		u.beforeRestart(u.cluster[i])
		u.cluster[i].restart(t, program)
		u.awaitLinks(t)
		u.afterRestart(i, step)
	})
	require.Empty(t, u.refusals.take(u.cluster[i].Addr), "%s: refused commands", step)
}

// underLoad takes a step while producers add jobs. Then this mix of versions must finish all the jobs and drop their copies, so that a
// later restart cannot hide that some are stuck. The consumers must run.
func (u *upgrade) underLoad(t *testing.T, step string, take func()) {
	t.Helper()
	stopProducers := u.run(t, func(l *load) []work { return l.producers })
	u.progress(t)
	take()
	u.progress(t)
	stopProducers()
	for _, l := range u.loads {
		servertest.Until(t, step+": all "+l.name+" are done", upgradeWithin, func() bool { return l.check.Due() == 0 })
		awaitEmpty(t, u.dial(t), l.queues...)
	}
	u.checkLoads(t, step)
}

// checkLoads checks what the clients have seen so far. No job may be under way.
func (u *upgrade) checkLoads(t *testing.T, step string) {
	t.Helper()
	for _, l := range u.loads {
		v := l.check.Verdict(true)
		require.Zero(t, v.Lost.Count+v.Unexpected.Count+v.Undone.Count+v.Twice.Count+v.Duplicates, "%s: %s\n%s", step, l.name, l.history.ofFaults(v))
	}
}

// progress waits until each load has finished more jobs.
func (u *upgrade) progress(t *testing.T) {
	t.Helper()
	const least = 60
	for _, l := range u.loads {
		_, before := l.check.Counts()
		servertest.Until(t, "more "+l.name+" are done", upgradeWithin, func() bool {
			_, done := l.check.Counts()
			return done >= before+least
		})
	}
}

// run starts the producers or the consumers of all loads. stop ends them and waits for them.
func (u *upgrade) run(t *testing.T, which func(*load) []work) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	addrs := u.addrs()
	for _, l := range u.loads {
		for i, step := range which(l) {
			clients.Go(func() {
				c := &upgradeClient{addrs: addrs, node: i % len(addrs), refusals: &u.refusals}
				defer c.close()
				for c.await(ctx) {
					step(ctx, c)
				}
			})
		}
	}
	stop = func() { cancel(); clients.Wait() }
	t.Cleanup(stop)
	return stop
}
