//go:build planted

package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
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

// hintsFile has the seed with which each proof last found its fault. A seed keeps its plan when the product changes, so it is likely
// to find the fault again. An outdated hint costs only time.
const hintsFile = "testdata/planted.json"

var update = flag.Bool("update", false, "TestPlanted: write the seeds that find the faults to "+hintsFile)

// Each check finds its mutations. Without the mutations, the same seeds pass.
func TestPlanted(t *testing.T) {
	var hints map[string]uint64
	text, err := os.ReadFile(hintsFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &hints))

	used := map[uint64]bool{}
	for _, promise := range slices.Sorted(maps.Keys(proofs)) {
		for _, p := range proofs[promise] {
			name := fmt.Sprintf("%s/%v", p.check, p.fault)
			t.Run(promise+"/"+name, func(t *testing.T) {
				seed, f := p.search(max(1, hints[name]))
				require.NotNil(t, f, "it is not found in %d seeds", plantedSeeds)
				t.Logf("%q: seed %d: %.150v", name, seed, f)
				hints[name] = seed
				used[seed] = true
			})
		}
	}
	if *update {
		text, err = json.MarshalIndent(hints, "", "\t")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(hintsFile, append(text, '\n'), 0o644))
	}
	for _, seed := range slices.Sorted(maps.Keys(used)) {
		require.Nil(t, runAndCompare(Options{Seed: seed, Time: plantedTime}).Failure, "seed %d without a fault", seed)
	}
	t.Logf("%d seeds pass without a fault", len(used))
}

// search tries the seeds from first on, and then those before it, until the check finds the fault.
func (p proof) search(first uint64) (seed uint64, f *Failure) {
	planted.Choose(p.fault)
	defer planted.Choose(planted.None)
	for i := range uint64(plantedSeeds) {
		seed = 1 + (first-1+i)%plantedSeeds
		f = Run(Options{Seed: seed, Time: plantedTime, Check: p.check}).Failure
		if f != nil && f.Kind == p.check {
			return seed, f
		}
	}
	return 0, nil
}

// The faults injected into a burst reveal an ID that comes before the copies of the job that stands for it.
func TestPlantedEarlySharer(t *testing.T) {
	planted.Choose(planted.EarlySharer)
	defer planted.Choose(planted.None)
	for _, calls := range bursts {
		strike{seed: 1, size: 3}.run(t, func(r *trial) { require.ErrorContains(t, r.replaceInBurst(calls), "too few copies") })
	}
}

// No case of that check passes by accident.
func TestPlantedUnsyncedSingle(t *testing.T) {
	planted.Choose(planted.UnsyncedSingle)
	defer planted.Choose(planted.None)
	for _, c := range singleCopyCases {
		t.Run(c.name, func(t *testing.T) {
			f := c.result(1).Failure
			require.NotNil(t, f)
			require.Equal(t, singleCopyCheck, f.Kind, f.Text)
		})
	}
}

// The report of a failure has the steps that cause it, the history of the job, and the command that repeats it.
func TestExplain(t *testing.T) {
	planted.Choose(planted.OneSidedKey)
	defer planted.Choose(planted.None)
	for seed := uint64(1); seed < 20; seed++ {
		o := Options{Seed: seed, Time: plantedTime}
		if f := Run(o).Failure; f == nil || f.Kind != "unique" { // the fault can also repeat the run of a schedule
			continue
		}
		var b strings.Builder
		Explain(&b, o, time.Hour) // it ends when no step can be left out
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
