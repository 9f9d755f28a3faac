package sim

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/disqo/disqo/store/unit"
)

// A promise about a job may be broken only because of a fault that touched the job: one of its holders, a link between
// two of them, or a message about it. The exemption ends when the fault is repaired. This file keeps the record of that.
// Each check says which kinds of fault can break its promise, and since when they count.

// fault is a set of kinds of faults. Each constant is a set of one.
type fault uint32

const (
	// Faults of a node.
	dataLoss     fault = 1 << iota // it has lost what it knew: its disk, its memory without a log, or by FLUSHALL
	unsyncedLoss                   // it has crashed, and lost the end of its log
	forgotten                      // it is removed from the cluster
	fullDisk                       // it drops the messages that it cannot log
	nodeDown                       // it was killed or stopped
	frozen
	slowDisk   // messages that wait for the log are late
	noMajority // it does not work, because of cluster-require-majority

	// Faults of the link between two nodes.
	cutLink
	resetLink
	slowLink

	// Faults of messages about a job.
	misdelivery  // one was repeated or out of order
	lateMessages // TCP had to repeat two, so a question and its answer may take more than the 250 ms that a node waits

	// States of a node that are not faults. They exempt only what needs the node to be there, or to take jobs.
	restarting
	leaving
	lowMemory

	// Commands that take a job from its consumer, or its copy from a holder.
	enqueued // ENQUEUE
	lateNack // NACK from a consumer whose lease has ended
	kicked   // KICK
	deletion // DELJOB or FASTACK

	numFaults = iota
)

var faultNames = [numFaults]excuse{
	"data loss", "end of log lost", "node forgotten", "full disk", "node down", "node frozen", "slow disk", "no majority",
	"link cut", "link reset", "slow link",
	"message misdelivered", "two late messages",
	"restart", "node leaving", "low memory",
	"ENQUEUE", "late NACK", "KICK", "DELJOB or FASTACK",
}

const (
	// delaying faults hold news back. When they are repaired, the holders of a job catch up.
	delaying = nodeDown | frozen | slowDisk | noMajority | cutLink | resetLink | slowLink | lateMessages
	// erasing faults destroy news. What happened before their repair may stay unknown to a holder.
	erasing = dataLoss | unsyncedLoss | forgotten | fullDisk | misdelivery | deletion
	// requeuing commands queue a job without asking the other holders.
	requeuing = enqueued | lateNack | kicked

	anyFault = delaying | erasing
)

const (
	// recoveryTime is the time from the end of a fault until it counts as repaired: the nodes connect, gossip spreads the
	// news, and they repeat what the others have missed.
	recoveryTime = 5 * second
	// newsTime is how long it takes until all holders of a job have heard something, if there is no fault.
	newsTime = 500
)

// faultLog says when each kind of fault was last repaired at a node, a link or a job. 0: there was none; never: it is
// not repaired yet.
type faultLog struct {
	repaired [numFaults]unit.Millis
	latest   unit.Millis // the maximum of these
}

// note records a fault that is repaired at a time.
func (l *faultLog) note(f fault, repaired unit.Millis) {
	l.repaired[f.index()] = max(l.repaired[f.index()], repaired)
	l.latest = max(l.latest, repaired)
}

// begin records a fault that lasts until end is called.
func (l *faultLog) begin(f fault) { l.note(f, never) }

// end records that a fault has ended now, if it was active.
func (l *faultLog) end(f fault, now unit.Millis) {
	if l.repaired[f.index()] == never {
		l.repaired[f.index()] = now + recoveryTime
		l.latest = slices.Max(l.repaired[:])
	}
}

// since returns the name of a fault of these kinds that was not repaired before a time. l may be nil.
func (l *faultLog) since(kinds fault, at unit.Millis) excuse {
	at = max(at, 1)
	if l == nil || l.latest < at {
		return ""
	}
	for ; kinds != 0; kinds &= kinds - 1 {
		if i := kinds.index(); l.repaired[i] >= at {
			return faultNames[i]
		}
	}
	return ""
}

// index returns the number of the first kind in the set.
func (f fault) index() int { return bits.TrailingZeros32(uint32(f)) }

// faultsOfLink returns the record of the link between two nodes, which is the same for both directions.
func (n *network) faultsOfLink(a, b int) *faultLog {
	pair := [2]int{min(a, b), max(a, b)}
	if n.faults[pair] == nil {
		n.faults[pair] = &faultLog{}
	}
	return n.faults[pair]
}

// faultAtHolder returns a fault of these kinds that has touched a job, and was not repaired before a time. A fault that was
// repaired before a node got the job does not count.
func (s *sim) faultAtHolder(j *job, kinds fault, since unit.Millis) excuse {
	why := j.faults.since(kinds, since)
	for i := 0; i < len(j.holders) && why == ""; i++ {
		h := &j.holders[i]
		at := max(since, h.since)
		why = h.p.faults.since(kinds, at)
		for _, earlier := range j.holders[:i] {
			why = cmp.Or(why, s.net.faultOfLink(h.p, earlier.p, kinds, at))
		}
	}
	return why
}

// faultAmong returns a fault of these kinds that has touched one of the nodes or a link between them, and was not repaired
// before a time.
func (s *sim) faultAmong(procs []*proc, kinds fault, since unit.Millis) (why excuse) {
	for i, p := range procs {
		why = cmp.Or(why, p.faults.since(kinds, since))
		for _, o := range procs[:i] {
			why = cmp.Or(why, s.net.faultOfLink(p, o, kinds, since))
		}
	}
	return why
}

func (n *network) faultOfLink(a, b *proc, kinds fault, since unit.Millis) excuse {
	return n.faults[[2]int{min(a.num, b.num), max(a.num, b.num)}].since(kinds, since)
}

const (
	newsOnItsWay excuse = "news on its way"
	// A fault or a requeuing command can leave a job in two queues, or with holders that do not know each other. It is not
	// repaired for that job before they agree again.
	disagreement excuse = "holders disagree after a fault"
)

// mayNotKnow returns why a holder of a job may not know by now what another one did at a time.
func (s *sim) mayNotKnow(j *job, at unit.Millis) excuse {
	return cmp.Or(
		newsOnItsWay.when(s.now < at+newsTime),
		s.faultAtHolder(j, delaying, s.now),
		s.faultAtHolder(j, erasing, at),
		faultNames[restarting.index()].when(slices.ContainsFunc(j.holders, func(h holder) bool { return s.now < h.p.since+catchUpTime })),
		disagreement.when(s.faultAtHolder(j, erasing, j.agreedAt) != ""),
		// A node that hands its copy over while it is cut off cannot pass on what it hears later.
		disagreement.when(j.droppedAt >= j.agreedAt && s.faultAtHolder(j, delaying, j.agreedAt) != ""),
	)
}

// catchUpTime is how long after its start a node has heard what it missed.
const catchUpTime = 2 * second
