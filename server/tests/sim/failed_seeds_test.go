//go:build integration

package sim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// failedGroup has the seeds that have once failed for one cause, and the part of the simulation that failed. A change to the protocol
// changes the course of a seed, so each cause also needs a test of its own.
type failedGroup struct {
	cause string
	run   func(Options) *Result
	seeds []uint64
}

// failedSeeds has the seeds that have failed in a build without the tag invariants, with cluster-require-majority yes or no.
var failedSeeds = []failedGroup{
	{"a holder that had missed PROMOTE showed the finished job", onlyPart((*sim).compareWithNodeDown), []uint64{1799107000000253}},
	{"a missing node's report counted copies at a replaced one", onlyPart((*sim).checkAnswers), []uint64{55, 874}},
	{"a node that was down without a report was replaced just before a count", onlyPart((*sim).checkAnswers), []uint64{1799109000000348}},
	{"a node stopped and returned during one count", onlyPart((*sim).checkAnswers), []uint64{1799109000000154}},
	{"the back-off of an adopted lease ended a later lease at the owner", Run, []uint64{1799109000000445}},
	{"QLEN missed the jobs that a node located after a partition", onlyPart((*sim).checkAnswers), []uint64{
		112, 170, 246, 264, 289, 330, 387, 409, 655, 856, 882, 965, 968, 1208, 1304, 1306,
	}},
	{"an adopted delay lost its place in a handover", onlyPart((*sim).compareTubes), []uint64{81108}},
	{"a thawed owner did not object to an adoption", onlyPart((*sim).operate), []uint64{1798808000000202}},
	{"a kept result was sent over a dead link", onlyPart((*sim).operate), []uint64{1798808000000489}},
	{"an orphan ack held up a drain", onlyPart((*sim).operate), []uint64{1798808000000735}},
	{"an outdated holder kept locating from ending", onlyPart((*sim).operate), []uint64{1798808000000809}},
	{"a collector kept outdated statistics", onlyPart((*sim).operate), []uint64{1371, 1798808000000268, 1798808000000277}},
	{"the supposed owner of a lease dropped its copy", onlyPart((*sim).operate), []uint64{1798808000000660}},
	{"two holders took each other for the owner", onlyPart((*sim).operate), []uint64{1798808000001593}},
	{"the check of a broken link ended too close to the next run", Run, []uint64{1798808000000355}},
	{"a link broke while both ends claimed a run", Run, []uint64{1798808000000423}},
	{"a quota counted a moved job twice", onlyPart((*sim).probeTenant), []uint64{1798808000000382}},
	{"a breaker took ENQUEUE at a follower for a failure", onlyPart((*sim).compareWithOneNode), []uint64{1798808000000464}},
	{"the check for losses expected an element with RETRY 0 to survive a crash", onlyPart((*sim).compareWithOneNode), []uint64{1798822000000050}},
	{"DELJOB counted a kept job twice", onlyPart((*sim).compareProduction), []uint64{1798821000000008, 1798821000000011}},
	{"QSCAN MINLEN missed a job in transit", onlyPart((*sim).compareProduction), []uint64{1798821000000018, 1798821000000101}},
	{"GETJOB NOHANG overtook a pulled job with RETRY 0", onlyPart((*sim).compareProduction), []uint64{1798821000000069, 1798821000000079}},
	{"a chosen job moved to a third node during a pull", onlyPart((*sim).compareProduction), []uint64{1798822000000022}},
	{"a late purge deleted a newer element with a TTL", Run, []uint64{1798822000000048}},
	{"a job was delivered before its crashes arrived", onlyPart((*sim).compareWithOneNode), []uint64{1798822000000165, 1798822000000275}},
	{"the leader relied on a mark that a frozen node had missed", onlyPart((*sim).compareWithOneNode), []uint64{1798822000000335}},
	{"a breaker depended on the order of leases that ended together", onlyPart((*sim).compareWithOneNode), []uint64{1798822000000337}},
	{"handovers used up the reserve for follow-ups", onlyPart((*sim).fillAndDrain), []uint64{264, 1798831000000018}},
	{"LINSERT panicked on a list that its transaction created", Run, []uint64{1798831000000042}},
	{"each rewrite of large records left the garbage for the next", onlyPart((*sim).fillAndDrain), []uint64{1798831000000009}},
	{"a second owner took the return of a lease without a connection", Run, []uint64{1798831000000319}},
	{"a killed node's long command waited again while it was unwound", Run, []uint64{
		1798844000000013, 1798844000000027, 1798844000000048, 1798844000000052, 1798844000000067,
		1798844000000071, 1798844000000079, 1798844000000082, 1798844000000084, 1798844000000087,
	}},
	{"a long command kept its shards after a panic in its last wait", Run, []uint64{1798844000000078}},
	{"an EXEC was refused for a duplicate whose key was at another node", onlyPart((*sim).compareWithOneNode), []uint64{1798844000000053}},
	{"the check of QPURGE STATE saw only the old id of a moved job", Run, []uint64{1798844000000099}},
	{"the check of a push expected a copy at a full node", Run, []uint64{1798844000000223}},
	{"a pull missed the oldest job, which NEEDEARLIER was moving", onlyPart((*sim).compareProduction), []uint64{1798844000000368}},
	{"the check of a drained cluster ignored the keys that FOR still kept", onlyPart((*sim).fillAndDrain), []uint64{1798844000000518}},
	{"a late copy revived a job whose result was kept", Run, []uint64{1798844000000842}},
	{"the check of traffic missed that a repeated push adds a flushed job anew", Run, []uint64{1798844000000891}},
	{"JSCAN STATE scheduled believed a holder that had not heard of a NACK", onlyPart((*sim).compareProduction), []uint64{1798844000000910}},
	{"the check of leases left out the separated node that had moved the job", Run, []uint64{7130}},
	{"the check of a list expected an element that was pushed after the read", onlyPart((*sim).operate), []uint64{1798844000001348}},
	{"a leader counted the pongs of nodes that had forgotten it", Run, []uint64{1798844000001662}},
	{"a thawed holder ended a takeover by naming an owner that had lost the job", onlyPart((*sim).operate), []uint64{1798872000000133}},
	{"a NACK that a partition had held up freed the slot of a later delivery", Run, []uint64{1798872000000282}},
	{"a refused handover came back just before the retry clocks ended, and was announced too late", Run, []uint64{1798909000000011}},
	{"a restarted owner took its job back with low numbers, so a later handover seemed overtaken", onlyPart((*sim).operate), []uint64{1798911000000019}},
	{"the check after a restart of all nodes did not wait for the leader", Run, []uint64{1798911000000170}},
	{"a full node was offered only jobs that it could not take", onlyPart((*sim).fillAndDrain), []uint64{1798911000000468}},
	{"an old announcement that was passed on made a giver ignore a refusal", onlyPart((*sim).compareWithOneNode), []uint64{1798933200000076}},
	{"a node that had loaded only results skipped the purges that it had missed", onlyPart((*sim).compareWithNodeDown), []uint64{1798933200000158, 1798933200000211}},
	{"the comparison expected a count of NACKs that only the killed owner had", onlyPart((*sim).compareWithNodeDown), []uint64{1798933200000365}},
	{"a node that returned got a failure without its reason", onlyPart((*sim).compareWithNodeDown), []uint64{
		1798933200000391, 1798933200000423, 1798933200000445, 1798933200000467, 1798933200000489,
	}},
	{"WATCH missed an element that came and went in a queue with jobs at a follower", onlyPart((*sim).compareWithOneNode), []uint64{1798933200000402}},
	{"the check of keys began FOR too early for a job that had moved before its reply", Run, []uint64{1798933200000160}},
	{"the check of waits asked a finished job whether its queue is a list", Run, []uint64{1798944700000087}},
	{"an owner that returned kept the old priority of a delayed job", onlyPart((*sim).compareWithNodeDown), []uint64{1798944700000135}},
	{"a holder that returned kept a finished job with its old priority", onlyPart((*sim).compareWithNodeDown), []uint64{1798944700000228}},
	{"a late refusal ended the handover of another node", Run, []uint64{1798944700000142}},
	{"a holder began a takeover just after it had ignored the question of a rival", Run, []uint64{1798970000000434}},
	{"the operator destroyed an isolated node, and expected a copy of its last job", onlyPart((*sim).operate), []uint64{1798970000000771}},
	{"a delivery that FASTACK had ended was expected to return", withNodesOfSeed, []uint64{1798989973281996}},
	{"a breaker missed a lease that ended at a follower during a pause", onlyPart((*sim).compareWithOneNode), []uint64{1799110000000397}},
	{"WAITJOB took a job for gone that had expired only at its giver", Run, []uint64{1799600000000132}},
	{"the wait for a list without a leader counted for the plain queue that it became", Run, []uint64{1799600000000164}},
	{"a full node evicted an at-most-once job whose handover was then refused", onlyPart((*sim).fillAndDrain), []uint64{1799600000000268}},
}

// failedByDefault has the seeds that have failed since most of them keep the default of cluster-require-majority.
var failedByDefault = []failedGroup{
	{"a leaving node counted itself for the default SYNC", onlyPart((*sim).probeResize), []uint64{3, 7, 18}},
	{"a leaving node refused copies before its peers knew that it leaves", onlyPart((*sim).probeResize), []uint64{1, 16, 37}},
	{"a leaving node that was stopped at once did so too", onlyPart((*sim).probeResize), []uint64{27, 36, 38, 117, 153}},
	{"three of five nodes stopped before they had heard that the others leave too", onlyPart((*sim).probeResize), []uint64{6}},
	{"new nodes named voters on both sides of a partition, and leaving nodes passed an ack around", onlyPart((*sim).probeResize), []uint64{89}},
	{"the check after a restart of all nodes expected an answer from an incomplete log", withNodesOfSeed, []uint64{1799700000000006}},
	{"a late move left an element in no list until the former leader had its vote", withNodesOfSeed, []uint64{1799700000000007}},
	{"an ADDJOB that had waited too long for a vote ran without a majority", withNodesOfSeed, []uint64{1799700000000011, 1799700000000016}},
	{"the check of QPURGE expected no wait for a vote", withNodesOfSeed, []uint64{1799700000000014, 1799700000000022, 1799700000000026}},
	{"the wait for a leader counted the time in which the node was frozen", onlyPart((*sim).probeResize), []uint64{1799700000000165}},
	{"new nodes named voters before they had heard from the node that they had joined", onlyPart((*sim).probeResize), []uint64{1799700000000219}},
	{"a leaving node counted itself when the voters became fewer", onlyPart((*sim).probeResize), []uint64{1799700000000446, 1799700000000455}},
	{"the check expected voters while restarted nodes searched for a dead member", onlyPart((*sim).probeResize), []uint64{1799700000000186}},
	{"the check of WAITJOB forgot that an at-most-once job expires after a lost delivery", withNodesOfSeed, []uint64{1799700000000308}},
	{"a new node got its vote after it was cut off, so the leader's side lost the majority", withNodesOfSeed, []uint64{1799700000000317}},
}

func TestFailedSeedsByDefault(t *testing.T) {
	t.Parallel()
	replayFailed(t, failedByDefault, false)
}

func TestFailedSeeds(t *testing.T) {
	t.Parallel()
	replayFailed(t, failedSeeds, true)
}

func onlyPart(part func(*sim)) func(Options) *Result {
	return func(o Options) *Result { return runParts(o, part) }
}

// withNodesOfSeed lets the seed choose the number of nodes, as disqo-bench does.
func withNodesOfSeed(o Options) *Result {
	o.Nodes = 0
	return Run(o)
}

func replayFailed(t *testing.T, groups []failedGroup, explicitRule bool) {
	t.Helper()
	for _, group := range groups {
		for _, seed := range group.seeds {
			t.Run(fmt.Sprint(group.cause, "/", seed), func(t *testing.T) {
				t.Parallel()
				require.Nil(t, group.run(Options{Seed: seed, Nodes: defaultNodes, ExplicitRule: explicitRule}).Failure)
			})
		}
	}
}
