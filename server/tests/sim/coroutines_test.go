package sim

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// At the end of a simulation, a task may still wait, and have a deferred call that waits too.
func TestDeferredWaitIsUnwound(t *testing.T) {
	t.Parallel()
	s := newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), 1)
	s.startNodes()
	p := s.procs[0]
	wait := func() { p.await(func() bool { return false }, p.clock()+second) }
	p.spawn(func() {
		defer wait()
		wait()
	})
	s.endCoroutines()
	require.Nil(t, s.failure)
}
