package store

import (
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
)

// These methods are for commands that change very many elements. See internal/queues/locks.go and steps.go.

// StepJobs is how many jobs such a command changes at a time.
const StepJobs = queues.StepJobs

// LockQueue keeps a queue from delivering and expiring, and makes it busy.
func (s *Shard) LockQueue(name []byte) { s.layers.LockQueue(name) }

// UnlockQueue undoes LockQueue. Serve must follow.
func (s *Shard) UnlockQueue(name []byte, fx *Effects) { s.layers.UnlockQueue(name, fx) }

// SetOwnerRuns says whether the changes from now on belong to the command that has locked queues.
func (s *Shard) SetOwnerRuns(runs bool) { s.layers.SetOwnerRuns(runs) }

// SetAllBusy says whether IsBusy is true for every name.
func (s *Shard) SetAllBusy(all bool) { s.layers.SetAllBusy(all) }

// MayBeBusy is a quick test: if it is false, so is IsBusy.
func (s *Shard) MayBeBusy() bool { return s.layers.MayBeBusy() }

// IsBusy reports whether a command for a queue must wait, because the queue is locked or has expired in part.
func (s *Shard) IsBusy(now int64, name []byte) bool { return s.layers.IsBusy(now, name) }

// HasBusy reports whether IsBusy may be true for a name that matters. If matters is nil, all do.
func (s *Shard) HasBusy(now int64, matters func(name string) bool) bool {
	return s.layers.HasBusy(now, matters)
}

// QueuedLoad returns the number of queued jobs, and the size of their bodies.
func (s *Shard) QueuedLoad(name []byte) Load { return s.layers.QueuedLoad(name) }

// Snapshot returns the jobs of some runs, in their order. They must exist.
func (s *Shard) Snapshot(name []byte, runs ...Run) *Snapshot { return s.layers.Snapshot(name, runs...) }

// Narrow goes on with reducing a Snapshot to the jobs with a body. See [queues.Registry.Narrow].
func (s *Shard) Narrow(p *Snapshot, body []byte, most, n int) (done bool) {
	return s.layers.Narrow(p, body, most, n)
}

// Measure returns the size of the next step. See [queues.Registry.Measure].
func (s *Shard) Measure(p *Snapshot, n, maxBytes int) (jobs, bytes int) {
	return s.layers.Measure(p, n, maxBytes)
}

// RenameNext moves the next n jobs of a Snapshot to another list. See [protocol.RenameNext].
func RenameNext(now int64, from, to *Shard, m *Move, p *Snapshot, n int, fx *Effects) error {
	return protocol.RenameNext(now, &from.layers, &to.layers, m, p, n, fx)
}

// BeginStep is called before changes whose messages leave at once, because the caller waits for MayStep.
func (s *Shard) BeginStep() { s.layers.BeginStep() }

// EndStep is called after them.
func (s *Shard) EndStep(now int64) { s.layers.EndStep(now) }

// BeginDeferring is called before changes whose messages are left to a later step. See [queues.Registry.BeginDeferring].
func (s *Shard) BeginDeferring(now int64, earlier int) { s.layers.BeginDeferring(now, earlier) }

// EndDeferring is called after them. It returns the jobs for TellDeferred.
func (s *Shard) EndDeferring() []jobid.ID { return s.layers.EndDeferring() }

// TellDeferred tells the other holders of the end of these jobs. It belongs in a step.
func (s *Shard) TellDeferred(now int64, ids []jobid.ID, fx *Effects) {
	s.layers.TellDeferred(now, ids, fx)
}

// MayStep reports whether the other nodes are ready for the next step. See [queues.Registry.MayStep].
func (s *Shard) MayStep(now int64) bool { return s.layers.MayStep(now) }

// StepsConfirmed reports whether the other nodes have confirmed all steps. See [queues.Registry.StepsConfirmed].
func (s *Shard) StepsConfirmed(now int64) bool { return s.layers.StepsConfirmed(now) }
