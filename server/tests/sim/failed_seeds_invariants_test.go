//go:build integration && invariants

package sim

import "testing"

// failedWithInvariants has the seeds that have failed in a build with the tag invariants, which changes their course.
var failedWithInvariants = []failedGroup{
	{"ZADD beside a leased job", runAndCompare, []uint64{1798784605503114}},
	{"Verify while loading", Run, []uint64{1798791000000002}},
	{"WORKING for a delayed job in a pause", runComparison, []uint64{1798791000000117}},
	{"held jobs waited for an owner", runComparison, []uint64{
		1798791000000103, 1798791000000110, 1798791000000116, 1798791000000121, 1798791000000127, 1798791000000129, 1798791000000134,
		1798791000000136, 1798791000000155, 1798791000000182, 1798791000000191, 1798791000000192, 1798791000000197,
	}},
	{"an ADDJOB failed after a move of its job", Run, []uint64{1798791000000184}},
	{"the leader asked twice for a job of a former list", Run, []uint64{1798791000000507}},
	{"a holder of a dead job stayed pending", Run, []uint64{1798791000000826}},
	{"the record of a job from a killed node held up a claim for a minute", runComparison, []uint64{94}},
	{"a paused node refused the last copy of a node that stopped", onlyPart((*sim).compareWithOneNode), []uint64{1799110000000412}},
	{"a forgotten node offered a dead job to the leader, and did not hear of its KICK", withNodesOfSeed, []uint64{1799110000000450}},
	{"a save lost to the one before it, which a second holder had run", withNodesOfSeed, []uint64{1799210000000167}},
	{"the check took the record of a handover for a job with a key", withNodesOfSeed, []uint64{1799210000000218}},
	{"a node that had started with its clock ahead left out the runs of a new schedule", withNodesOfSeed, []uint64{1799400000000035}},
	{"a breaker without a witness depended on the order of leases that ended together", withNodesOfSeed, []uint64{1799400000000091}},
	{"the check ordered two bodies in a partition more finely than the clocks can", Run, []uint64{1799500000000335}},
	{"a closed connection ended a lease that WORKING began after ENQUEUE", onlyPart((*sim).compareWithOneNode), []uint64{1799500000000364}},
	{"a giver ignored a refusal after a higher number, so no node had the job queued", onlyPart((*sim).operate), []uint64{1799500000000471}},
	{"the check counted the lease of a job that a failed ADDJOB had withdrawn", Run, []uint64{1799500000000420}},
	{"DEQUEUE kept the holders from hearing of a returned delivery, so one counted it as a try", Run, []uint64{1799500000000679}},
	{"a node forgot a move, because it had given an at-most-once job to the leader", Run, []uint64{1799500000000750}},
	{"the leader heard twice of a NACK at another holder, and ended the next lease", Run, []uint64{1799500000000667}},
	{"a holder that had missed a death brought back the reason of an earlier expiry", onlyPart((*sim).compareWithNodeDown), []uint64{1799500000000580}},
	{"the check of TTLs ignored that a kicked job keeps the rest of its seven days", Run, []uint64{36, 45}},
	{"LLEN did not wait for a node whose process had just ended", Run, []uint64{55, 93}},
}

func TestFailedSeedsWithInvariants(t *testing.T) {
	t.Parallel()
	replayFailed(t, failedWithInvariants, true)
}
