package node

import (
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/store/unit"
)

// Upkeep is work that has no exact time. RunDue does it up to ten times a second. The node wakes up for it only while
// HasUpkeep is true.

// HasUpkeep reports whether the node has queues or peers, looks for peers, is short of memory, or has postponed a change.
func (n *Node) HasUpkeep() bool {
	return n.Shards.QueueQuota.Taken() > 0 || n.Peers.Size() > 1 || n.Shards.IsCrowded() || !n.Peers.Standalone() || n.Leader.HasLists() ||
		n.Shards.HasPostponed()
}

// upkeep gives each part its turn.
func (n *Node) upkeep(now unit.Millis) {
	n.AOF.RecordClock(persistence.LongOpen)
	n.Time.Compare(now)
	n.Shards.RunPostponed()
	n.Queues.DropIdle(n.options.Watched)
	n.Recovery.ForgetRemoved()
	n.Recovery.ReviewLoaded()
	n.shareStats()
	n.Queues.EstimateQuotas()
	n.Admission.Review(now)
	n.Recovery.RunPeerPurges()
	n.Queues.AnnounceExpired()
	n.Shards.Defragment()
	hasPeers := n.Peers.Size() > 1
	if hasPeers || !n.Peers.Standalone() {
		n.UpdateView()
	}
	n.Recovery.TakeOver() // also without peers: the other holders may have been forgotten
	n.Absence.Upkeep()
	n.OwnerCalls.Upkeep()
	n.Consumers.Upkeep(now)
	if hasPeers {
		n.Leader.Upkeep()
		n.Publisher.Upkeep()
		n.Recovery.Upkeep()
		n.Queues.RequestJobs()
		n.Queues.KeepOrder()
		n.Departure.DrainStep()
	}
	n.Recovery.LocateJobs() // also without peers, like TakeOver
	n.reportExpired(nodeGoesOn)
	n.Scheduler.CheckClock()
}
