package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Types of package [model] for imports.
type (
	Presence = model.Presence
	Restored = model.Restored
)

// The values of Presence.
const (
	Absent    = model.Absent
	Present   = model.Present
	Unsettled = model.Unsettled
	HasResult = model.HasResult
)

// Presence returns what this node has of a job. See [protocol.Shard.Presence].
func (s *Shard) Presence(now int64, id *jobid.ID, mayUse func(queue string) bool) Presence {
	return s.layers.Presence(now, id, mayUse)
}

// ConfirmPresence checks the copies of a job that an import finds. See [protocol.Shard.ConfirmPresence].
func (s *Shard) ConfirmPresence(now int64, id *jobid.ID, holders, sync uint16) Presence {
	return s.layers.ConfirmPresence(now, id, holders, sync)
}

// HurryAck tells the holders of an acknowledged job now, so that its id is soon free.
func (s *Shard) HurryAck(now int64, id *jobid.ID, fx *Effects) { s.layers.HurryAck(now, id, fx) }

// ForceAck is HurryAck without the need for a majority. See [protocol.Shard.ForceAck].
func (s *Shard) ForceAck(now int64, id *jobid.ID, fx *Effects) { s.layers.ForceAck(now, id, fx) }

// ForgetEnd drops what is left of a job that is Absent at all nodes. See [protocol.Shard.ForgetEnd].
func (s *Shard) ForgetEnd(id *jobid.ID, fx *Effects) Presence { return s.layers.ForgetEnd(id, fx) }

// PreviewRestore returns what Restore would find. See [protocol.Shard.PreviewRestore].
func (s *Shard) PreviewRestore(now int64, spec *Spec) (Presence, error) {
	return s.layers.PreviewRestore(now, spec)
}

// Restore is Add for a job from an export. See [protocol.Shard.Restore].
func (s *Shard) Restore(now int64, spec *Spec, fx *Effects) (found Presence, waits bool, err error) {
	return s.layers.Restore(now, spec, fx)
}
