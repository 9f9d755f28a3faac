package ownership

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// A takeover finds a new owner for a job without waiting for the retry clock. The job joins a line, so that the jobs of a queue keep their
// order. In its turn all holders are asked, and after 250 ms of silence it is queued here. A job that is not due is adopted instead.
//
// The main race is between two holders that notice the loss at the same time. The first successor goes ahead, and the other one waits:
//
//	         B, the first successor              C
//	         A is gone: JoinLine                 A is gone: JoinBackupLine
//	0 ms     OnTurn: WILLQUEUE  -------------->  is in line too; it yields if B wins the tie, and is silent either way
//	250 ms   OnSilence: queues the job
//	         QUEUED  ------------------------->  follows B, and leaves the line
//
// C gets its turn if B makes no progress for a second, or at once if it takes itself for the first successor. Then both may ask at the same
// time. The loser of the tie yields (yieldTo), and the winner repeats its question in case the loser has missed it (goBefore). If both
// queue the job all the same, because they cannot hear each other, one gives way when they can (resolveConflict).

// OnOwnerless is called when the job may be at no node.
//
// Invariant: the job is not queued before the end of its delay, or of a lease that this node has heard of.
func (d *Decision) OnOwnerless() {
	if !d.standsBy() {
		return
	}
	first := d.isFirstSuccessor()
	if first && d.owner != nodeset.Self { // otherwise it has heard nothing since its start, and the owner may be well
		d.marks |= successor
	}
	if d.WaitsForAnswer() || d.phase == InLine && !first {
		return
	}
	before := d.phase
	switch {
	case !d.keepsItsTime():
		d.lineUp()
	case before == AskedToAdopt, before == InLineToAdopt && !first:
		return
	default:
		d.lineUpToAdopt()
	}
	if first {
		d.do(JoinLine)
	} else {
		d.do(JoinBackupLine)
	}
}

// keepsItsTime reports whether a consumer may still have the job, or it waits for a delay or back-off.
func (d *Decision) keepsItsTime() bool {
	return d.State == jobstate.CopyDelayed || d.mayBeLeased() && !planted.Is(planted.HastyTakeover)
}

// isFirstSuccessor reports whether this node goes first among the holders that it can reach, apart from the former owner. Unlike a tie,
// the rank depends only on the hash of the queue, which the job's ID has, so a backlog stays together. A node that is leaving goes last.
func (d *Decision) isFirstSuccessor() bool {
	rank := func(node nodeset.Node) uint64 {
		id := d.IDs.ID(node)
		return model.Mix(binary.LittleEndian.Uint64(id[:]) ^ binary.LittleEndian.Uint64(id[12:]) + uint64(d.ID.Hash()))
	}
	own := rank(nodeset.Self)
	for rival := range d.confirmed().And(d.View.Available().Or(d.View.Congested)).Without(d.owner).Each {
		if d.View.IsLeaving() || rank(rival) >= own {
			return false
		}
	}
	return true
}

// IsInLine reports whether the job still waits for its turn.
func (k *Knowledge) IsInLine() bool { return k.phase == InLine || k.phase == InLineToAdopt }

// OwnerMayBeBack reports whether the last owner can be reached. It may still have the job, so even the first successor joins the backup line.
func (d *Decision) OwnerMayBeBack() bool { return d.KnowsOwner() && !d.isAbandoned() }

// OnTurn is called when a job that IsInLine has its turn. It asks all holders that are not gone.
func (d *Decision) OnTurn() {
	switch {
	case d.phase == InLine:
		d.noteAsked(AskedAll)
		d.Due = d.Now + AskOwnerBefore // the timer is only the fallback for OnSilence, which keeps the order
	case d.isWorthAdopting():
		d.noteAsked(AskedToAdopt)
	default:
		return
	}
	if d.State != jobstate.CopyDelayed { // its owner might answer QUEUED, which would end the delay here; it objects in OnDelayed instead
		d.sendQuestion(ToTakeOver, d.Others.Minus(d.View.Gone))
	}
	d.do(AwaitSilence)
}

// OnSilence is called when the holders have had time to answer the question of OnTurn. due comes from AwaitSilence: if the job has another
// time now, an answer or a rival has come. It reports whether the job falls due here.
func (d *Decision) OnSilence(due unit.Millis) (queues bool) {
	switch {
	case !d.standsBy():
		return false
	case d.phase == AskedToAdopt:
		d.adopt()
		return false
	}
	return d.phase == AskedAll && d.Due == due && !d.IsHeldByPause() && d.fallDue()
}

// meetRival is called when another holder is about to take the job over. The one that has heard the later announcement goes first, so that
// a lease that has ended is not adopted.
func (d *Decision) meetRival(q Question) {
	knowsMore := model.Later(q.Number, d.number)
	goesFirst := knowsMore || q.Number == d.number && d.winsTie(q.From, nodeset.Self)
	switch {
	case d.hasAdopted() && d.mayBeLeased() && knowsMore:
		d.resign(q.From)
	case d.standsBy() && d.phase == AskedToAdopt && goesFirst:
		d.adoptLater()
	case d.standsBy() && d.phase == AskedToAdopt && d.mayBeLeased(): // the rival had not asked yet when it heard this node, so it went on
		d.sendQuestion(ToTakeOver, nodeset.Of(q.From))
	case d.standsBy() && d.phase == InLine && followsCommand(d.number, q.Number) && !d.Rejoining:
		d.OnTurn()
	}
}

// OnNeededByLeader is called at a new leader for a copy of a job that belongs in its queue. If the owner has failed, the leader takes the
// job without asking: the followers have just named all their leases, and none of them delivers from that queue.
func (d *Decision) OnNeededByLeader() (takes bool) {
	if !d.isAbandoned() || d.AwaitsOwner() {
		return false
	}
	d.marks |= undelivered
	d.do(FallDue)
	return true
}
