package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// This test runs only the part of each seed that counts the moves of jobs. Run more seeds with -sim.count.
func TestCalm(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).probeCalm)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
		total.add(r.Checks)
	}
	require.NotZero(t, total.of(movesCheck).Made)
	require.NotZero(t, total.of(idleCheck).Made)
}
