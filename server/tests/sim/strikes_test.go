package sim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Random seeds rarely hit a window of one round trip. So this test runs a single operation on three nodes, and injects a fault at each node after
// each of its messages. The client repeats its command as the client contract says, and the node returns.
// strike_operations_test.go has the operations, and what must hold for each.

// strike is one run of an operation with one injected fault.
type strike struct {
	seed     uint64 // decides the order of the messages
	size     int    // of the cluster
	majority bool
	fault    string
	lasts    unit.Millis
	victim   int // 0 is the leader
	after    int // the number of messages that arrive before the fault
}

// strikeFaults has the faults by name. Each ends by itself after some milliseconds.
var strikeFaults = map[string]func(n *faultInjector, p *proc, ms unit.Millis){
	"cut": func(n *faultInjector, p *proc, ms unit.Millis) {
		n.endAfter(ms, n.s.net.separate([]*proc{p}, without(n.s.procs, p)))
	},
	"freeze":     (*faultInjector).freeze,
	"kill":       (*faultInjector).kill,
	"power loss": (*faultInjector).powerLoss,
}

const (
	strikePatience = 3 * second // after it, a client goes to the next node
	strikeBackOff  = 200
	longStrike     = 15 * second // the other nodes take over meanwhile
)

// trial is the cluster of one such run.
type trial struct {
	*side
	strike
	t        *testing.T
	nodes    []*proc     // the leader comes first
	messages int         // since arm
	back     unit.Millis // when the fault ends
}

// run returns the number of messages that the operation has caused.
func (k strike) run(t *testing.T, operation func(*trial)) int {
	o := Options{Seed: k.seed, Job: *simJob, History: os.Stdout}
	r := &trial{side: newSide(o, rand.New(rand.NewPCG(k.seed, 1)), k.size), strike: k, t: t}
	defer r.endCoroutines()
	r.profile.logs = defaultLogs
	if k.fault == "power loss" { // by default, it may bring back a job whose end was not synced
		r.profile.logs = syncedLogs
	}
	r.profile.diskLag = 2
	r.rule = quorum.Never
	if k.majority {
		r.rule = quorum.FromThree
	}
	r.recoverPanics(func() {
		r.startNodes()
		r.advance(firstRound)
		leader := r.checkOneLeader(r.procs, 0)
		r.nodes = append([]*proc{leader}, without(r.procs, leader)...)
		operation(r)
		r.requireEmpty()
	})
	require.Nil(t, r.failure)
	return r.messages
}

// arm lets the preparations end, and begins to count messages.
func (r *trial) arm() {
	r.advance(r.now + second)
	r.net.afterArrival = func(kind wire.Kind) {
		if periodic := []wire.Kind{wire.KindLead, wire.KindClock, wire.KindStats}; slices.Contains(periodic, kind) {
			return
		}
		r.messages++
		if r.messages == r.after {
			r.writeAll("%s of node %d", r.fault, r.nodes[r.victim].num)
			r.back = r.now + r.lasts
			strikeFaults[r.fault](&r.faults, r.nodes[r.victim], r.lasts)
		}
	}
}

// heal waits for the last messages of the operation, and then until the victim has returned and caught up.
func (r *trial) heal() {
	r.advance(r.now + second/2)
	r.net.afterArrival = nil
	require.GreaterOrEqual(r.t, r.messages, r.after, "the fault never came")
	r.advance(max(r.now, r.back) + 8*second)
}

// try sends a command to a node. ok is false after an error, or without a reply in time.
func (r *trial) try(p *proc, words ...string) (reply string, ok bool) {
	if !p.alive || p.frozen {
		return "", false
	}
	c := p.connect()
	defer c.hangUp()
	c.sendWords(words...)
	r.waitUntil(strikePatience, func() bool { return len(c.replies) > 0 || c.ended() })
	if len(c.replies) == 0 {
		return "", false
	}
	return c.replies[0], !isError(c.replies[0])
}

// repeatUntil sends a command to one node after the other, until a reply is accepted. It returns that reply and its node.
func (r *trial) repeatUntil(accept func(reply string) bool, first int, words ...string) (string, *proc) {
	deadline := r.now + minute
	for i := first; ; i++ {
		p := r.nodes[i%len(r.nodes)]
		reply, ok := r.try(p, words...)
		if ok && accept(reply) {
			return reply, p
		}
		require.Less(r.t, r.now, deadline, "%q: %s", words, reply)
		r.advance(r.now + strikeBackOff)
	}
}

// repeat is repeatUntil for any reply but an error.
func (r *trial) repeat(first int, words ...string) (string, *proc) {
	return r.repeatUntil(func(string) bool { return true }, first, words...)
}

// requireEmpty checks that no node has more than a kept result.
func (r *trial) requireEmpty() {
	r.advance(r.now + 3*second)
	for _, p := range r.nodes {
		p.node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
			return assert.Equal(r.t, model.Finished, j.State, "node %d still has %v", p.num, j.ID)
		})
	}
}

// everywhere injects a fault at each node after each message of an operation.
func (k strike) everywhere(t *testing.T, operation func(*trial)) {
	messages := k.run(t, operation)
	require.Greater(t, messages, 1)
	for k.after = 1; k.after <= messages; k.after++ {
		for k.victim = range k.size {
			name := fmt.Sprintf("seed=%d,majority=%t,%s,ms=%d,victim=%d,after=%d", k.seed, k.majority, k.fault, k.lasts, k.victim, k.after)
			t.Run(name, func(t *testing.T) { k.run(t, operation) })
		}
	}
}

// TestAllStrikes has the other operations and faults.
func TestStrikesOfAKeyedAdd(t *testing.T) {
	t.Parallel()
	strike{seed: 1, size: 3, majority: true, fault: "cut", lasts: longStrike}.everywhere(t, strikeOperations["keyed add"])
}
