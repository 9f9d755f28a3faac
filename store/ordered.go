package store

import "slices"

// The jobs of an ORDERED group are delivered by their creation time, so that must be the order of their arrival.

// Errors of commands that would break the order.
var (
	errPriorityInOrder = refusal("the queue is ORDERED, so its jobs have no PRIORITY; use another queue for urgent jobs, or see QGET")
	errPushInOrder     = refusal("the list is ORDERED, so elements are added only behind the others: push at the other end, or see QGET")
	errPopInOrder      = refusal("the list is ORDERED, so its oldest element comes first: pop at the other end, or see QGET")
)

// followGroup makes the next creation time later than those in a group. An earlier leader may have had a clock that is ahead.
func (s *jobTable) followGroup(g *gate, key []byte) {
	if s.newest <= s.lastCtime {
		return
	}
	if grp, found := g.groups.Get(string(key)); found && grp.line.end(true) != 0 {
		s.lastCtime = max(s.lastCtime, s.slots.get(grp.line.end(true)).ctime)
	}
}

// holdPlace keeps the place of a job whose key is being claimed, if its queue is ORDERED. Later jobs of its group wait for it.
func (s *jobTable) holdPlace(now int64, c *claim) {
	if s.rulebook == nil || !s.rulebook.For(c.spec.Queue).Ordered() {
		return
	}
	key := groupOf(c.spec.Attributes)
	if q := s.lookup(c.spec.Queue); q != nil && q.gate != nil {
		s.followGroup(q.gate, key)
	}
	s.lastCtime = max(s.lastCtime+1, now*1e6)
	c.place = s.lastCtime
	c.spec.place = func(j *slot) { j.ctime = c.place }
	if s.gates.places == nil {
		s.gates.places = map[keyName][]int64{}
	}
	name := keyName{c.name.queue, string(key)}
	s.gates.places[name] = append(s.gates.places[name], c.place)
}

// releasePlace ends holdPlace, after the job was added or refused.
func (s *jobTable) releasePlace(c *claim) {
	if c.place == 0 {
		return
	}
	name := keyName{c.name.queue, string(groupOf(c.spec.Attributes))}
	places := s.gates.places[name]
	at, _ := slices.BinarySearch(places, c.place)
	if s.gates.places[name] = slices.Delete(places, at, at+1); len(places) == 1 {
		delete(s.gates.places, name)
	}
	if q := s.names[name.queue]; q != nil && q.gate != nil {
		if grp, found := q.gate.groups.Get(name.key); found {
			s.placeGroup(grp)
		}
	}
}

// awaitsEarlier reports whether an earlier job keeps an ORDERED group from delivering. The group must have queued jobs.
func (s *jobTable) awaitsEarlier(grp *group) bool {
	first := grp.line.end(false)
	if grp.active > 0 || s.slots.standing(first)&isQueued == 0 {
		return true
	}
	if len(s.gates.places) == 0 || grp.gate.queue == nil {
		return false
	}
	places := s.gates.places[keyName{grp.gate.queue.name, grp.key}]
	return len(places) > 0 && places[0] < s.slots.get(first).ctime
}

// checkPush returns an error if a push would put an element in front of others in an ORDERED list.
func (q *queue) checkPush(side Side) error {
	if side != 0 && q.rules().Ordered() && q.live && q.jobs.Len() > 0 && side == q.list.tail.opposite() {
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
func (s *jobTable) CheckPriority(id *ID) error {
	if h := s.index.Find(id); s.lives(id) && s.queues[s.slots.get(h).queue].rules().Ordered() {
		return errPriorityInOrder
	}
	return nil
}
