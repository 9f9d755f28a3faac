//go:build integration

package linear

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var (
	runs = flag.Int("linear.runs", 1, "least number of histories for each setup")
	seed = flag.Uint64("linear.seed", 1, "seed of the first history; odd seeds mix sorted sets with the lists")
	addr = flag.String("linear.addr", "", "address of a running server to check instead")
)

func TestMain(m *testing.M) { servertest.Main(m) }

const (
	clients = 5
	calls   = 300 // of each client in a history
)

func TestCommandsAreLinearizable(t *testing.T) {
	if *addr != "" {
		check(t, servertest.NodesAt(t, *addr), *runs)
		return
	}
	check(t, servertest.StartNodes(t, 1), *runs)
}

// check checks at least so many histories.
func check(t *testing.T, nodes *servertest.Nodes, runs int) {
	nodes.Repeat(t, runs, func(t *testing.T, run uint64) {
		history := record(t, nodes, *seed+run)
		for tries := 1; tries < 5 && slices.ContainsFunc(history, outwaitsLeader); tries++ {
			t.Log("a pop has timed out for lack of a leader; recording again")
			history = record(t, nodes, *seed+run)
		}
		result := porcupine.CheckOperationsTimeout(model, history, time.Minute)
		if result == porcupine.Illegal {
			t.Log(explain(history))
		}
		require.Equal(t, porcupine.Ok, result, "seed %d", *seed+run)
	})
}

// outwaitsLeader reports whether a blocking command may have timed out without an answer of the leader, as on a slow machine.
func outwaitsLeader(op porcupine.Operation) bool {
	c := op.Input.(call)
	return !c.multi && c.commands[0][0][0] == 'B' && op.Output == nil && time.Duration(op.Return-op.Call) >= servertest.MinLeaderWait
}

// record runs the clients, beginning without lists, and returns their calls.
func record(t *testing.T, nodes *servertest.Nodes, seed uint64) []porcupine.Operation {
	nodes.Use(func(node *servertest.Server) {
		c := node.Dial(t)
		require.Equal(t, "+OK\r\n", c.Do("FLUSHALL"))
		require.NoError(t, c.Conn.Close())
	})
	histories := make([][]porcupine.Operation, clients)
	errs := make([]error, clients)
	began := time.Now()
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			r := &recorder{rng: rand.New(rand.NewPCG(seed, uint64(i))), client: i, sets: seed%2 == 1, began: began}
			errs[i] = r.run(nodes)
			histories[i] = r.history
		})
	}
	wg.Wait()
	require.NoError(t, errors.Join(errs...))
	return slices.Concat(histories...)
}

// explain shows the end of the longest valid order of a history, and the next call of each client.
func explain(history []porcupine.Operation) string {
	_, info := porcupine.CheckOperationsVerbose(model, history, time.Minute)
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	var b strings.Builder
	show := func(op porcupine.Operation) {
		fmt.Fprintf(&b, "\t%d to %d µs at %v: %.400s -> %.400s\n", op.Call/1000, op.Return/1000, op.Metadata, fmt.Sprintf("%+v", op.Input), fmt.Sprint(op.Output))
	}
	fmt.Fprintf(&b, "%d of %d calls have a valid order; the last of them:\n", len(longest), len(history))
	reached := model.Init()
	for i, id := range longest {
		_, reached = model.Step(reached, history[id].Input, history[id].Output)
		if i >= len(longest)-30 {
			show(history[id])
		}
	}
	fmt.Fprintf(&b, "They lead to %.2000s\nNone of these can be the next one:\n", fmt.Sprintf("%+v", reached))
	for _, op := range history {
		if op.Input.(call).number == reached.(state).clients[op.ClientId].calls {
			show(op)
		}
	}
	return b.String()
}

// The model rejects a history with one wrong reply.
func TestModelFindsAWrongReply(t *testing.T) {
	t.Parallel()
	history := record(t, servertest.StartNodes(t, 1), *seed)
	exec := slices.IndexFunc(history, func(op porcupine.Operation) bool { return op.Input.(call).multi && op.Output != nil })
	history[exec].Output = slices.Repeat([]any{"never pushed"}, len(history[exec].Input.(call).commands))
	require.Equal(t, porcupine.Illegal, porcupine.CheckOperationsTimeout(model, history, time.Minute))
	require.Contains(t, explain(history), "never pushed")
}
