package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// A holder that was away may have missed the end of a job, its death or its return. Timers repeat such news (acks.go, failure_updates.go).
// Until the holder has confirmed it, the stop check and readiness count its copy as outdated.

// unaware returns the holders that have yet to confirm the end of a job, its death or its return.
func (s *Shard) unaware(h jobid.Handle) nodeset.Set {
	switch {
	case s.Table.Slot(h).State() == jobstate.Acked:
		return s.Table.Pending(h)
	case s.Table.Generation(h) > 0 && s.Table.IsInforming(h):
		return s.Table.Others(h).Minus(s.Table.Informed(h))
	}
	return nodeset.Set{}
}

// noteMissedNews marks a job if some of the nodes that are back are unaware. Without the mark, the stop check could not tell such news
// from that which is always on its way under load.
func (s *Shard) noteMissedNews(now unit.Millis, h jobid.Handle, back nodeset.Set) {
	if missed := s.unaware(h).And(back); !missed.Empty() {
		s.Table.Copies(h).Mark(table.FlagMissedNews)
		s.informAgain(now, h, missed)
	}
}

// missedNews returns the holders that are still unaware of a job with that mark.
func (s *Shard) missedNews(h jobid.Handle) nodeset.Set {
	if c := s.Table.Copies(h); c == nil || !c.Is(table.FlagMissedNews) {
		return nodeset.Set{}
	}
	return s.unaware(h)
}
