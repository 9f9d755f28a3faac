//go:build integration

package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The probes of deadlines are cheap without a plan before them, so many seeds try where a freeze hits a push.
func TestDeadlines(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= 30; seed++ {
		s := newSim(Options{Seed: seed, Time: time.Minute})
		s.profile.loss = 0
		s.recoverPanics(func() {
			for range s.o.Nodes {
				s.addNode()
			}
			s.gossip()
			s.advance(settleTime)
			s.probeDeadlines()
		})
		s.endCoroutines()
		require.Nil(t, s.failure, "seed %d", seed)
	}
}
