package store

import (
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/jobid"
)

// The types of an export.
type (
	Exported  = protocol.Exported
	Exporter  = protocol.Exporter
	Holding   = protocol.Holding
	IDWatcher = protocol.IDWatcher
)

// WatchIDs gives the shard an IDWatcher.
func (s *Shard) WatchIDs(w IDWatcher) { s.layers.WatchIDs(w) }

// Holdings calls yield with the jobs in a range. See [protocol.Shard.Holdings].
func (s *Shard) Holdings(r Sums, yield func(queue string, held Holding)) { s.layers.Holdings(r, yield) }

// Export returns a job that has not ended. See [protocol.Shard.Export].
func (s *Shard) Export(now int64, id *jobid.ID) (Exported, bool) { return s.layers.Export(now, id) }
