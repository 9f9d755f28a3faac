package protocol

import (
	"github.com/disqo/disqo/store/jobid"
)

// A node asks the others which queue has a job before it acts for a user who is limited to some queues. The questions
// and answers change no job. Package server/node/lookup keeps track of them.

// QueueOf returns the queue of a job. It also knows a job that is over, as long as it is kept or its key stays taken.
func (s *Shard) QueueOf(id *jobid.ID) (queue string, ok bool) {
	if h := s.Table.Handle(id); h != 0 {
		return s.Queues.JobQueue(s.Table.Slot(h)).Name(), true
	}
	if o := s.Table.Keys().Of(*id); o != nil {
		return o.Queue(), true
	}
	if f := s.Table.Finished().Find(id); f != nil {
		return f.Job.Queue, true
	}
	return "", false
}
