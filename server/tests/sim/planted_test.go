//go:build planted

package sim

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/planted"
)

// plantedSeeds is how many seeds may pass before the fault is found.
const plantedSeeds = 500

// plantedTime is the simulated time of each seed.
const plantedTime = 3 * time.Minute

// The simulator finds each planted fault. Without the faults, the same seeds pass.
func TestPlanted(t *testing.T) {
	highest := 0
	for _, b := range []planted.Bug{
		planted.AckBeforeSync, planted.GotJobBeforeLog, planted.SkipDirSync, planted.LostWake, planted.DoubleHandOff, planted.ForgetWillQueue,
		planted.NoRetryOfSetAck, planted.OneCopyLess, planted.StaleReplayStart, planted.ClockInStore, planted.DroppedNack, planted.Resurrect,
		planted.HastyDeath, planted.UntoldDeath, planted.LostForGood, planted.ForgottenNeed, planted.NoSearch, planted.SilentPause,
		planted.OldToken, planted.OneSidedKey, planted.SharedRun,
	} {
		t.Run(b.String(), func(t *testing.T) {
			planted.Choose(b)
			defer planted.Choose(planted.None)
			if r := plantedRun(t, plantedSeeds).Failed; r != nil {
				t.Logf("seed %d: %.150v", r.Seed, r.Failure)
				highest = max(highest, int(r.Seed))
				return
			}
			t.Fatalf("%v is not found in %d seeds", b, plantedSeeds)
		})
	}
	require.Nil(t, plantedRun(t, highest).Failed, "without a fault")
	t.Logf("%d seeds pass without a fault", highest)
}

// plantedRun simulates so many seeds, or until one fails.
func plantedRun(t *testing.T, seeds int) *Total {
	return Many(t.Context(), Options{Seed: 1, Time: plantedTime}, seeds, runtime.GOMAXPROCS(0), func(*Total) {})
}

// The report of a failure has the steps that cause it, the history of the job, and the command that repeats it.
func TestExplain(t *testing.T) {
	planted.Choose(planted.OneCopyLess)
	defer planted.Choose(planted.None)
	for seed := uint64(1); seed < 20; seed++ {
		o := Options{Seed: seed, Time: plantedTime}
		if Run(o).Failure == nil {
			continue
		}
		var b strings.Builder
		Explain(&b, o, 20*time.Second)
		text := b.String()
		t.Log(text)
		require.Regexp(t, `seed \d+, commit \w+.*: copies after `, text)
		require.Regexp(t, `\n[1-5] of \d+ steps:\n`, text)
		require.Contains(t, text, "ADDJOB")
		require.Regexp(t, `\nhistory of job \d+:\n.* node \d adds it`, text)
		require.Regexp(t, `\nrepeat with: go test -tags [a-z,]+ ./server/tests/sim -run '\^TestSeed\$' .* -sim.job \d+\n`, text)
		return
	}
	t.Fatal("nothing to explain")
}
