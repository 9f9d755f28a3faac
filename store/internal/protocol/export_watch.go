package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// WatchIDs gives the shard an IDWatcher.
func (s *Shard) WatchIDs(w model.IDWatcher) { s.idWatcher = w }

// noteReplaced says that a job of any shard takes the place of one of this shard.
func (s *Shard) noteReplaced(now unit.Millis, old, successor *jobid.ID, body []byte) {
	if s.idWatcher != nil {
		s.lastReplaced = *old
		s.idWatcher.Replaced(now, *old, *successor, uint32(len(body)))
	}
}

// noteExchanged is called before an exchange removes a job. A job that has just got a successor does not count.
func (s *Shard) noteExchanged(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	if id := *s.Table.Slot(h).ID(); id != s.lastReplaced {
		s.idWatcher.Removes(now, fx.Exchange, id, &s.Queues)
	}
}

// noteDropped is called before a shard with an IDWatcher forgets a job.
func (s *Shard) noteDropped(now unit.Millis, j *table.Slot) {
	if !j.IsOwn() {
		s.idWatcher.Leaves(now, *j.ID(), &s.Queues)
	}
	s.idWatcher.Dropped(now, *j.ID())
}
