package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// This test runs only the returning nodes of each seed. Run more seeds with -sim.count.
func TestOutdatedCopies(t *testing.T) {
	t.Parallel()
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).probeOutdated)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
			continue
		}
		require.NotZero(t, r.Checks.of(outdatedCheck).Made)
	}
}
