package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// This test runs only the cluster of each seed that grows and shrinks. Run more seeds with -sim.count.
func TestResize(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).probeResize)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
		total.add(r.Checks)
	}
	t.Logf("\n%v", total)
	require.NotZero(t, total.of(secedeCheck).Made)
}
