package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPauseAndTubePauseAreIndependent(t *testing.T) {
	t.Parallel()
	type step func(*meshNode) error
	pause := func(p Pause, bcast bool) step {
		return func(n *meshNode) error { return n.s.SetPause(n.now, listName, p, bcast, &n.fx) }
	}
	tube := func(seconds uint32) step {
		return func(n *meshNode) error { return n.s.PauseFor(n.now, listName, seconds, &n.fx) }
	}
	both := [2]Pause{PauseOut, PauseOut}
	for name, c := range map[string]struct {
		steps [2]step // one at each node
		after [2]Pause
	}{
		"PAUSE first":       {[2]step{pause(PauseOut, true), tube(2)}, both},
		"PAUSE second":      {[2]step{tube(2), pause(PauseOut, true)}, both},
		"PAUSE at one node": {[2]step{pause(PauseOut, false), tube(2)}, [2]Pause{PauseOut, 0}},
		"pause-tube 0":      {[2]step{pause(PauseOut, true), tube(0)}, both},
		"PAUSE none":        {[2]step{tube(2), pause(0, true)}, [2]Pause{}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 2)
			for i, n := range m.nodes {
				n.apply(func(*Shard) { require.NoError(t, c.steps[i](n)) })
				m.pass(5)
			}
			for _, want := range [][2]Pause{both, c.after} {
				for i, n := range m.nodes {
					require.Equal(t, want[i], n.s.PauseState(listName))
					restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
					require.Equal(t, want[i], n.s.PauseState(listName))
				}
				m.pass(2100)
			}
		})
	}
}
