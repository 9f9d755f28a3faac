package relay

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

const (
	pageRows    = 500
	pageBytes   = 8 << 20                // of bodies; a larger row is sent alone
	backlogTime = 250 * time.Millisecond // after which a sweep leaves the backlogs, so that other queues get their turn
)

// A sweep gives each queue one page, and then continues with the queues that have more. So no number of rows in one queue holds up another.
//
// Transactions commit out of order, so each sweep starts from the first row. It also leaves out the rows above the highest ID at its
// start. Otherwise it could break the order:
//
//	the sweep passes ID 5, which is not committed yet
//	ID 5 is committed
//	ID 900 of the same group is inserted and committed
//	the sweep reaches ID 900
type sweep struct {
	*Relay
	lastID   int64
	stopping <-chan struct{}
}

func (r *Relay) sweep(ctx context.Context, stopping <-chan struct{}) error {
	maps.DeleteFunc(r.held, func(_ scope, until time.Time) bool { return time.Now().After(until) })
	maps.DeleteFunc(r.searches, func(_ string, h *search) bool { return time.Now().After(h.until) })
	lastID, found, err := r.Table.LastID(ctx)
	if !found {
		return err
	}
	s := sweep{Relay: r, lastID: lastID, stopping: stopping}
	backlogs, err := s.visitQueues(ctx)
	for began := time.Now(); err == nil && len(backlogs) > 0 && time.Since(began) < backlogTime && s.mayGoOn(); {
		backlogs, err = s.continueFirst(ctx, backlogs)
	}
	if err != nil {
		return err
	}
	return s.continueSearches(ctx)
}

func (s sweep) mayGoOn() bool {
	select {
	case <-s.stopping:
		return false
	default:
		return s.Active()
	}
}

// visitQueues sends the first rows of each queue. It returns how far it has got in those that may have more.
func (s sweep) visitQueues(ctx context.Context) (backlogs []table.Position, err error) {
	for after := (table.Position{ID: math.MinInt64}); s.mayGoOn(); {
		page, err := s.Table.List(ctx, after, pageRows)
		if err != nil {
			return nil, err
		}
		page, more, err := s.sendPage(ctx, page, waiting{}, s.isOld)
		if err != nil || !more {
			return backlogs, err
		}
		last := page[len(page)-1]
		if s.hasBacklog(last) {
			backlogs = append(backlogs, last.Position)
		}
		after = table.Position{Queue: last.Queue, ID: math.MaxInt64}
	}
	return nil, nil
}

// continueFirst sends a page of the first backlog, and puts that behind the others.
func (s sweep) continueFirst(ctx context.Context, backlogs []table.Position) ([]table.Position, error) {
	page, more, err := s.continueQueue(ctx, backlogs[0], waiting{}, s.isOld)
	if more && s.hasBacklog(page[len(page)-1]) {
		backlogs = append(backlogs, page[len(page)-1].Position)
	}
	return backlogs[1:], err
}

func (s sweep) isOld(e table.Entry) bool { return e.ID <= s.lastID }

// hasBacklog reports whether this sweep may go on after a row. Behind rows that wait for their group, only a search may.
func (s sweep) hasBacklog(last table.Entry) bool {
	return s.isOld(last) && !s.isHeld(scope{queue: last.Queue}) && s.searches[last.Queue] == nil
}

// continueQueue is sendPage for the next rows of one queue.
func (s sweep) continueQueue(ctx context.Context, after table.Position, w waiting, may func(table.Entry) bool) ([]table.Entry, bool, error) {
	page, err := s.Table.List(ctx, after, pageRows)
	if err != nil {
		return nil, false, err
	}
	page = slices.DeleteFunc(page, func(e table.Entry) bool { return e.Queue != after.Queue })
	return s.sendPage(ctx, page, w, may)
}

// sendPage sends the rows that may go and wait for no other. It returns those that it has looked at, and whether more may follow.
func (s sweep) sendPage(ctx context.Context, page []table.Entry, w waiting, may func(table.Entry) bool) (_ []table.Entry, more bool, err error) {
	more = len(page) == pageRows
	open := make([]table.Entry, 0, len(page))
	var bytes int64
	for i, e := range page {
		if s.mustWait(e, w, !may(e)) {
			continue
		}
		if bytes += e.Size; len(open) > 0 && bytes > pageBytes {
			page = page[:i]
			more = true
			break
		}
		open = append(open, e)
	}
	if len(open) == 0 {
		return page, more, nil
	}
	rows, err := s.read(ctx, open)
	if err == nil {
		err = s.send(ctx, rows, w)
	}
	return page, more, err
}
