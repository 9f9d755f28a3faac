package sim

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func (c singleCopyCase) result(seed uint64) *Result {
	return runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, func(s *sim) { s.runBlackout(c) })
}

// Each seed has one of these cases, and this test runs all. Run more seeds with -sim.count.
func TestSingleCopy(t *testing.T) {
	t.Parallel()
	for _, c := range singleCopyCases {
		t.Run(c.name, func(t *testing.T) {
			for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
				r := c.result(seed)
				require.Nil(t, r.Failure, "seed %d", seed)
				require.Equal(t, 1, r.Checks.of(singleCopyCheck).Made)
			}
		})
	}
}
