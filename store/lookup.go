package store

// A node asks the others which queue has a job before it acts for a user who is limited to some queues. The questions
// and answers change no job; package node keeps track of them, see server/node/lookup.go.

// QueueOf returns the queue of a job. It also knows a job that is over, as long as its key stays taken.
func (s *Shard) QueueOf(id *ID) (queue string, ok bool) {
	if h := s.index.find(id); h != 0 {
		return s.queues[s.slots.get(h).queue].name, true
	}
	if o := s.keys.byID[*id]; o != nil {
		return o.queue, true
	}
	return "", false
}

// AskQueue asks nodes which queue has a job. Their answers repeat round. The nodes must know LOOKUP.
func (s *Shard) AskQueue(now int64, to Set, id *ID, round uint8, fx *Effects) {
	s.send(now, to, false, &Message{Kind: MsgLookup, ID: *id, Turn: round}, fx)
}

// AnswerQueue answers a LOOKUP.
func (s *Shard) AnswerQueue(now int64, from uint16, m *Message, fx *Effects) {
	answer := &Message{Kind: MsgFound, ID: m.ID, Turn: m.Turn}
	if queue, ok := s.QueueOf(&m.ID); ok {
		answer.Flags, answer.Queue = FlagKnown, []byte(queue)
	}
	s.send(now, SetOf(from), false, answer, fx)
}

// AskOutcome asks a node whether a job has ended there. It answers with ENDED.
func (s *Shard) AskOutcome(now int64, to uint16, id *ID, fx *Effects) {
	s.sendID(now, SetOf(to), MsgWatch, id, fx)
}
