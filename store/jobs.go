package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/wire"
)

// Add adds a job. See [protocol.Shard.Add].
func (s *Shard) Add(now int64, spec *Spec, fx *Effects) (waits bool, err error) {
	return s.layers.Add(now, spec, fx)
}

// GiveUp ends the wait of a producer for copies; its Adder is not told. See [protocol.Shard.GiveUp].
func (s *Shard) GiveUp(now int64, id *jobid.ID, fx *Effects) (confirmed int, silent nodeset.Set, ok bool) {
	return s.layers.GiveUp(now, id, fx)
}

// Fetch delivers up to n jobs of a queue to yield, until yield returns false. See [protocol.Shard.Fetch].
func (s *Shard) Fetch(now int64, name []byte, how FetchOptions, n int, fx *Effects, yield func(*Job) bool) (int, error) {
	return s.layers.Fetch(now, name, how, n, fx, yield)
}

// Block puts w at the end of a queue's line. See [protocol.Shard.Block].
func (s *Shard) Block(now int64, name []byte, how FetchOptions, w Waiter, fx *Effects) (*Ticket, error) {
	return s.layers.Block(now, name, how, w, fx)
}

// Serve gives the jobs of a queue to those who wait for them; see Effects.Postpone.
func (s *Shard) Serve(now int64, name []byte, fx *Effects) { s.layers.Serve(now, name, fx) }

// Unblock takes a ticket out of its line, if it still stands there.
func (s *Shard) Unblock(t *Ticket, fx *Effects) { s.layers.Unblock(t, fx) }

// Ack acknowledges a job: it is done. See [protocol.Shard.Ack].
func (s *Shard) Ack(now int64, id *jobid.ID, fx *Effects) bool { return s.layers.Ack(now, id, fx) }

// AckPop acknowledges a popped job whose reply has arrived. See [protocol.Shard.AckPop].
func (s *Shard) AckPop(now int64, id *jobid.ID, fx *Effects) (bool, error) {
	return s.layers.AckPop(now, id, fx)
}

// Delete removes a job from this node, in whatever state, and reports whether it was known. See [protocol.Shard.Delete].
func (s *Shard) Delete(now int64, id *jobid.ID, fx *Effects) bool {
	return s.layers.Delete(now, id, fx)
}

// Return takes a delivery back that did not reach its consumer. See [protocol.Shard.Return].
func (s *Shard) Return(now int64, id *jobid.ID, lease int64, turn uint8, fx *Effects) bool {
	return s.layers.Return(now, id, lease, turn, fx)
}

// Kick puts up to n dead jobs of a queue back, the oldest first. See [protocol.Shard.Kick].
func (s *Shard) Kick(now int64, name []byte, after Place, n int, fx *Effects) (done int, last Place) {
	return s.layers.Kick(now, name, after, n, fx)
}

// OrphanAck returns until when the acknowledgement of a job is kept that is not known here. See [protocol.Shard.OrphanAck].
func (s *Shard) OrphanAck(id *jobid.ID) (expires int64, ok bool) { return s.layers.OrphanAck(id) }

// GiveBackToLeader asks the node that serves the lists to undo a delivery. If there is no link to it, this node does so.
func (s *Shard) GiveBackToLeader(now int64, id *jobid.ID, lease int64, turn uint8, fx *Effects) {
	s.layers.GiveBackToLeader(now, id, lease, turn, fx)
}

// Result returns a copy of the result of a finished job, or nil.
func (s *Shard) Result(id *jobid.ID) []byte { return s.layers.Result(id) }

// AddClaimed adds a job whose key is free. See [protocol.Shard.AddClaimed].
func (s *Shard) AddClaimed(now int64, id *jobid.ID, refused error, fx *Effects) {
	s.layers.AddClaimed(now, id, refused, fx)
}

// Status looks for the job with a number.
func (s *Shard) Status(now int64, n jobid.Number) (st Status) { return s.layers.Status(now, n) }

// TTLToRun returns the TTL for a NACK that must leave a job time to run after its delay, or 0 if it has that time anyway.
// See [protocol.Shard.TTLToRun].
func (s *Shard) TTLToRun(now int64, id *jobid.ID, delay int64) uint32 {
	return s.layers.TTLToRun(now, id, delay)
}

// Lease delivers a certain job that is queued, delayed or dead, even during a pause. See [protocol.Shard.Lease].
func (s *Shard) Lease(now int64, id *jobid.ID, how FetchOptions, fx *Effects) *Job {
	return s.layers.Lease(now, id, how, fx)
}

// ResumeLease passes the lease with a token on to another connection, and renews it. See [protocol.Shard.ResumeLease].
func (s *Shard) ResumeLease(now int64, id *jobid.ID, token int64, how FetchOptions, fx *Effects) *Job {
	return s.layers.ResumeLease(now, id, token, how, fx)
}

// Run runs a command for one job if this node owns it, or takes it over. See [protocol.Shard.Run].
func (s *Shard) Run(now int64, o *wire.Request, t *wire.Target, refused error, fx *Effects) (r wire.Result, hint uint16, err error) {
	return s.layers.Run(now, o, t, refused, fx)
}

// KeepsAck reports whether this node has no copy of a job, but an acknowledgement that ends it whatever its holders know.
func (s *Shard) KeepsAck(id *jobid.ID) bool { return s.layers.KeepsAck(id) }

// MissesHolder reports whether this node has an at-least-once job, and does not count another node among its holders.
func (s *Shard) MissesHolder(id *jobid.ID, node uint16) bool { return s.layers.MissesHolder(id, node) }

// MeetHolder is called when such a node says that it has a copy.
func (s *Shard) MeetHolder(now int64, id *jobid.ID, node uint16, fx *Effects) {
	s.layers.MeetHolder(now, id, node, fx)
}

// ResumeReplacement is called for each shard after Settle, if any of them withholds a removal.
// See [protocol.Shard.ResumeReplacement].
func (s *Shard) ResumeReplacement(r *replacement.Replacement, fx *Effects) {
	s.layers.ResumeReplacement(r, fx)
}

// Release lets the timers tell other nodes of removals whose Replacement is safe. See [protocol.Shard.Release].
func (s *Shard) Release(now int64, ids []jobid.ID, fx *Effects) { s.layers.Release(now, ids, fx) }

// WithheldAck returns the token with which a job was acknowledged that this node does not know, if that is withheld.
func (s *Shard) WithheldAck(id *jobid.ID) (token int64, ok bool) { return s.layers.WithheldAck(id) }

// Withholds reports whether the removal of some job is withheld.
func (s *Shard) Withholds() bool { return s.layers.Withholds() }

// Watch lets the end of a job be reported in Effects.Ended. See [protocol.Shard.Watch].
func (s *Shard) Watch(id *jobid.ID, fx *Effects) (outcome wire.Outcome, ok bool) {
	return s.layers.Watch(id, fx)
}

// RenewWatches goes on with asking the other nodes again about the jobs that clients of this node wait for, and with
// forgetting the others. See [protocol.Shard.RenewWatches].
func (s *Shard) RenewWatches(now int64, waits func(*jobid.ID) bool, fx *Effects) {
	s.layers.RenewWatches(now, waits, fx)
}

// Get returns a view of a job.
func (s *Shard) Get(id *jobid.ID) (*Job, bool) { return s.layers.Get(id) }

// Show returns the view of a job, including a finished one that KEEP keeps.
func (s *Shard) Show(id *jobid.ID) (*Job, bool) { return s.layers.Show(id) }

// LeasedFrom returns the queue of a job if a consumer of this node still has it from the delivery with that
// Job.DeliverySeq.
func (s *Shard) LeasedFrom(id *jobid.ID, seq uint8) (queue string, ok bool) {
	return s.layers.LeasedFrom(id, seq)
}

// TiedLeases returns the leases that end with a connection, at whichever owner, in the order of their ids.
// See [queues.Registry.TiedLeases].
func (s *Shard) TiedLeases(n int) (leases []wire.TiedLease) { return s.layers.TiedLeases(n) }

// HasWaiters reports whether a consumer waits.
func (s *Shard) HasWaiters() bool { return s.layers.HasWaiters() }

// Stalled says that the process stood still, so it could not hear any consumer. See [table.Table.Stalled].
func (s *Shard) Stalled(from, to int64) { s.layers.Stalled(from, to) }

// HasDelivery reports whether a consumer still has the job of a delivery.
func (s *Shard) HasDelivery(id *jobid.ID, token int64) bool { return s.layers.HasDelivery(id, token) }

// KeepWaiting keeps a new job from being withdrawn for lack of nodes. See [protocol.Shard.KeepWaiting].
func (s *Shard) KeepWaiting(id *jobid.ID) { s.layers.KeepWaiting(id) }

// Expect says that a job will be named soon. See [table.Table.Expect].
func (s *Shard) Expect(id *jobid.ID) { s.layers.Expect(id) }

// FreeKeptKey frees the unique key that FOR keeps of a job that has ended.
func (s *Shard) FreeKeptKey(id *jobid.ID, fx *Effects) { s.layers.FreeKeptKey(id, fx) }
