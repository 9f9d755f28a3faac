package store

import (
	"github.com/disqo/disqo/store/wire"
)

// A node asks the others which queue has a job before it acts for a user who is limited to some queues. The questions
// and answers change no job; package node keeps track of them, see server/node/lookup.go.

// QueueOf returns the queue of a job. It also knows a job that is over, as long as it is kept or its key stays taken.
func (s *Shard) QueueOf(id *ID) (queue string, ok bool) {
	if h := s.index.Find(id); h != 0 {
		return s.queues[s.slots.get(h).queue].name, true
	}
	if o := s.keys.byID[*id]; o != nil {
		return o.queue, true
	}
	if f := s.finished.find(id); f != nil {
		return f.Job.Queue, true
	}
	return "", false
}

// AskQueue asks nodes which queue has a job. Their answers repeat round.
func (s *Shard) AskQueue(to Set, id *ID, round uint8, fx *Effects) {
	s.send(to, &wire.Lookup{ID: *id, Round: round}, fx)
}

// AnswerQueue answers a LOOKUP.
func (s *Shard) AnswerQueue(from uint16, m *wire.Lookup, fx *Effects) {
	queue, known := s.QueueOf(&m.ID)
	s.send(SetOf(from), &wire.Found{ID: m.ID, Round: m.Round, Known: known, Queue: []byte(queue)}, fx)
}
