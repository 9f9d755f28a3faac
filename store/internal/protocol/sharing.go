package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// When the leader asks for a queue, a follower hands over its queued jobs. It also shares all others: the leader gets a copy of each
// delayed, leased or dead job, so it can count and kick them. Such jobs keep their owner.
//
// A queue has no index of these jobs. So one walk through the shard serves all queues that the leader has asked for meanwhile, and
// each queue remembers that it needs no further one.

// sharingBatch is how many jobs one step of the walk looks at.
const sharingBatch = 4096

// sharingWalk looks for the jobs that the leader lacks.
type sharingWalk struct {
	queues, next []*queues.Queue // of this walk, and of the one after it
	pos          int64
}

func (w *sharingWalk) isDue() bool { return len(w.queues)+len(w.next) > 0 }

// share begins to share the jobs of a queue, and reports whether that is done. PassMisplaced goes on.
func (s *Shard) share(q *queues.Queue) (done bool) {
	if q.BeginSharing() {
		s.sharing.next = append(s.sharing.next, q)
	}
	return !q.IsSharing()
}

// shareSome takes a step of the walk.
func (s *Shard) shareSome(now int64, fx *model.Effects) {
	w := &s.sharing
	if len(w.queues) == 0 {
		*w = sharingWalk{queues: w.next}
	}
	shared := 0
	visit := func(h uint32) {
		if s.JobQueue(s.Slot(h)).IsSharing() && s.shareJob(now, h, fx) {
			shared++
		}
	}
	for n := 0; n < sharingBatch && w.pos >= 0 && shared < MaxGiven && len(fx.Outbox.Buf) < passBytes; n++ {
		w.pos = s.Walk(w.pos, 1, visit)
	}
	if w.pos < 0 {
		for _, q := range w.queues {
			q.EndSharing()
		}
		w.queues = nil
	}
}

// shareJob sends the leader a copy of a job if it needs one from this node, and reports whether it did. A holder leaves that to an
// owner that answers.
func (s *Shard) shareJob(now int64, h uint32, fx *model.Effects) bool {
	j, leader := s.Slot(h), s.View().Leader
	switch {
	case j.State() == table.StateQueued, j.State() == table.CopyQueued, j.State() == table.StateAcked, s.Holders(h).Has(leader):
		return false
	case !j.IsOwn() && s.answers(s.Copies(h).Node()), !s.shareWithLeader(h, fx):
		return false
	}
	s.copyToLeader(now, h, fx)
	if j.Retry() == 0 {
		s.JobQueue(j).NoteGiven(now) // the answer waits for jobs in transit
	} else {
		s.reportBusy(now, h, nodeset.Of(leader), fx)
	}
	return true
}
