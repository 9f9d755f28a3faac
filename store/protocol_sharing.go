package store

import "github.com/disqo/disqo/store/nodeset"

// When the leader asks for a queue, a follower hands over its queued jobs. It also shares all others: the leader gets a copy of each
// delayed, leased or dead job, so it can count and kick them. Such jobs keep their owner.
//
// A queue has no index of these jobs. So one walk through the shard serves all queues that the leader has asked for meanwhile, and
// each queue remembers that it needs no further one.

// sharingBatch is how many jobs one step of the walk looks at.
const sharingBatch = 4096

// sharingWalk looks for the jobs that the leader lacks.
type sharingWalk struct {
	queues, next []*queue // of this walk, and of the one after it
	pos          int64
}

func (w *sharingWalk) isDue() bool { return len(w.queues)+len(w.next) > 0 }

// share begins to share the jobs of a queue, and reports whether that is done. PassMisplaced goes on.
func (s *protocol) share(q *queue) (done bool) {
	l := &q.list
	if int(q.refs) == q.countsOf().Jobs[ClassQueued] { // all are handed over
		l.unshared = false
	}
	if l.unshared && !l.sharing {
		l.unshared, l.sharing = false, true
		s.sharing.next = append(s.sharing.next, q)
	}
	return !l.sharing
}

// shareSome takes a step of the walk.
func (s *protocol) shareSome(now int64, fx *Effects) {
	w := &s.sharing
	if len(w.queues) == 0 {
		*w = sharingWalk{queues: w.next}
	}
	shared := 0
	visit := func(h uint32) {
		if s.queues[s.slots.get(h).queue].list.sharing && s.shareJob(now, h, fx) {
			shared++
		}
	}
	for n := 0; n < sharingBatch && w.pos >= 0 && shared < MostGiven && len(fx.Outbox.Buf) < passBytes; n++ {
		w.pos = s.walk(w.pos, 1, visit)
	}
	if w.pos < 0 {
		for _, q := range w.queues {
			q.list.sharing = false
		}
		w.queues = nil
	}
}

// shareJob sends the leader a copy of a job if it needs one from this node, and reports whether it did. A holder leaves that to an
// owner that answers.
func (s *protocol) shareJob(now int64, h uint32, fx *Effects) bool {
	j, leader := s.slots.get(h), s.view.Leader
	switch {
	case j.state == stateQueued, j.state == copyQueued, j.state == stateAcked, s.holders(h).Has(leader):
		return false
	case !j.isOwn() && s.answers(s.slots.copies(h).node), !s.shareWithLeader(h, fx):
		return false
	}
	s.copyToLeader(now, h, fx)
	if j.retry == 0 {
		s.queues[j.queue].leftAt = now // the answer waits for jobs in transit
	} else {
		s.reportBusy(now, h, nodeset.Of(leader), fx)
	}
	return true
}

// resetSharing is called when the leader gathers. That covers the queues that it is known to serve, and no others.
func (s *protocol) resetSharing() {
	for _, q := range s.queues {
		if q != nil {
			q.list.unshared = !s.isList(q)
		}
	}
}
