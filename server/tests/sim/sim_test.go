package sim

import (
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	simSeed  = flag.Uint64("sim.seed", 1, "TestSeed: the seed; TestSeeds: the first seed, or 0 for new seeds")
	simCount = flag.Int("sim.count", 2, "TestSeeds: number of seeds")
	simAll   = flag.Bool("sim.all", false, "TestSeeds: go on after a failure, and list the seeds that fail without explaining them")
	simTime  = flag.Duration("sim.time", 0, "simulated time of load and faults; default 10m with -sim.seed, otherwise 1m")
	simNodes = flag.Int("sim.nodes", 5, "number of nodes at the start")
	simOnly  = flag.String("sim.only", "", "TestSeed: run only these steps of the plan, for example 1-3,7")
	simJob   = flag.Int("sim.job", 0, "TestSeed: print the history of this job, counted from 1; -1: all messages and replies")
)

func TestMain(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400) // simulations make much garbage and keep little
	}
	flag.Parse()
	chosen := false
	flag.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "sim.seed" })
	if !chosen && *simTime == 0 {
		*simTime = time.Minute // CI also runs these seeds at full length
	}
	if chosen {
		useHugePages()
	}
	m.Run()
}

// explainTime limits the search for the steps that cause a failure.
const explainTime = time.Minute

// Simulations with faults break no promise. Run more seeds with -sim.count, or new ones with -sim.seed 0.
func TestSeeds(t *testing.T) {
	t.Parallel()
	o := Options{Seed: *simSeed, Time: *simTime, Nodes: *simNodes}
	if o.Seed == 0 {
		o.Seed = uint64(time.Now().UnixNano()) / 1000
	}
	total := manyWhile(t.Context(), o, *simCount, runtime.GOMAXPROCS(0), func(r *Result, _ *Total) bool {
		if r.Failure != nil {
			t.Errorf("seed %d fails: %v", r.Seed, r.Failure)
		}
		return r.Failure == nil || *simAll
	})
	t.Logf("from seed %d: %v\n%v", o.Seed, total, total.Checks)
	if total.Failed != nil && !*simAll {
		o.Seed = total.Failed.Seed
		var b strings.Builder
		Explain(&b, o, explainTime)
		t.Fatal(b.String())
	}
	require.Equal(t, *simCount, total.Seeds)
	require.NotZero(t, total.Delivered)
	if total.Seeds >= coverageSeeds && o.span() >= defaultTime && o.Nodes == defaultNodes {
		require.Empty(t, coverageGaps(total.Checks, total.Seeds))
	}
}

// This test repeats one simulation, with the flags that the report of a failure has.
func TestSeed(t *testing.T) {
	t.Parallel()
	only, err := ParseSteps(*simOnly)
	require.NoError(t, err)
	o := Options{Seed: *simSeed, Time: *simTime, Nodes: *simNodes, Only: only, Job: *simJob, History: os.Stdout}
	r := Run(o)
	t.Logf("%+v", *r)
	if r.Failure != nil {
		t.Fatal(r.Failure)
	}
}

func TestParseSteps(t *testing.T) {
	t.Parallel()
	for _, list := range [][]int{{0}, {1, 2, 3, 7}, {0, 2, 4, 5}} {
		got, err := ParseSteps(ranges(list))
		require.NoError(t, err)
		require.Equal(t, list, got)
	}
	for _, bad := range []string{"x", "3-1", "1,,2"} {
		_, err := ParseSteps(bad)
		require.ErrorContains(t, err, "1-3,7")
	}
}
