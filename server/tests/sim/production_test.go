package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// This test runs only the strict comparison of each seed. Run more seeds with -sim.count.
func TestProduction(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).compareProduction)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
		total.add(r.Checks)
	}
	t.Logf("\n%v", total)
	require.NotZero(t, total.of(silentNodeCheck).Made)
}

func TestProductionIsRepeatable(t *testing.T) {
	t.Parallel()
	o := Options{Seed: 1, Check: productionCheck}
	require.Equal(t, Run(o).Hash, Run(o).Hash)
}

// This test runs only the part of each seed in which a node is down. Run more seeds with -sim.count.
func TestNodeDown(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).compareWithNodeDown)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
		total.add(r.Checks)
	}
	require.NotZero(t, total.of(nodeDownCheck).Made)
}
