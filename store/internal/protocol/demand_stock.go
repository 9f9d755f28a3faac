package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// watchedStocks has the queues that keep their stock from a waiting consumer of another node. No event says that their own
// consumers have stopped, so a timer looks.
type watchedStocks struct {
	ends map[string]unit.Millis // by queue
	next unit.Millis            // the earliest of them
}

func (w *watchedStocks) watch(q *queues.Queue) {
	if len(w.ends) == 0 {
		*w = watchedStocks{map[string]unit.Millis{}, model.MaxTime}
	}
	w.ends[q.Name()] = q.StockEnd()
	w.next = min(w.next, q.StockEnd())
}

// tickStocks gives away the stock of consumers that have stopped.
func (s *Shard) tickStocks(now unit.Millis, fx *model.Effects) {
	w := &s.stocks
	if len(w.ends) == 0 || now < w.next {
		return
	}
	var ended []string
	w.next = model.MaxTime
	for name, end := range w.ends {
		if end > now {
			w.next = min(w.next, end)
		} else {
			ended = append(ended, name)
			delete(w.ends, name)
		}
	}
	slices.Sort(ended) // the same order in each simulation
	for _, name := range ended {
		q := s.Queues.Lookup([]byte(name))
		hasRoom := len(fx.Outbox.Buf) < model.MaxOutbox // otherwise Sweep does it
		if q != nil && q.HasQueuedJobs() && !q.IsReserved(now) && hasRoom {
			s.serveDemand(now, q, fx)
		}
	}
}
