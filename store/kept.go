package store

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// ImportHold marks the pause of an unfinished import. See [model.ImportHold].
const ImportHold = model.ImportHold

// ExpiredKept is for how long ONEXPIRE dead keeps a job. See [model.ExpiredKept].
const ExpiredKept = model.ExpiredKept

// Mirror reverses the order of places. See [model.Mirror].
func Mirror(place int64) int64 { return model.Mirror(place) }

// QueueMode is what an export saves about a queue besides its jobs and settings.
type QueueMode = queues.Mode

// ModeOf returns the mode of a queue. See [queues.Registry.ModeOf].
func (s *Shard) ModeOf(now int64, name string) QueueMode { return s.layers.ModeOf(now, name) }

// FinishedFrom calls yield with the finished jobs in an order that all nodes share. See [protocol.Shard.FinishedFrom].
func (s *Shard) FinishedFrom(from *jobid.ID, yield func(*Job) bool) {
	s.layers.FinishedFrom(from, yield)
}

// KeptKeysFrom calls yield with the keys that stay taken without their jobs, by queue and id. yield must not change them.
func (s *Shard) KeptKeysFrom(from *unique.Key, yield func(*unique.Key) bool) {
	s.layers.Keys().KeptFrom(from, yield)
}

// HasJobOrResult reports whether the shard has a job that is not acknowledged, or keeps it as a finished one.
func (s *Shard) HasJobOrResult(id *jobid.ID) bool { return s.layers.HasJobOrResult(id) }

// HasKey reports whether a key is taken here, or its job has another one.
func (s *Shard) HasKey(now int64, id *jobid.ID, name unique.Name) bool {
	return s.layers.HasKey(now, id, name)
}

// IsBeingDeleted reports whether the holders of a job are still being told that it is deleted.
func (s *Shard) IsBeingDeleted(id *jobid.ID) bool { return s.layers.IsBeingDeleted(id) }

// RestoreFinished keeps an imported result. See [protocol.Shard.RestoreFinished].
func (s *Shard) RestoreFinished(now int64, m *wire.Finished, peers nodeset.Set, fx *Effects) bool {
	return s.layers.RestoreFinished(now, m, peers, fx)
}

// RestoreKey keeps an imported key. See [protocol.Shard.RestoreKey].
func (s *Shard) RestoreKey(now int64, m *wire.KeptKey, peers nodeset.Set, fx *Effects) bool {
	return s.layers.RestoreKey(now, m, peers, fx)
}

// RestoreListMode applies the imported mode of a list. See [protocol.Shard.RestoreListMode].
func (s *Shard) RestoreListMode(now int64, name []byte, m QueueMode, fx *Effects) (changed bool) {
	return s.layers.RestoreListMode(now, name, m, fx)
}
