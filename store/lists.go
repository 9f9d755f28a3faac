package store

import (
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// Push adds jobs to one list, all of them or none, and then serves its waiting consumers. See [protocol.Shard.Push].
func (s *Shard) Push(now int64, specs []Spec, existing bool, fx *Effects) (length, waiting int, err error) {
	return s.layers.Push(now, specs, existing, fx)
}

// PreparePush returns why a push to a list would be refused. See [queues.Registry.PreparePush].
func (s *Shard) PreparePush(now int64, name []byte, more, unheld Load) error {
	return s.layers.PreparePush(now, name, more, unheld)
}

// Remove deletes the job at a position of a list, which counts from the given end. See [protocol.Shard.Remove].
func (s *Shard) Remove(now int64, name []byte, side Side, at, total int, fx *Effects) {
	s.layers.Remove(now, name, side, at, total, fx)
}

// SetFilledBy says at which end producers add to a list. See [protocol.Shard.SetFilledBy].
func (s *Shard) SetFilledBy(now int64, name []byte, side Side, fx *Effects) bool {
	return s.layers.SetFilledBy(now, name, side, fx)
}

// SetExpiry sets when a list expires, in milliseconds; 0: never. See [protocol.Shard.SetExpiry].
func (s *Shard) SetExpiry(now int64, name []byte, at int64, fx *Effects) {
	s.layers.SetExpiry(now, name, at, fx)
}

// ExpireLists deletes up to n jobs of lists whose time has come, and reports whether more are due. See [protocol.Shard.ExpireLists].
func (s *Shard) ExpireLists(now int64, n int, fx *Effects) (more bool) {
	return s.layers.ExpireLists(now, n, fx)
}

// Insert adds one element in a gap of a list. See [protocol.Shard.Insert].
func (s *Shard) Insert(now int64, spec *Spec, g Gap, fx *Effects) (waits, crowded bool, err error) {
	return s.layers.Insert(now, spec, g, fx)
}

// Set replaces the element at a position, which counts from the left and must exist.
func (s *Shard) Set(now int64, spec *Spec, at int, fx *Effects) (waits bool, err error) {
	return s.layers.Set(now, spec, at, fx)
}

// ShiftJob moves a queued job to another position in its list. See [protocol.Shard.ShiftJob].
func (s *Shard) ShiftJob(now int64, m *Move, shift *Shift, fx *Effects) error {
	return s.layers.ShiftJob(now, m, shift, fx)
}

// PushOnce pushes elements whose ids come from a seed, except those that an earlier attempt has added. It refuses as Push does.
// See [protocol.Shard.PushOnce].
func (s *Shard) PushOnce(now int64, specs []Spec, existing bool, earlier Attempt, fx *Effects) (length, waiting int, err error) {
	return s.layers.PushOnce(now, specs, existing, earlier, fx)
}

// MoveJob moves a job from one shard to another, or within one. See [protocol.MoveJob].
func MoveJob(now int64, from, to *Shard, m *Move, look func(*Job), fx *Effects) (moved bool, err error) {
	return protocol.MoveJob(now, &from.layers, &to.layers, m, look, fx)
}

// ServeMover moves a job for a waiter in Effects.Movers, if it is still its turn, and then serves the waiters after it.
// See [protocol.ServeMover].
func ServeMover(now int64, from, to *Shard, mover Mover, refused error, fx *Effects) {
	protocol.ServeMover(now, &from.layers, &to.layers, mover, refused, fx)
}

// TellMoved tells nodes that a job was moved. See [protocol.TellMoved].
func TellMoved(now int64, from, to *Shard, m *Moved, fx *Effects) {
	protocol.TellMoved(now, &from.layers, &to.layers, m, fx)
}

// ReceiveMoved is called when a node has moved a job. See [protocol.ReceiveMoved].
func ReceiveMoved(now int64, from, to *Shard, sender uint16, m *wire.Moved, fx *Effects) {
	protocol.ReceiveMoved(now, &from.layers, &to.layers, sender, m, fx)
}

// AddMembers adds members to a sorted set, or changes their scores. It skips what an earlier attempt has done, and refuses as
// PushOnce does. See [protocol.Shard.AddMembers].
func (s *Shard) AddMembers(now int64, spec *Spec, members []Member, how Scoring, earlier Attempt, fx *Effects) (r Scored, err error) {
	return s.layers.AddMembers(now, spec, members, how, earlier, fx)
}

// PrepareMembers returns why a sorted set would refuse members, apart from its quotas.
func (s *Shard) PrepareMembers(now int64, name []byte) error {
	return s.layers.PrepareMembers(now, name)
}

// RemoveMembers deletes members of a sorted set, and returns how many it had. See [protocol.Shard.RemoveMembers].
func (s *Shard) RemoveMembers(now int64, name []byte, members [][]byte, fx *Effects) (removed int, err error) {
	return s.layers.RemoveMembers(now, name, members, fx)
}

// Spread returns the shifts that make space in a gap. See [queues.Registry.Spread].
func (s *Shard) Spread(name []byte, g Gap) []Shift { return s.layers.Spread(name, g) }

// NextExpiry returns from when on a command must call ExpireLists first, in milliseconds; 0: never.
func (s *Shard) NextExpiry() int64 { return s.layers.NextUnseenExpiry() }

// ExpiresAt returns when a list expires, in milliseconds; 0 if it does not, or has no queued job.
func (s *Shard) ExpiresAt(name []byte) int64 { return s.layers.ExpiresAt(name) }

// Touch counts as a change of a list, if it has jobs.
func (s *Shard) Touch(name []byte) { s.layers.Touch(name) }

// Version returns the version of a list. See [queues.Registry.Version].
func (s *Shard) Version(name []byte) Version { return s.layers.Version(name) }

// ChangedSince reports whether a list may have changed since this shard returned a version.
func (s *Shard) ChangedSince(name []byte, v Version) bool { return s.layers.ChangedSince(name, v) }

// List calls yield with up to n queued jobs of a list, until yield returns false. See [queues.Registry.List].
func (s *Shard) List(name []byte, side Side, from, n int, yield func(*Job) bool) (seen int) {
	return s.layers.List(name, side, from, n, yield)
}

// Find looks for a body in up to n jobs of a list, from position from on, counted from side. See [queues.Registry.Find].
func (s *Shard) Find(name, body []byte, side Side, from, n int, found func(at int) bool) (next int) {
	return s.layers.Find(name, body, side, from, n, found)
}

// HasLists reports whether IsList may be true for some name.
func (s *Shard) HasLists() bool { return s.layers.HasLists() }

// IsList reports whether the leader serves a queue.
func (s *Shard) IsList(now int64, name []byte) bool { return s.layers.IsList(now, name) }

// InList reports whether this node knows a job, and whether the leader serves its queue.
func (s *Shard) InList(id *jobid.ID) (known, listed bool) { return s.layers.InList(id) }

// HasOtherJobs reports whether jobs at this node keep a queue from becoming a sorted set.
func (s *Shard) HasOtherJobs(name []byte) bool { return s.layers.HasOtherJobs(name) }

// SortedSet returns a sorted set, or ErrWrongType.
func (s *Shard) SortedSet(name []byte) (*SortedSet, error) { return s.layers.SortedSet(name) }

// IsSortedSet reports whether a queue is one.
func (s *Shard) IsSortedSet(name []byte) bool { return s.layers.IsSortedSet(name) }

// Successor returns the id that a job got when it was moved. See [table.Table.Successor].
func (s *Shard) Successor(id *jobid.ID) (next jobid.ID, ok bool) { return s.layers.Successor(id) }

// Redirect replaces the successor of a job by a later one, so that nobody has to follow the same moves again.
func (s *Shard) Redirect(id, latest *jobid.ID) { s.layers.Redirect(id, latest) }
