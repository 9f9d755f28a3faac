package store

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// PAUSE stops the input or the output of a queue at one node. With bcast, it also writes the queue's entry in the
// replicated table, so it reaches nodes that join or return later.

// maxQueueEntries is how many queues of a shard may have an entry before the commands of clients are refused.
const maxQueueEntries = 1 << 16

// MaySet reports whether a client may say PAUSE bcast or QPURGE bcast for a queue: the error is ErrTooManySettings or
// ErrNoMemory. What other nodes and the AOF say has no such limit, because its client has had its answer.
func (s *protocol) MaySet(name []byte) error {
	switch {
	case s.settings.Find(settings.KindQueue, string(name)) != nil:
	case s.settings.Len(settings.KindQueue) >= maxQueueEntries:
		return ErrTooManySettings
	case !s.mayGrow(s.usage.Settings) && !s.hasQueue(name):
		return ErrNoMemory
	}
	return nil
}

// pauseAll writes a pause for all nodes. It wins against each one that this node knows, whatever the clocks say.
func (s *protocol) pauseAll(now int64, name []byte, p Pause, fx *Effects) {
	e := s.settings.QueueOf(string(name)).Pauses()
	e.Pause, e.PausedAt = uint8(p), e.NextPauseAt(now)
	s.writeEntry(e, fx)
}

// onPause applies the pauses of another node, each if it is the latest.
//
// Invariant: the table has a pause only after its queue had it. So a pause that is refused is still new when it comes again.
func (s *protocol) onPause(now int64, m *wire.Pause, fx *Effects) error {
	merged, changed := s.settings.Merge(settings.FromPause(m))
	if !changed {
		return nil
	}
	e, last, p := merged.(*settings.Queue), s.settings.QueueOf(string(m.Queue)), s.OperatorPause(m.Queue)
	if e.PausedAt != last.PausedAt || e.Pause != last.Pause {
		p = Pause(e.Pause)
	}
	q, err := s.queueToPause(m.Queue, p != 0 || e.PausedFor != 0)
	if err != nil {
		return err
	}
	s.storeEntry(e, fx)
	s.pauseQueue(now, q, p, fx)
	return nil
}

// refusesImports reports whether the pause of a queue keeps the jobs of other nodes out. A pause of the input at all nodes does not:
// a job that moves adds nothing to the cluster's queue, and consumers at any node must be able to drain it.
func (s *protocol) refusesImports(q *queue) bool {
	if q.pause != PauseIn {
		return q.pause != 0
	}
	return Pause(s.settings.QueueOf(q.name).Pause) != PauseIn
}

// queueToPause returns the queue that gets a pause, and makes it if needed. It is nil if there is nothing to change.
func (s *protocol) queueToPause(name []byte, pauses bool) (*queue, error) {
	if !pauses && s.PauseState(name) == 0 {
		return nil, nil
	}
	return s.intern(name)
}

// pauseQueue gives a queue that queueToPause has returned a PAUSE, and the pause-tube that the table has.
func (s *protocol) pauseQueue(now int64, q *queue, p Pause, fx *Effects) {
	if q == nil {
		return
	}
	s.makeLive(q, now)
	changed := q.operatorPause != p
	q.setPauses(p, s.settings.QueueOf(q.name).PausedFor != 0)
	s.touched.touch(q.num)
	if changed {
		s.journalQueue(q, fx)
	}
	s.askAgain(q)
	if p&PauseIn == 0 {
		s.endPauseWaits(now, q)
	}
	s.serveWaiters(now, q, fx)
}

// SetPause sets the pause of a queue. If that makes jobs deliverable, waiting consumers get them. With bcast, it is
// valid for all nodes. It refuses with ErrTooManyQueues, ErrTooManySettings or ErrNoMemory, and changes nothing then.
func (s *protocol) SetPause(now int64, name []byte, p Pause, bcast bool, fx *Effects) error {
	if p != 0 && !s.MayName(name) {
		return ErrNoMemory
	}
	if bcast {
		if err := s.MaySet(name); err != nil {
			return err
		}
	}
	q, err := s.queueToPause(name, p != 0)
	if err != nil {
		return err
	}
	if bcast {
		s.pauseAll(now, name, p, fx)
	}
	s.pauseQueue(now, q, p, fx)
	return nil
}

// fallDueInPause is timeIsUp while the input of the job's queue is paused. If a lease has ended, the try counts now, because any holder
// may be the one that queues the job after the pause.
func (s *protocol) fallDueInPause(now int64, h uint32, j *slot, fx *Effects) {
	a := s.slots.attributes(h)
	if !a.uncounted() {
		s.waitForPause(h, j, fx)
		return
	}
	failed := *a
	if failed.countFailure(); failed.exhausted() || s.backoffTime(&failed, failed.tries) > 0 {
		s.timeIsUp(now, h, j, fx) // it dies or backs off, so it enters no queue
		return
	}
	s.noteOutcome(now, h, false)
	s.addToHistory(now, h, fx, countTimeout)
	a.countFailure()
	s.backOff(now, h, 1, false, fx) // this tells the other holders that the try has counted
}

// waitForPause stops the timer of a job that is due while its queue is paused in. The job stays due, so after a restart it
// comes here again.
func (s *protocol) waitForPause(h uint32, j *slot, fx *Effects) {
	if s.slots.paused == nil {
		s.slots.paused = map[uint32]map[uint32]int64{}
	}
	if s.slots.paused[j.queue] == nil {
		s.slots.paused[j.queue] = map[uint32]int64{}
	}
	recorded, backedOff := s.recordFlags(h), j.backsOff()
	s.reschedule(h, func() {
		s.slots.paused[j.queue][h] = j.qtime
		s.becomeIdle(h)
	})
	if backedOff {
		s.journalStateAndAttributes(h, false, fx)
	} else if s.recordFlags(h) != recorded {
		s.journalState(h, false, fx)
	}
}

// endPauseWaits starts the timers of the jobs that fell due during a pause. Other holders are asked first, as always.
func (s *protocol) endPauseWaits(now int64, q *queue) {
	s.hurryLocating()
	waiting := s.slots.paused[q.num]
	for _, h := range slices.Sorted(maps.Keys(waiting)) {
		j := s.slots.get(h)
		s.reschedule(h, func() {
			if j.isActive() && s.slots.waitsForPause(h, j) && !s.others(h).Empty() {
				j.retime(now + askOneBefore + maxJitter + s.jitter())
			}
			delete(waiting, h)
		})
	}
	delete(s.slots.paused, q.num)
}

// sharePause makes the pause that a queue has only here one for all nodes, if the leader serves the queue now. Otherwise its jobs
// would go to the leader, and be delivered there.
func (s *protocol) sharePause(now int64, q *queue, fx *Effects) {
	informed := s.view.Role == Follower || s.view.Role == Leader // of the latest pause for all nodes
	if q.operatorPause != 0 && informed && s.isList(q) && Pause(s.settings.QueueOf(q.name).Pause) != q.operatorPause {
		s.pauseAll(now, []byte(q.name), q.operatorPause, fx)
	}
}
