package store

import (
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// QueueOf returns the queue of a job. See [protocol.Shard.QueueOf].
func (s *Shard) QueueOf(id *jobid.ID) (queue string, ok bool) { return s.layers.QueueOf(id) }

// AnswerQueue answers a LOOKUP, which version 0.4 sends. See [protocol.Shard.AnswerQueue].
func (s *Shard) AnswerQueue(from uint16, m *wire.Lookup, fx *Effects) {
	s.layers.AnswerQueue(from, m, fx)
}

// Share returns what this node has of a queue.
func (s *Shard) Share(now int64, name []byte) wire.Share { return s.layers.Share(now, name) }

// Page adds a page of a queue to an answer.
func (s *Shard) Page(name []byte, p *wire.Page, answer *wire.SurveyReply) {
	s.layers.Page(name, p, answer)
}

// BuildAgenda adds up to n further jobs to the agenda, and reports whether it is complete. See [queues.Registry.BuildAgenda].
func (s *Shard) BuildAgenda(n int) (complete bool) { return s.layers.BuildAgenda(n) }

// First returns the job of a queue that is the first to leave a phase: Queued, Delayed or Dead. See [queues.Registry.First].
func (s *Shard) First(name []byte, phase State) (first *Job) { return s.layers.First(name, phase) }

// Inventory counts the jobs of a queue.
func (s *Shard) Inventory(now int64, name []byte) (in Inventory) {
	return s.layers.Inventory(now, name)
}

// Counts returns the counts of all queues of the shard.
func (s *Shard) Counts() Counts { return s.layers.Counts() }

// NamesFrom calls yield with the names that have a prefix, in alphabetical order from a name on,
// until yield returns false. See [queues.Registry.NamesFrom].
func (s *Shard) NamesFrom(prefix, from string, yield func(name string, hasQueued bool) bool) {
	s.layers.NamesFrom(prefix, from, yield)
}

// PositionsFrom calls yield with the queues from a position on, in the order of QueuePosition.
func (s *Shard) PositionsFrom(from uint64, yield func(name string, position uint64) bool) {
	s.layers.PositionsFrom(from, yield)
}

// CountLists calls add with the number of queues that have queued jobs, for each database that has some.
// See [queues.Registry.CountLists].
func (s *Shard) CountLists(add func(database, lists int)) { s.layers.CountLists(add) }

// Groups calls yield with up to n groups of a queue that have jobs, in the order of their keys from a key on.
// See [queues.Registry.Groups].
func (s *Shard) Groups(now int64, name []byte, from string, n int, yield func(GroupStat)) (next string, more bool) {
	return s.layers.Groups(now, name, from, n, yield)
}

// Urgency returns that of the first job of a queue. See [queues.Registry.Urgency].
func (s *Shard) Urgency(name []byte) (u Urgency, ok bool) { return s.layers.Urgency(name) }

// Stat returns the statistics of a live queue. See [queues.Registry.Stat].
func (s *Shard) Stat(now int64, name []byte, all bool) (QueueStat, bool) {
	return s.layers.Stat(now, name, all)
}

// Len returns the number of queued jobs.
func (s *Shard) Len(name []byte) int { return s.layers.Len(name) }

// OperatorPause returns what PAUSE has set for a queue.
func (s *Shard) OperatorPause(name []byte) Pause { return s.layers.OperatorPause(name) }

// PauseState returns in which directions a queue is paused, by PAUSE or by pause-tube.
func (s *Shard) PauseState(name []byte) Pause { return s.layers.PauseState(name) }

// Peek calls yield with up to n queued jobs, from position from on, until yield returns false. See [queues.Registry.Peek].
func (s *Shard) Peek(name []byte, from, n int, newest bool, yield func(*Job) bool) (seen int) {
	return s.layers.Peek(name, from, n, newest, yield)
}

// Queues returns the number of live queues.
func (s *Shard) Queues() int { return s.layers.Queues() }

// ScanJobs visits up to n positions from pos on, and calls yield with each job there until yield returns false.
// See [queues.Registry.ScanJobs].
func (s *Shard) ScanJobs(pos int64, n int, yield func(*Job) bool) (next int64, visited int) {
	return s.layers.ScanJobs(pos, n, yield)
}

// ScanQueues calls yield with the live queues among n positions from pos on. next is -1 at the end. See [queues.Registry.ScanQueues].
func (s *Shard) ScanQueues(now, pos int64, n int, all bool, yield func(QueueStat) bool) (next int64, visited int) {
	return s.layers.ScanQueues(now, pos, n, all, yield)
}

// Knows reports whether the shard has a job, in whatever state, or keeps it as a finished one.
func (s *Shard) Knows(id *jobid.ID) bool { return s.layers.Knows(id) }

// Selects reports whether a filter selects the job of a scan, by the state of this node's copy. See [queues.Registry.Selects].
func (s *Shard) Selects(f *Filter, j *Job) bool { return s.layers.Selects(f, j) }

// KeyOf returns the key of the job of a scan, or "".
func (s *Shard) KeyOf(j *Job) string { return s.layers.KeyOf(j) }

// SearchSize returns how many jobs a search of all sums looks at, and about how many bytes these have.
func (s *Shard) SearchSize(f *Filter) (jobs int, bytes int64) { return s.layers.SearchSize(f) }

// FindBetween calls yield with the jobs in a range that a filter selects by the State of their ReplicaStatus, in any order.
// See [queues.Registry.FindBetween].
func (s *Shard) FindBetween(f *Filter, r Sums, yield func(*Job)) { s.layers.FindBetween(f, r, yield) }

// SweepBetween finds the same jobs as FindBetween, but reads all slots in the order of memory, which is much faster for each.
// See [queues.Registry.SweepBetween].
func (s *Shard) SweepBetween(f *Filter, r Sums, pos int64, n int, yield func(*Job) bool) int64 {
	return s.layers.SweepBetween(f, r, pos, n, yield)
}

// DeadAfter calls yield with up to n dead jobs of a queue that come after a place, the oldest first, and returns how many.
func (s *Shard) DeadAfter(name []byte, after Place, n int, yield func(*Job, Place)) (visited int) {
	return s.layers.DeadAfter(name, after, n, yield)
}

// Replica returns the view of a job, and the status of this node's replica.
func (s *Shard) Replica(id *jobid.ID) (*Job, ReplicaStatus, bool) { return s.layers.Replica(id) }

// JobHasFailed reports whether a delivery of a job has failed since it was added or put back.
func (s *Shard) JobHasFailed(id *jobid.ID) bool { return s.layers.JobHasFailed(id) }

// CountDeadWith says which other nodes count dead jobs for the cluster. See [queues.Registry.CountDeadWith].
func (s *Shard) CountDeadWith(others nodeset.Set, pos int64, n int) int64 {
	return s.layers.CountDeadWith(others, pos, n)
}

// ClusterShare returns a queue's numbers with those leased, delayed and dead jobs that this node adds to the cluster's totals. See
// [queues.Registry.ClusterShare].
func (s *Shard) ClusterShare(now int64, name []byte, leads bool) Inventory {
	return s.layers.ClusterShare(now, name, leads)
}

// TimesOf returns the histograms of a queue. See [queues.Registry.TimesOf].
func (s *Shard) TimesOf(name []byte) (t Times, ok bool) { return s.layers.TimesOf(name) }

// BeginStats begins a round of ReadStats.
func (s *Shard) BeginStats() { s.layers.BeginStats() }

// ReadStats appends the statistics of changed queues to list, until it has limit elements or the round is over.
// See [queues.Registry.ReadStats].
func (s *Shard) ReadStats(now int64, list []QueueStat, limit int) []QueueStat {
	return s.layers.ReadStats(now, list, limit)
}

// CompareInPage returns a negative number if a comes before b in the direction of a page.
func CompareInPage(p *wire.Page, a, b wire.Place) int { return protocol.CompareInPage(p, a, b) }

// QueuePosition returns the position of a queue in a scan of the cluster: its section, and 32 bits of another hash.
func QueuePosition(name string) uint64 { return queues.QueuePosition(name) }

// ReasonIs reports whether a text is the reason of a job, or the first line of that. See [queues.ReasonIs].
func ReasonIs(reason, text []byte) bool { return queues.ReasonIs(reason, text) }

// ParseState returns the state with that name.
func ParseState(name string) (State, bool) { return model.ParseState(name) }
