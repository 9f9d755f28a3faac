package relay

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

const (
	searchTime  = 100 * time.Millisecond // of each sweep
	searchPause = time.Second            // between two passes
	searchLife  = 10 * time.Second       // after the last refusal of a group
	searchRows  = 4_000_000              // after which a pass ends
)

// A search finds the rows behind those of a group that is at its quota. The table has no index of groups, so it passes over the whole
// queue again and again. A pass can take many sweeps.
//
// It sends only rows that the previous pass has seen. All rows that must precede them were committed by then, so this pass meets them.
type search struct {
	after         int64 // an ID
	waiting       waiting
	seen, earlier []int64 // the IDs of this pass and of the previous one
	due, until    time.Time
}

func (r *Relay) keepSearching(queue string) {
	if r.searches[queue] == nil {
		r.searches[queue] = &search{after: math.MinInt64, waiting: waiting{}}
	}
	r.searches[queue].until = time.Now().Add(searchLife)
}

// continueSearches relies on the random order of the map to give each search its turn.
func (s sweep) continueSearches(ctx context.Context) error {
	began := time.Now()
	for queue, h := range s.searches {
		for began.After(h.due) && !s.isHeld(scope{queue: queue}) && time.Since(began) < searchTime && s.mayGoOn() {
			if err := s.continueSearch(ctx, queue, h); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s sweep) continueSearch(ctx context.Context, queue string, h *search) error {
	page, more, err := s.continueQueue(ctx, table.Position{Queue: queue, ID: h.after}, h.waiting, func(e table.Entry) bool {
		_, known := slices.BinarySearch(h.earlier, e.ID)
		return known
	})
	if err != nil || s.isHeld(scope{queue: queue}) { // the next sweep lists the rest of this page again
		return err
	}
	for _, e := range page {
		h.seen = append(h.seen, e.ID)
		h.after = e.ID
	}
	if len(h.seen) >= searchRows {
		s.Log.Warn("too many rows wait for groups at their quota, so the rows behind them wait too", "queue", queue, "rows", len(h.seen))
	}
	if !more || len(h.seen) >= searchRows {
		*h = search{after: math.MinInt64, waiting: waiting{}, earlier: h.seen, due: time.Now().Add(searchPause), until: h.until}
	}
	return nil
}
