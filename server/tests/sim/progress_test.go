package sim

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/disqo/disqo/store/unit"
)

// watchForms are the commands with which an application finds, watches, saves and cancels its jobs.
var watchForms = []form{
	{12, "ADDJOB $plain $body 0 RETRY 25 UNIQUE k1|k2 KEEP,1000?"},
	{12, "GETJOB NOHANG COUNT 100 WITHTOKEN FROM $plain"},
	{20, "WORKING $delivery PROGRESS p1|p2"},
	{20, "WORKING $delivery BODY $body PROGRESS,p3?"},
	{10, "SHOW $job FULL"},
	{8, "DELJOB $job $job? UNFINISHED"},
	{8, "JSCAN 0 BUSYLOOP|COUNT,1 QUEUE,$plain? UNIQUE k1|k2 STATE QUEUED|ACTIVE|DEAD|FINISHED REPLY,FULL?"},
	{2, "JSCAN 0 BUSYLOOP|COUNT,1 QUEUE,$plain? SOONEST|SAMECAUSE,r7"},
	{1, "KICK $plain SAMECAUSE r7"},
}

// A cluster replies to these commands as a single node does. Run more seeds with -sim.count.
func TestWatchingAndCancelling(t *testing.T) {
	t.Parallel()
	for seed := *simSeed; seed < *simSeed+uint64(*simCount); seed++ {
		r := runParts(Options{Seed: seed, Job: *simJob, History: os.Stdout}, func(s *sim) {
			m := production{newComparison(s, rand.New(rand.NewPCG(seed, 62)))}
			m.check = productionCheck
			defer m.end()
			m.begin()
			// For a tenant, PROGRESS without a token may be wrong in two ways, and the error depends on whether the node knows the job.
			m.clients = slices.DeleteFunc(m.clients, func(c *twin) bool { return c.user == tenant })
			at := unit.Millis(firstRound)
			for range productionRounds {
				at = m.awaitBackoffs(at)
				m.runStrictRound(at, slices.Concat(productionChanges, watchForms))
				at += roundPeriod
			}
		})
		if r.Failure != nil {
			t.Errorf("seed %d: %v", seed, r.Failure)
		}
	}
}
