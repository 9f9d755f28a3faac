//go:build integration

package sim

import (
	"maps"
	"slices"
	"testing"
)

// With -sim.seed, the messages come in another order.
func TestAllStrikes(t *testing.T) {
	for name, operation := range strikeOperations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, fault := range slices.Sorted(maps.Keys(strikeFaults)) {
				for _, lasts := range []int64{2500, longStrike} {
					for _, majority := range []bool{false, true} {
						strike{seed: max(1, *simSeed), majority: majority, fault: fault, lasts: lasts}.everywhere(t, operation)
					}
				}
			}
		})
	}
}
