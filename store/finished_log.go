package store

import (
	"github.com/disqo/disqo/store/wire"
)

// The note of a finished job:
//
//	form 1 | the job as FINISHED has it, with the time at which it is dropped in place of the time that is left
//	form 1 | id 24, if it was dropped
//
// When a job ends, its body is in the log already. So its note has none, and keeps the segment of that record alive. Only
// Rewrite and jobs from other nodes write the body.

// The forms of the note.
const (
	finishedWhole    = 0
	finishedBodiless = 1 // an earlier record of the job has the body
	finishedDropped  = 2
)

// finishedFixed is about the size of the note without the texts and the holders.
const finishedFixed = noteHead + 200

// recordSize is what liveBytes counts for a finished job.
func (f *finishedJob) recordSize() int64 {
	size := finishedFixed + holdersSize(f.Job.Repl)
	for _, n := range f.lengths() {
		size += n
	}
	return int64(size)
}

// FinishedSize returns the size of the record that ReceiveFinished writes.
func FinishedSize(m *wire.Finished) int {
	return int((&finishedJob{Finished: *m, attributes: *m.Attributes}).recordSize())
}

// logFinished writes the note of a finished job. If the log does not have its body, a note without one is left to Rewrite.
func (s *jobTable) logFinished(f *finishedJob, withBody bool, fx *Effects) {
	if s.segment == 0 || !withBody && !s.inLog(f.recordedIn) {
		return
	}
	m, attributes, form := f.Finished, f.attributes, byte(finishedWhole)
	if withBody {
		s.moveRecord(&f.recordedIn, s.segment, f.recordSize())
	} else {
		m.Job.Body, form = nil, finishedBodiless
	}
	m.Attributes, attributes.DiedAt = &attributes, s.logTime(attributes.DiedAt)
	m.Job.Created, m.End.At, m.End.Left = max(0, m.Job.Created-s.shift*1e6), s.logTime(m.End.At), s.logTime(f.until)
	fx.Journal.Buf, _ = wire.Append(append(appendNote(fx.Journal.Buf, f.ID.Hash(), noteFinished), form), &m, sender{s})
	fx.Journal.end()
	fx.Journal.Awaited = true
}

func (s *jobTable) logDroppedFinished(f *finishedJob, fx *Effects) {
	if s.segment != 0 && s.inLog(f.recordedIn) {
		fx.Journal.Buf = append(append(appendNote(fx.Journal.Buf, f.ID.Hash(), noteFinished), finishedDropped), f.ID[:]...)
		fx.Journal.end()
	}
}

// rewriteFinished is Rewrite for the finished jobs. pos counts from finishedPositions.
func (s *jobTable) rewriteFinished(pos int64, n int, below uint32, fits func(int64) bool, fx *Effects) (next int64) {
	for all := s.finished.places(); pos-finishedPositions < int64(len(all)); pos++ {
		f := all[pos-finishedPositions]
		old := f != nil && f.recordedIn < below
		if n--; n < 0 || old && !fits(f.recordSize()) {
			return pos
		}
		if old {
			s.logFinished(f, true, fx)
		}
	}
	return queuePositions
}

// decodeFinished reads the note of a finished job.
func (r *record) decodeFinished(note []byte, index NodeIndex) error {
	switch {
	case len(note) == 1+len(ID{}) && note[0] == finishedDropped:
		r.flags, r.id = finishedDropped, ID(note[1:])
		return nil
	case len(note) == 0 || note[0] > finishedBodiless:
		return wire.Corrupt("a finished job in %d bytes", len(note))
	}
	e, err := wire.Decode(wire.KindFinished, note[1:], index)
	if err != nil {
		return err
	}
	r.flags, r.id, r.finished = note[0], e.ID, e.Message.(*wire.Finished)
	r.queue, r.holders, r.until = []byte(r.finished.Job.Queue), r.finished.Holders, r.finished.End.Left
	return nil
}

// replayFinished reads the note of a finished job. One without a body is ignored if the segment with the body is gone: then a
// later note has all of the job, or has dropped it.
func (s *jobTable) replayFinished(r *record) {
	old, m, segment := s.finished.find(&r.id), r.finished, s.segment
	if old != nil {
		s.forgetFinished(old)
	}
	switch h := s.index.Find(&r.id); {
	case r.flags == finishedDropped:
		return
	case r.flags == finishedWhole:
	case old != nil:
		m.Job.Body, segment = old.Job.Body, old.recordedIn
	case s.lives(&r.id):
		m.Job.Body, segment = s.jobView(h).Body, s.slots.recordedIn(h)
	default:
		return
	}
	f := s.addFinished(m, r.until)
	s.moveRecord(&f.recordedIn, segment, f.recordSize())
}

// settleFinished converts the times of the finished jobs to this node's clock, and forgets those whose time is over.
func (s *jobTable) settleFinished(now int64) {
	for _, f := range s.finished.places() {
		if f != nil && s.shift != 0 {
			s.unlistFinished(f)
			f.Job.Created, f.attributes.DiedAt = max(0, f.Job.Created+s.shift*1e6), s.nodeTime(f.attributes.DiedAt)
			f.End.At, f.until = s.nodeTime(f.End.At), s.nodeTime(f.until)
			s.listFinished(f)
		}
		if f != nil && f.until <= now {
			s.forgetFinished(f)
		}
	}
}
