package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// NoteLeaderRules is called before an offer, with the latest Rules.Revision. See [protocol.Shard.NoteLeaderRules].
func (s *Shard) NoteLeaderRules(leader uint16, question *wire.Gather, revision uint64) {
	s.layers.NoteLeaderRules(leader, question, revision)
}

// Offer goes on with the answer to a question of the leader. See [protocol.Shard.Offer].
func (s *Shard) Offer(now, pos int64, n int, question *wire.Gather, ids []jobid.ID, fx *Effects) (int64, []jobid.ID) {
	return s.layers.Offer(now, pos, n, question, ids, fx)
}

// AppendSizes appends the sizes of the leader's queues that have at least a certain size at this node.
func (s *Shard) AppendSizes(sizes []wire.QueueSize, least int) []wire.QueueSize {
	return s.layers.AppendSizes(sizes, least)
}

// Wanted is called at the leader with ids that a follower offers. See [protocol.Shard.Wanted].
func (s *Shard) Wanted(now int64, from uint16, ids, wanted []jobid.ID, fx *Effects) []jobid.ID {
	return s.layers.Wanted(now, from, ids, wanted, fx)
}

// SendWanted sends the leader copies of the first few of these elements, and returns of how many. See [protocol.Shard.SendWanted].
func (s *Shard) SendWanted(now int64, ids []jobid.ID, fx *Effects) (done int) {
	return s.layers.SendWanted(now, ids, fx)
}

// Claim queues the elements of which the leader only holds a copy. See [protocol.Shard.Claim].
func (s *Shard) Claim(now, pos int64, n int, stage wire.Stage, fx *Effects) (next int64, missing int) {
	return s.layers.Claim(now, pos, n, stage, fx)
}

// ServeLists gives claimed elements to about n waiting consumers. See [protocol.Shard.ServeLists].
func (s *Shard) ServeLists(now int64, n int, fx *Effects) (more bool) {
	return s.layers.ServeLists(now, n, fx)
}

// Yield is called when the leader asks for a queue. See [protocol.Shard.Yield].
func (s *Shard) Yield(now int64, name []byte, keep bool, fx *Effects) (done bool) {
	return s.layers.Yield(now, name, keep, fx)
}

// HoldsPlainJobs reports whether this node holds jobs of a queue whose kind the leader does not serve.
func (s *Shard) HoldsPlainJobs(name []byte) bool { return s.layers.HoldsPlainJobs(name) }

// HasMisplaced reports whether PassMisplaced may have something to do.
func (s *Shard) HasMisplaced() bool { return s.layers.HasMisplaced() }

// PassMisplaced hands some jobs over that are queued here and belong at the leader, or shares others.
// See [protocol.Shard.PassMisplaced].
func (s *Shard) PassMisplaced(now int64, fx *Effects) (more bool) {
	return s.layers.PassMisplaced(now, fx)
}

// AwaitsSlowLeader reports whether misplaced jobs wait here because the leader's link is up, but does not answer in time.
func (s *Shard) AwaitsSlowLeader() bool { return s.layers.AwaitsSlowLeader() }

// ScanListsInTransit visits n positions from pos on, and names the queues that have queued jobs, or whose last jobs may be on
// their way to another node. next is -1 at the end.
func (s *Shard) ScanListsInTransit(now, pos int64, n int, yield func(name string) bool) (next int64, visited int) {
	return s.layers.ScanListsInTransit(now, pos, n, yield)
}

// Gathered reports whether the leader has all queued jobs of a list. See [queues.Registry.Gathered].
func (s *Shard) Gathered(now int64, firstRound uint64, name []byte) (ok, renew bool) {
	return s.layers.Gathered(now, firstRound, name)
}

// ListState reports whether a list is in use, and whether the leader has gathered it. It renews no mark, so reads may call it. See
// [queues.Registry.ListState].
func (s *Shard) ListState(now int64, firstRound uint64, name []byte) (inUse, gathered bool) {
	return s.layers.ListState(now, firstRound, name)
}

// MayMark reports whether the leader has space for further marks.
func (s *Shard) MayMark() bool { return s.layers.MayMark() }

// NoteGathered is called at the leader when all followers have marked a queue. See [queues.Registry.NoteGathered].
func (s *Shard) NoteGathered(name []byte, round uint64, askedAt int64, jobsLeft bool) {
	s.layers.NoteGathered(name, round, askedAt, jobsLeft)
}

// UnmarkedLists goes on with a walk through the queues, and returns the lists whose marks must be renewed although no
// command uses them. See [queues.Registry.UnmarkedLists].
func (s *Shard) UnmarkedLists(now int64, n int) (names [][]byte) {
	return s.layers.UnmarkedLists(now, n)
}

// FollowersMayHaveJobs reports whether the leader must gather a queue again before that can become a sorted set.
// See [queues.Registry.FollowersMayHaveJobs].
func (s *Shard) FollowersMayHaveJobs(name []byte) bool { return s.layers.FollowersMayHaveJobs(name) }

// HasExpired reports whether TellExpired may have something to do.
func (s *Shard) HasExpired() bool { return s.layers.HasExpired() }

// TellExpired goes on with telling gathered holders which jobs have expired.
func (s *Shard) TellExpired(now int64, fx *Effects) { s.layers.TellExpired(now, fx) }

// PastElements encodes the elements that have ended here lately. See [protocol.Shard.PastElements].
func (s *Shard) PastElements() (b []byte) { return s.layers.PastElements() }

// MergePastElements takes over the PastElements of a follower.
func (s *Shard) MergePastElements(now int64, b []byte) { s.layers.MergePastElements(now, b) }

// ChangeCounts returns what the next leader needs for the versions of lists.
func (s *Shard) ChangeCounts() (b []byte) { return s.layers.ChangeCounts() }

// MergeChangeCounts takes over the ChangeCounts of another node where they are higher.
func (s *Shard) MergeChangeCounts(b []byte) { s.layers.MergeChangeCounts(b) }
