package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// This test runs only the part of each seed that fills a cluster. Run more seeds with -sim.count.
func TestFullCluster(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, (*sim).fillAndDrain)
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
		total.add(r.Checks)
	}
	t.Logf("\n%v", total)
	require.NotZero(t, total.of(drainsCheck).Made)
}

func TestFullClusterIsRepeatable(t *testing.T) {
	t.Parallel()
	o := Options{Seed: 1, Check: drainsCheck}
	require.Equal(t, Run(o).Hash, Run(o).Hash)
}
