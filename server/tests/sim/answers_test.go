package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// This test runs only the part of each seed that compares exports and counts with the confirmed jobs. Run more seeds with -sim.count.
func TestAnswers(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).checkAnswers)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
		total.add(r.Checks)
	}
	t.Logf("\n%v", total)
	require.NotZero(t, total.of(exportCheck).Made)
}
