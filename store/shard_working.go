package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/planted"
)

// deliverableSince returns when the part of a job's TTL began in which it can be delivered.
func (s *Shard) deliverableSince(h uint32) int64 {
	j := s.slots.get(h)
	created, delay := s.fromClusterTime(j.ctime/1e6), int64(s.jobView(h).Delay)*1000
	if s.predatesClockStep(h) { // its age is unknown, so it counts as young as its id allows
		created = max(created, j.etime-j.id.LeastTTL()*1000)
	}
	if s.generation(h) > 0 { // KICK has put it back
		return max(created+delay, j.etime-j.ttlAfterKick())
	}
	return created + delay
}

// predatesClockStep reports whether the cluster's time may have jumped since a job was added. It does when most nodes restart after their
// clocks were set. Either this node was one of them, or the job seems to have a longer TTL than it was added with.
func (s *Shard) predatesClockStep(h uint32) bool {
	j := s.slots.get(h)
	seemsTooOld := s.revision(h) == 0 && s.generation(h) == 0 && !j.id.AllowsTTL((s.toClusterTime(j.etime)-j.ctime/1e6)/1000)
	return j.ctime <= s.newestUnshifted || seemsTooOld
}

// WorkingOn starts the lease of a job again, and returns its retry time in seconds. A queued job leaves its queue, but
// not an at-most-once job: that was not delivered yet, and would be lost. WorkingOn never brings a delivery forward. It
// refuses with ErrNoJob or ErrTooLate.
//
// token is that of the delivery, or 0. ErrTooLate keeps a broken consumer from holding a job that it
// does not have. The token of the latest delivery proves that it has the job, so it may go on until the TTL ends.
func (s *Shard) WorkingOn(now int64, id *jobid.ID, token int64, fx *Effects) (retry uint32, err error) {
	h := s.index.Find(id)
	if h == 0 {
		return 0, ErrNoJob
	}
	j := s.slots.get(h)
	if j.state == stateAcked || j.state == stateDead {
		return 0, ErrNoJob
	}
	begun := s.deliverableSince(h)
	latest, hasToken := s.tokens[*id]
	proven := hasToken && token >= latest.value
	if life := j.etime - begun; life > 0 && now-begun > life/2 && !proven {
		return 0, ErrTooLate
	}
	if j.retry == 0 || planted.Is(planted.IgnoredWorking) {
		return j.retry, nil
	}
	c := s.slots.copies(h)
	if s.keepRun(h, j); j.state == stateQueued {
		if s.takeFromQueue(now, h, j); c != nil {
			c.flags &^= flagLeaseIntact
		}
	}
	tell := s.renewLease(now, h, j) && c != nil
	if s.isLeaseCounted(h) {
		s.journalStateAndAttributes(h, true, fx)
	} else {
		s.journalState(h, true, fx)
	}
	if tell {
		s.sendLeased(now, h, s.others(h), true, fx)
	}
	return j.retry, nil
}

// renewLease keeps a job out of its queue for another RETRY. It returns false if that has only prolonged a delay, because no consumer
// can have the job yet.
func (s *Shard) renewLease(now int64, h uint32, j *slot) bool {
	c, until := s.slots.copies(h), max(j.qtime, now+j.retryMillis())
	mayBeTakenOver := c != nil && s.endOfDelay(j) <= now && now < s.rejoinedAt // this node was away when the delay ended
	stillDelayed := j.state == stateDelayed && !mayBeTakenOver
	if j.state == stateWaitRepl || stillDelayed {
		s.reschedule(h, func() { j.prolong(until) })
		return false
	}
	c.preferClient()
	s.reschedule(h, func() {
		if j.backsOff() {
			s.becomeBackingOff(h, until, s.slots.attributes(h).restsGroup())
		} else {
			s.becomeLeased(h, until)
		}
	})
	return true
}
