//go:build planted

package sim

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/planted"
)

// plantedSeeds is how many seeds may pass before the fault is found.
const plantedSeeds = 100

// plantedTime is the simulated time of each seed.
const plantedTime = 3 * time.Minute

// Each check finds the faults that are planted for it. Without the faults, the same seeds pass.
func TestPlanted(t *testing.T) {
	highest := 0
	for _, promise := range slices.Sorted(maps.Keys(proofs)) {
		for _, p := range proofs[promise] {
			t.Run(fmt.Sprintf("%s/%s/%v", promise, p.check, p.fault), func(t *testing.T) {
				planted.Choose(p.fault)
				defer planted.Choose(planted.None)
				for seed := 1; seed <= plantedSeeds; seed++ {
					if f := Run(Options{Seed: uint64(seed), Time: plantedTime, Check: p.check}).Failure; f != nil && f.Kind == p.check {
						t.Logf("seed %d: %.150v", seed, f)
						highest = max(highest, seed)
						return
					}
				}
				t.Fatalf("it is not found in %d seeds", plantedSeeds)
			})
		}
	}
	require.Nil(t, Many(t.Context(), Options{Seed: 1, Time: plantedTime}, highest, runtime.GOMAXPROCS(0), func(*Total) {}).Failed, "without a fault")
	t.Logf("%d seeds pass without a fault", highest)
}

// The report of a failure has the steps that cause it, the history of the job, and the command that repeats it.
func TestExplain(t *testing.T) {
	planted.Choose(planted.OneSidedKey)
	defer planted.Choose(planted.None)
	for seed := uint64(1); seed < 20; seed++ {
		o := Options{Seed: seed, Time: plantedTime}
		if Run(o).Failure == nil {
			continue
		}
		var b strings.Builder
		Explain(&b, o, 5*time.Minute) // it ends when no step can be left out
		text := b.String()
		t.Log(text)
		require.Regexp(t, `seed \d+, commit \w+.*: unique after `, text)
		require.Regexp(t, `\n[1-5] of \d+ steps:\n`, text)
		require.Contains(t, text, "ADDJOB")
		require.Regexp(t, `\nhistory of job \d+:\n.* a client sends .*\n.* node \d adds it`, text)
		require.Regexp(t, `\nrepeat with: go test -tags [a-z,]+ ./server/tests/sim -run '\^TestSeed\$' .* -sim.job \d+\n`, text)
		return
	}
	t.Fatal("nothing to explain")
}
