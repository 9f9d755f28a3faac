package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// When a node starts, it passes each record of its AOF to Replay, and then calls Settle until the shard is ready.

// Replay applies a record that is in segment. From the first call until Settle ends, nothing else may be done to the
// shard. New queues count against the quota. Replay keeps no reference to rec. Errors wrap ErrCorrupt, or are ErrFull
// and ErrTooManyQueues.
func (s *Shard) Replay(rec []byte, segment uint32) error {
	var r record.Record
	if err := r.Decode(rec, s.Limits().Nodes); err != nil {
		return err
	}
	s.BeginReplay(segment)
	defer s.Detach()
	switch r.Kind {
	case record.KindPut:
		return s.replayPut(&r)
	case record.KindState:
		return s.replayState(&r)
	case record.KindDel:
		if !planted.Is(planted.Resurrect) {
			s.ReplayDel(&r.ID)
		}
	case record.KindQueue:
		return s.ReplayQueue(&r)
	case record.KindFlush:
		s.ReplayFlush(r.Low, r.High)
	case record.KindList:
		s.ReplayList(&r)
	case record.KindExpiry:
		s.ReplayExpiry(&r)
	case record.KindYield:
		s.ReplayYield(&r)
	case record.KindHistory:
		if s.Lives(&r.ID) {
			s.SetHistory(s.Handle(&r.ID), r.History)
		}
		if r.History.PrecedesDelivery() {
			s.ReplaySigns(&r.ID, jobkind.Signs{Put: true})
		}
	case record.KindScore:
		if s.Lives(&r.ID) {
			s.SetScore(s.Handle(&r.ID), r.Score)
			s.ReplaySigns(&r.ID, jobkind.Signs{Scored: true})
		}
	default:
		s.ReplayNote(&r)
	}
	return nil
}

func (s *Shard) replayPut(r *record.Record) error {
	j := &r.Job
	if model.State(j.State) == model.Dead && !table.IsDead(generationOf(r.Attributes)) {
		return wire.Corrupt("job %s is dead, but its attributes do not say so", j.ID)
	}
	if s.Full() {
		return model.ErrFull
	}
	s.ReplayDel(&j.ID)
	q, err := s.Intern(r.Queue)
	if err != nil {
		return err
	}
	h, slot := s.NewFromRecord(q.Num(), r)
	if r.Attributes != nil {
		s.SetAttributes(h, r.Attributes)
	}
	if !r.Holders.Empty() {
		s.ReplayHolders(h, r)
	}
	s.ReplayDelivery(h, r.Attributes != nil && r.Attributes.LeaseCounted)
	s.InsertJob(h, slot, q)
	s.NoteRecord(h)
	return nil
}

func (s *Shard) replayState(r *record.Record) error {
	h := s.Handle(&r.ID)
	if h == 0 {
		return nil
	}
	state, generation := model.State(r.Job.State), s.Generation(h)
	if r.Attributes != nil {
		generation = r.Attributes.Generation
	}
	if state == model.Dead && !table.IsDead(generation) {
		return wire.Corrupt("job %s is dead, of generation %d", r.ID, generation)
	}
	j := s.Slot(h)
	s.RecountBody(j, state)
	counted, backingOff := s.IsLeaseCounted(h), j.BacksOff()
	if r.Attributes != nil {
		backingOff = table.BacksOff(r.Attributes)
	}
	shared := !r.Holders.Empty() || s.Copies(h) != nil
	s.Reschedule(h, func() {
		j.ReplayState(r, shared, backingOff)
		if !r.Holders.Empty() {
			s.ReplayHolders(h, r)
		} else {
			s.ReplayFlags(h, r.Flags)
		}
		if r.Attributes != nil {
			s.SetAttributes(h, r.Attributes)
			counted = r.Attributes.LeaseCounted
		}
		s.ReplayDelivery(h, counted)
	})
	return nil
}
