package aof_test

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/tests/seed"
)

var full = flag.Bool("crash.full", false, "run the crash tests in full: minutes, not seconds")

// depth says how many states a crash test tries.
type depth int

const (
	quick depth = iota // go test
	long               // the tests with the build tag integration
)

// of returns the number for this depth, or most if the tests run in full.
func (d depth) of(ifQuick, ifLong, most int) int {
	switch {
	case *full:
		return most
	case d == long:
		return ifLong
	}
	return ifQuick
}

// TestCrashStates crashes a log at every operation of a long script. No acknowledged record may be lost, and
// no unknown record may appear. Opening must succeed each time, even after a crash while the log was being
// opened.
func TestCrashStates(t *testing.T) { testCrashStates(t, quick) }

func testCrashStates(t *testing.T, d depth) {
	t.Parallel()
	for _, policy := range []aof.Policy{aof.Always, aof.EverySec, aof.No} {
		t.Run(policy.String(), func(t *testing.T) {
			t.Parallel()
			c := newCrashRun(policy, seed.Of(t))
			c.randomStates = d.of(1, 2, 20)
			require.NoError(t, c.run(d.of(150, 1000, 2100)))
			t.Logf("%d operations, %d crash states, %d more of recoveries, %d acknowledgements", c.ops, c.states, c.recoveryStates, c.acks)
		})
	}
}

// TestCrashReclaiming is like TestCrashStates, but it reclaims segments and makes images much more often.
func TestCrashReclaiming(t *testing.T) { testCrashReclaiming(t, quick) }

func testCrashReclaiming(t *testing.T, d depth) {
	t.Parallel()
	for _, policy := range []aof.Policy{aof.Always, aof.EverySec} {
		t.Run(policy.String(), func(t *testing.T) {
			t.Parallel()
			c := newCrashRun(policy, seed.Of(t))
			c.weights = weights{reclaim: 250, rotate: 100, restart: 10, epoch: 30}
			c.randomStates = d.of(1, 2, 20)
			require.NoError(t, c.run(d.of(80, 500, 2100)))
			t.Logf("%d operations, %d crash states, %d more of recoveries, %d acknowledgements", c.ops, c.states, c.recoveryStates, c.acks)
		})
	}
}
