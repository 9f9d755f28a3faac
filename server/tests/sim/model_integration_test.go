//go:build integration

package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// A cluster gives the replies of a single node. Run more seeds with -sim.count.
func TestOneNodeIsTheModel(t *testing.T) {
	t.Parallel()
	total := Checks{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runComparison(Options{Seed: seed, Job: *simJob, History: os.Stdout})
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
			continue
		}
		require.Greater(t, r.Checks[modelCheck].Made, 200)
		total.add(r.Checks)
	}
	t.Logf("\n%v", total)
}
