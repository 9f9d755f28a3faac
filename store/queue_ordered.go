package store

import "github.com/disqo/disqo/store/jobid"

// The jobs of an ORDERED group are delivered by their places, so that must be the order of their arrival.

// Errors of commands that would break the order.
var (
	errPriorityInOrder = refusal("the queue is ORDERED, so its jobs have no PRIORITY; use another queue for urgent jobs, or see QGET")
	errPushInOrder     = refusal("the list is ORDERED, so elements are added only behind the others: push at the other end, or see QGET")
	errPopInOrder      = refusal("the list is ORDERED, so its oldest element comes first: pop at the other end, or see QGET")
)

// followGroup makes the next creation time later than those in a group. An earlier leader may have had a clock that is ahead.
func (s *queueTable) followGroup(g *limiter, key []byte) {
	if s.newest <= s.lastCtime {
		return
	}
	if grp, found := g.groups.Get(string(key)); found && grp.line.end(true) != 0 {
		s.lastCtime = max(s.lastCtime, s.slots.place(grp.line.end(true)))
	}
}

// awaitsEarlier reports whether an earlier job keeps an ORDERED group from delivering. The group must have queued jobs.
func (s *queueTable) awaitsEarlier(grp *group) bool {
	first := grp.line.end(false)
	if grp.active > 0 || s.slots.standing(first)&isQueued == 0 {
		return true
	}
	if len(s.limiters.places) == 0 || grp.limiter.queue == nil {
		return false
	}
	places := s.limiters.places[groupName{grp.limiter.queue.name, grp.key}]
	return len(places) > 0 && places[0] < s.slots.place(first)
}

// checkPush returns an error if a push would put an element in front of others in an ORDERED list.
func (q *queue) checkPush(side Side) error {
	if side.isValid() && q.rules().Ordered() && q.live && q.jobs.Len() > 0 && side == q.list.tail.opposite() {
		return errPushInOrder
	}
	return nil
}

// checkPop returns an error if a pop asks for the newest element of an ORDERED list.
func (q *queue) checkPop(side Side) error {
	if side != 0 && q.rules().Ordered() && q.live && q.jobs.Len() > 0 && side == q.list.tail {
		return errPopInOrder
	}
	return nil
}

// CheckPriority returns an error if a job cannot get another priority.
func (s *queueTable) CheckPriority(id *jobid.ID) error {
	if h := s.index.Find(id); s.lives(id) && s.queues[s.slots.get(h).queue].rules().Ordered() {
		return errPriorityInOrder
	}
	return nil
}

// groupName is the key of a group in its queue.
type groupName struct{ queue, key string }
