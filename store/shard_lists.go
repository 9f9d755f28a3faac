package store

// These methods do what the list commands of clients ask for.

// Push adds jobs to one list, all of them or none, and then serves its waiting consumers. With existing, it adds them
// only if a job is queued. It returns the length of the list, and for how many jobs the producer must wait.
//
// Unlike a job of Add, an element is queued before its copies exist, so all commands see the whole push at once. Only
// the answer waits: the Adder is told when an element has its copies, is gone, or no other node takes one.
func (s *Shard) Push(now int64, specs []Spec, existing bool, fx *Effects) (length, waiting int, err error) {
	name := specs[0].Queue
	if existing && s.Len(name) == 0 {
		return 0, 0, nil
	}
	if len(specs) > 1 {
		if err := s.admitAll(now, specs); err != nil {
			return 0, 0, err
		}
	}
	var q *queue
	for i := range specs {
		if s.observer != nil {
			s.observer.Adds(specs[i])
		}
		var waits bool
		if q, waits, err = s.add(now, &specs[i], fx); err != nil {
			s.undoPush(now, specs[:i], fx)
			return 0, 0, err
		}
		if waits {
			waiting++
		}
	}
	length = q.jobs.Len()
	s.serveWaiters(now, q, fx)
	return length, waiting, nil
}

// admitAll refuses a push that fits only in part, before it adds anything. Taking elements back would leave them as finished jobs
// under KEEP, and would also delete those of another attempt at the push.
func (s *Shard) admitAll(now int64, specs []Spec) error {
	load := Load{Jobs: int64(len(specs))}
	for i := range specs {
		load.Bytes += int64(len(specs[i].Body))
	}
	return s.PreparePush(now, specs[0].Queue, load, specs[0].Unheld)
}

// PreparePush returns why a push to a list would be refused. If it would not, the queue exists from now on. more is what the list
// gets, and unheld is as in Spec.
func (s *Shard) PreparePush(now int64, name []byte, more, unheld Load) error {
	q, err := s.intern(name)
	if err != nil {
		return err
	}
	if s.makeLive(q, now); q.pause&PauseIn != 0 {
		return ErrPaused
	}
	grows := more.Jobs > 0 || more.Bytes > 0
	if q.ruled != nil && grows {
		return s.checkQuotas(q, nil, more, unheld)
	}
	return nil
}

// undoPush removes the first elements of a push that has failed. Nobody has seen them.
func (s *Shard) undoPush(now int64, added []Spec, fx *Effects) {
	for i := range added {
		h := s.index.Find(&added[i].ID)
		delete(s.adders, h)
		s.discard(now, h, fx)
	}
}

// Remove deletes the job at a position of a list, which counts from the given end. The position must exist. total is how
// many jobs the command deletes. Only a very large one is paced: a steady stream of small ones must not fall behind.
func (s *Shard) Remove(now int64, name []byte, side Side, at, total int, fx *Effects) {
	q := s.lookup(name)
	if side.OfSet() {
		s.removeJob(now, q, q.jobs.set.at(side, at), total, fx)
		return
	}
	h, _ := q.jobs.GetAt(q.inOrder(side, at))
	s.removeJob(now, q, h, total, fx)
}

// removeJob is Remove for a certain job.
func (s *Shard) removeJob(now int64, q *queue, h uint32, total int, fx *Effects) {
	if total > paceBurst {
		s.purgeJob(now, h, q, Purgeable, fx)
		return
	}
	s.countEvent(q, EventPurged)
	s.discard(now, h, fx)
}

// SetExpiry sets when a list expires, in milliseconds; 0: never. It does nothing if the list has no queued job.
func (s *Shard) SetExpiry(now int64, name []byte, at int64, fx *Effects) {
	if s.Len(name) > 0 {
		s.Touch(name)
		s.changeExpiry(now, s.lookup(name), at, fx)
	}
}

// ExpireLists deletes up to n jobs of lists whose time has come, and reports whether more are due. It spares jobs that were
// added after that time, on the other side of a partition.
func (s *Shard) ExpireLists(now int64, n int, fx *Effects) (more bool) {
	for ; s.expiries.next != 0 && s.expiries.next <= now && s.view.Role.decides(); n-- {
		if n <= 0 {
			return true
		}
		q, _ := s.expiries.lists.Min()
		e := q.list.expiry
		if !q.live || e.spared >= q.jobs.Len() {
			if s.view.Gathering {
				s.expiries.hold(q)
			} else {
				s.changeExpiry(now, q, 0, fx)
			}
			continue
		}
		if h, _ := q.jobs.GetAt(e.spared); s.slots.get(h).added()/1e6 <= max(s.toClusterTime(e.at), e.stamp) {
			s.expireJob(now, h, q, fx)
		} else {
			e.spared++
		}
	}
	return false
}
