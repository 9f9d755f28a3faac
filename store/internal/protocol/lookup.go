package protocol

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node asks the others which queue has a job before it acts for a user who is limited to some queues. The questions
// and answers change no job; package node keeps track of them, see server/node/lookup/lookup.go.

// QueueOf returns the queue of a job. It also knows a job that is over, as long as it is kept or its key stays taken.
func (s *Shard) QueueOf(id *jobid.ID) (queue string, ok bool) {
	if h := s.Handle(id); h != 0 {
		return s.JobQueue(s.Slot(h)).Name(), true
	}
	if o := s.Keys().Of(*id); o != nil {
		return o.Queue, true
	}
	if f := s.Finished().Find(id); f != nil {
		return f.Job.Queue, true
	}
	return "", false
}

// AnswerQueue answers a LOOKUP, which version 0.4 sends.
//
// Invariant: each question gets an answer, and changes nothing.
func (s *Shard) AnswerQueue(from uint16, m *wire.Lookup, fx *model.Effects) {
	queue, known := s.QueueOf(&m.ID)
	s.send(nodeset.Of(from), &wire.Found{ID: m.ID, Round: m.Round, Known: known, Queue: []byte(queue)}, fx)
}
