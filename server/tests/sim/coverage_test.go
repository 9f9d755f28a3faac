package sim

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// coverageSeeds is how many seeds of full length a run needs to reach the minimum coverage. CI runs that many.
const coverageSeeds = 100

// leastMade has the checks by how often so many seeds must make them. That is at most a quarter of the usual number.
var leastMade = map[int][]string{
	1: {
		"many schedules", "stale token, other holder", "wrong clock",
	},
	10: {
		consumerCheck, movesCheck, singleCopyCheck,
		"expiry", "key is kept", "late reply", "moved", "order", "push in time", "removed node", "returned node", "scale down",
		"silent consumer", "starved", "statistics", "transaction", "turns",
	},
	100: {
		exportCheck, fairShareCheck, followCheck, jobDefaultsCheck, lengthCheck, needlessCheck, nodeDownCheck, progressCheck, secedeCheck,
		silentNodeCheck,
		"answered", "body", "burst", "database", "dead", "defaults", "died", "disagree", "each run", "held", "hidden", "leader stays",
		"lease survives", "memory", "merge", "old queue", "one leader", "one queue", "pause", "popped", "promise", "purged", "quota",
		"replaced", "slots", "stale token, delivering node", "stays dead", "still there", "stuck", "timeout", "tries", "unscheduled",
		"waits", "zone loss",
	},
	1000: {
		drainsCheck, idleCheck, keptCheck, outdatedCheck, productionCheck, refusesCheck, reopensCheck, replyCheck, safeCheck, workCheck,
		acceptedCheck, secondCheck,
		"access", "active", "by number", "counts by state", "early", "element lost", "end reported", "failover", "group active",
		"group rate", "handover", "in order", "key is freed", "limited job lost", "living node", "move keeps copies", "nack", "once",
		"one list", "one number", "one tube", "pushed once", "rate", "read", "read only", "repair", "repeated", "result", "run has job",
		"run once", "sorted", "spared", "takeover", "twice", "unique", "zones",
	},
	10000: {
		staysCheck,
		"added once", "at leader", "copies", "count", "dead holder", "duplicate", "hand-off", "late", "lost", "memory bound", "minority",
		"obeyed", "one node", "one side", "outcome", "published", "revived", "sent once", "sole leader", "token grows", "tube failover",
		"undone", "unexpected", "verdict", "wake", "zones at answer",
	},
}

// A check must be made, and not skipped, in usualShare per cent of its cases. leastShare has those that most faults exempt.
const usualShare = 50

var leastShare = map[string]int{
	"body": 40, "count": 40, "each run": 20, "held": 25, "in order": 45, "moved": 10, "nack": 40, "obeyed": 40, "old queue": 35,
	"once": 40, "published": 50, "repair": 45, "run once": 20, "stale token, other holder": 0, "stuck": 40, "tries": 20,
	"verdict": 10, "waits": 1, "zones": 20,
}

// coverageGaps describes the checks that a run has made too seldom.
func coverageGaps(checks Checks, seeds int) (gaps []string) {
	for least, names := range leastMade {
		for _, name := range names {
			if made := checks.of(name).Made; made*coverageSeeds < least*seeds {
				gaps = append(gaps, fmt.Sprintf("%s: made %d times in %d seeds", name, made, seeds))
			}
		}
	}
	for name, count := range checks {
		cases := count.Made
		for _, skips := range count.Skipped {
			cases += skips.All
		}
		share, listed := leastShare[name]
		if !listed {
			share = usualShare
		}
		if 100*count.Made < share*cases {
			gaps = append(gaps, fmt.Sprintf("%s: made in %d of %d cases", name, count.Made, cases))
		}
	}
	slices.Sort(gaps)
	return gaps
}

func TestCoverageGaps(t *testing.T) {
	t.Parallel()
	checks := Checks{}
	for least, names := range leastMade {
		for _, name := range names {
			checks.of(name).Made = least
		}
	}
	require.Empty(t, coverageGaps(checks, coverageSeeds))
	delete(checks, "lost")
	checks.of("order").Skipped["node down"] = Skips{All: 11}
	require.Equal(t, []string{"lost: made 0 times in 100 seeds", "order: made in 10 of 21 cases"}, coverageGaps(checks, coverageSeeds))
}
