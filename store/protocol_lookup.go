package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node asks the others which queue has a job before it acts for a user who is limited to some queues. The questions
// and answers change no job; package node keeps track of them, see server/node/lookup/lookup.go.

// QueueOf returns the queue of a job. It also knows a job that is over, as long as it is kept or its key stays taken.
func (s *protocol) QueueOf(id *jobid.ID) (queue string, ok bool) {
	if h := s.index.Find(id); h != 0 {
		return s.queues[s.slots.get(h).queue].name, true
	}
	if o := s.keys.Of(*id); o != nil {
		return o.Queue, true
	}
	if f := s.finished.Find(id); f != nil {
		return f.Job.Queue, true
	}
	return "", false
}

// AskQueue asks nodes which queue has a job. Their answers repeat round.
func (s *protocol) AskQueue(to nodeset.Set, id *jobid.ID, round uint8, fx *Effects) {
	s.send(to, &wire.Lookup{ID: *id, Round: round}, fx)
}

// AnswerQueue answers a LOOKUP.
//
// Invariant: each question gets an answer, and changes nothing.
func (s *protocol) AnswerQueue(from uint16, m *wire.Lookup, fx *Effects) {
	queue, known := s.QueueOf(&m.ID)
	s.send(nodeset.Of(from), &wire.Found{ID: m.ID, Round: m.Round, Known: known, Queue: []byte(queue)}, fx)
}
