package node

import (
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// hooks implements the interfaces named Node of the parts, which document the methods.
type hooks struct{ *Node }

// For package peers.

func (n hooks) Memory() (used, limit int64) { return n.Shards.Memory() }

func (n hooks) MembersChanged() { n.Leader.SyncMembers() }

func (n hooks) LinkOpened(id nodeset.ID, restarted nodeset.Set) {
	n.Absence.NoteLink(id)
	n.Leader.NoteLink(id, !restarted.Empty())
	if !restarted.Empty() {
		n.Stats.Restarted(id)
		n.Recovery.FindOwnerless(restarted)
	}
}

func (n hooks) NewSession(peer nodeset.Node) {
	n.Shards.OnEach(func(s *store.Shard, _ unit.Millis, _ *model.Effects) { s.NewLink(peer) })
}

func (n hooks) ViewChanges(old, v *model.View) {
	n.Recovery.NoteView(old, v)
	n.Rounds.SetView(v)
}

// For package leader.

func (n hooks) KnowsClusterTime() bool { return n.Time.Compared() }

// For package persistence.

func (n hooks) Replayed() { n.Rules.Preview() } // for jobs that have expired

func (n hooks) Loaded(jobs int) {
	if used := n.Shards.MemoryParts(); jobs > 0 || used.Finished+used.Keys > 0 { // a purge that it has missed concerns those too
		n.Recovery.NoteLoaded()
	}
	n.loadSchedules()
	n.Peers.ExpectPeers()
	n.Rules.Load()
}

// For packages rulebook and departure.

func (n hooks) NewLimits(revision uint64, entries []string) { n.Leader.Regather(revision, entries) }

func (n hooks) KeepsJobs() bool { return n.AOF.KeepsJobs() }

func (n hooks) ReportStop(stay nodeset.Set) { n.Absence.ReportStop(stay) }

// For package absence.

func (n hooks) MayFindJobs() bool { return n.Recovery.MayFindJobs() }

func (n hooks) PromisedCopies() int { return max(n.Queues.PromisedCopies(), n.Peers.Voters()/2+1) }

func (n hooks) AskForReceipt(round uint64, to nodeset.Node) bool {
	return n.OwnerCalls.AskForDetails(round, to)
}

// For package shards.

func (n hooks) DefaultCopies() int { return n.Queues.DefaultCopies() }

func (n hooks) Moved(m model.Moved) { n.Queues.AnnounceMove(m) }

func (n hooks) Thawed(silent bool) {
	if silent {
		n.Leader.NoteThaw()
	}
	n.Recovery.RequestTakeover()
}

// Settle reports ended jobs and changed entries, adds jobs whose keys are free, and moves jobs for waiting clients.
func (n hooks) Settle(r *shards.RareOutcome) {
	for i := range r.Ended {
		n.options.OnEnd(&r.Ended[i])
	}
	for _, name := range r.Scheduled {
		n.Scheduler.Changed(name)
	}
	if len(r.Ruled) > 0 {
		n.rulesChanged(r.Ruled)
	}
	if len(r.Expired) > 0 {
		n.noteExpired(r.Expired)
	}
	if len(r.Claimed) > 0 {
		n.Queues.AddClaimed(r.Claimed)
	}
	for _, t := range r.Movers {
		n.Queues.ServeMover(t)
	}
}

// rulesChanged is called when entries have changed.
func (n *Node) rulesChanged(names []string) {
	changes := n.Rules.Apply(names, max(n.Clock.Now(), n.Peers.View().TookOverAt+1))
	n.UpdateView()
	for _, s := range changes {
		_ = n.Rules.Redeclare(s.Pattern, rulebook.KeepOthers) // without space in the AOF, that waits for the next start or reload
	}
}
