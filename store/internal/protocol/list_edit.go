package protocol

import (
	"cmp"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// LINSERT, LSET and RENAME put jobs into the middle of a list.
//
// A queue is ordered by creation time and then by id, at all holders, in the AOF, and in earlier versions. So the position
// of a job is a number of 128 bits: its place (table/places.go), and the rank in its id. A new job gets a position between those of
// its neighbours. If there is none, the neighbours are moved apart (Spread).

// Insert adds one element in a gap of a list. It gets the priority of the job beside it. crowded says that it was not added: call
// Spread first.
func (s *Shard) Insert(now int64, spec *model.Spec, g queues.Gap, fx *model.Effects) (waits, crowded bool, err error) {
	q := s.Lookup(spec.Queue)
	if err := q.CheckInsert(); err != nil {
		return false, false, err
	}
	neighbour, ok := s.PlaceInGap(q, g, spec)
	if !ok {
		return false, true, nil
	}
	waits, err = s.addBeside(now, q, neighbour, spec, fx)
	return waits, false, err
}

// Set replaces the element at a position, which counts from the left and must exist.
func (s *Shard) Set(now int64, spec *model.Spec, at int, fx *model.Effects) (waits bool, err error) {
	q := s.Lookup(spec.Queue)
	h := q.At(model.Left, at)
	var successor jobid.ID
	spec.Place = func(added uint32) {
		s.Slot(added).SetPosition(s.PositionOf(h))
		successor = *s.Slot(added).ID()
	}
	spec.Unheld = spec.Unheld.Plus(model.Load{Jobs: -1, Bytes: -int64(s.Slot(h).BodyLen())}) // for quotas, the old one is gone
	if waits, err = s.addBeside(now, q, h, spec, fx); err == nil {
		s.CountEvent(q, queues.EventPurged)
		s.noteReplaced(now, s.Slot(h).ID(), &successor, spec.Body)
		s.discard(now, h, fx)
	}
	return waits, err
}

// addBeside adds an element that has a place, with the priority of a job. No consumer waits, unless the queue is paused or
// has a limiter.
func (s *Shard) addBeside(now int64, q *queues.Queue, h uint32, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	if p := s.Priority(h); p != wire.DefaultPriority {
		own := *cmp.Or(spec.Attributes, &wire.Attributes{})
		own.Priority, spec.Attributes = p, &own
	}
	s.FixTail(q, fx)
	spec.Side = q.FilledAt()
	_, waits, err = s.add(now, spec, fx)
	return waits, err
}

// ShiftJob moves a queued job to another position in its list. m has no sides. Pauses do not count.
func (s *Shard) ShiftJob(now int64, m *model.Move, shift *queues.Shift, fx *model.Effects) error {
	q, err := s.target(m.To)
	if err == nil {
		s.RecordList(q, fx)
		shiftJob(now, s, s, s.Handle(&shift.ID), q, m, func(j *table.Slot) { j.SetPosition(shift.To) }, fx)
	}
	return err
}

// RenameNext moves the next n jobs of a Snapshot to another list, where they keep their positions. That list gets the direction of theirs
// with the first job of the Move, which has no sides. Pauses do not count.
func RenameNext(now int64, from, to *Shard, m *model.Move, p *queues.Snapshot, n int, fx *model.Effects) error {
	for range n {
		h := from.TakeFirst(p)
		if h == 0 {
			continue
		}
		q, err := to.target(m.To)
		if err != nil {
			return err
		}
		to.MakeLive(q, now)
		if source := from.JobQueue(from.Slot(h)); m.Moved.IsZero() {
			from.FixTail(source, fx)
			if to.CopyDirection(q, source, fx) {
				to.announceTurn(now, q, fx)
			}
		}
		if q.Len() > 0 {
			to.RecordList(q, fx)
		}
		place, rank := from.PlaceOf(h), from.Slot(h).ID().Rank()
		shiftJob(now, from, to, h, q, m, func(j *table.Slot) { j.SetPlaceAndRank(place, rank) }, fx)
	}
	return nil
}

func shiftJob(now int64, from, to *Shard, h uint32, q *queues.Queue, m *model.Move, place func(*table.Slot), fx *model.Effects) {
	to.NoteForeign(from.PlaceOf(h) + 1)
	relocate(now, from, to, h, q, m, place, fx)
	to.serveWaiters(now, q, fx)
}
