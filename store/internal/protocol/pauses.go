package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// PAUSE stops the input or the output of a queue at one node. With bcast, it also writes the queue's entry in the
// replicated table, so it reaches nodes that join or return later.

// maxQueueEntries is how many queues of a shard may have an entry before the commands of clients are refused.
const maxQueueEntries = 1 << 16

// MaySet reports whether a client may say PAUSE bcast or QPURGE bcast for a queue: the error is ErrTooManySettings or
// ErrNoMemory. What other nodes and the AOF say has no such limit, because its client has had its answer.
func (s *Shard) MaySet(name []byte) error {
	switch {
	case s.Table.Settings().Find(settings.KindQueue, string(name)) != nil:
	case s.Table.Settings().Len(settings.KindQueue) >= maxQueueEntries:
		return model.ErrTooManySettings
	case !s.Table.MayGrowSettings() && !s.Queues.KnowsQueue(name):
		return model.ErrNoMemory
	}
	return nil
}

// pauseAll writes a pause for all nodes. It wins against each one that this node knows, whatever the clocks say.
func (s *Shard) pauseAll(now unit.Millis, name []byte, p model.Pause, fx *model.Effects) {
	e := s.Table.Settings().QueueOf(string(name)).Pauses()
	e.Pause = uint8(p)
	e.PausedAt = e.NextPauseAt(now)
	s.writeEntry(e, fx)
}

// onPause applies the pauses of another node, each if it is the latest.
//
// Invariant: the table has a pause only after its queue had it. So a pause that is refused is still new when it comes again.
func (s *Shard) onPause(now unit.Millis, from nodeset.Node, m *wire.Pause, fx *model.Effects) error {
	merged, changed := s.Table.Settings().Merge(settings.FromPause(m))
	if !changed {
		return nil
	}
	e := merged.(*settings.Queue)
	last := s.Table.Settings().QueueOf(string(m.Queue))
	p := s.Queues.OperatorPause(m.Queue)
	if e.PausedAt != last.PausedAt || e.Pause != last.Pause {
		p = model.Pause(e.Pause)
	}
	q, err := s.queueToPause(m.Queue, p != 0 || e.PausedFor != 0)
	if err != nil {
		return err
	}
	s.Table.StoreEntry(e, fx)
	s.relayEntry(now, from, e.Pauses(), fx)
	s.pauseQueue(now, q, p, fx)
	return nil
}

// refusesSupply reports whether the pause of a queue keeps the jobs of other nodes out. A pause of the input at all nodes does not:
// a job that moves adds nothing to the cluster's queue, and consumers at any node must be able to drain it.
func (s *Shard) refusesSupply(q *queues.Queue) bool {
	if q.Pause() != model.PauseIn {
		return q.Pause() != 0
	}
	return model.Pause(s.Table.Settings().QueueOf(q.Name()).Pause) != model.PauseIn
}

// queueToPause returns the queue that gets a pause, and makes it if needed. It is nil if there is nothing to change.
func (s *Shard) queueToPause(name []byte, pauses bool) (*queues.Queue, error) {
	if !pauses && s.Queues.PauseState(name) == 0 {
		return nil, nil
	}
	return s.Queues.Intern(name)
}

// pauseQueue gives a queue that queueToPause has returned a PAUSE, and the pause-tube that the table has.
func (s *Shard) pauseQueue(now unit.Millis, q *queues.Queue, p model.Pause, fx *model.Effects) {
	if q == nil {
		return
	}
	s.Queues.ApplyPause(now, q, p, fx)
	if p&model.PauseIn == 0 {
		s.locating.hurry()
		s.endPauseWaits(now, q)
	}
	s.serveWaiters(now, q, fx)
}

// SetPause sets the pause of a queue. If that makes jobs deliverable, waiting consumers get them. With bcast, it is
// valid for all nodes. It refuses with ErrTooManyQueues, ErrTooManySettings or ErrNoMemory, and changes nothing then.
func (s *Shard) SetPause(now unit.Millis, name []byte, p model.Pause, bcast bool, fx *model.Effects) error {
	if p != 0 && !s.Queues.MayName(name) {
		return model.ErrNoMemory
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

// fallDueInPause handles a job whose wait ends while the input of its queue is paused. If a lease has ended, the try counts now,
// because any holder may be the one that queues the job after the pause.
func (s *Shard) fallDueInPause(now unit.Millis, h jobid.Handle, j *table.Slot, fx *model.Effects) {
	a := s.Queues.AttributesWhenDue(h, j)
	if !a.Uncounted() {
		s.waitForPause(now, h, j, fx)
		return
	}
	failed := *a
	failed.CountFailure()
	if failed.Exhausted() || s.Table.BackoffTime(&failed, failed.Tries()) > 0 {
		s.timeIsUp(now, h, j, fx) // it dies or backs off, so it enters no queue
		return
	}
	s.Queues.NoteOutcome(now, h, queues.Failed)
	s.Table.AddToHistory(now, h, fx, table.CountTimeout)
	a.CountFailure()
	s.backOff(now, h, 1, groupGoesOn, fx) // this tells the other holders that the try has counted
}

// waitForPause stops the timer of a job that is due while its queue is paused in. The job stays due, so after a restart it
// comes here again.
func (s *Shard) waitForPause(now unit.Millis, h jobid.Handle, j *table.Slot, fx *model.Effects) {
	recorded := s.Table.RecordFlags(h)
	backedOff := j.BacksOff()
	d := s.decision(now, h)
	isDue := j.IsOwn() || s.Table.Copies(h) == nil || !d.AsksInVain() // a copy knows that only if it has asked the other holders
	s.Queues.Reschedule(h, func() {
		s.Table.SuspendClock(h, j, isDue)
		s.Table.BecomeIdle(h)
	})
	if backedOff {
		s.Table.JournalStateAndAttributes(h, table.NotAwaited, fx)
	} else if s.Table.RecordFlags(h) != recorded {
		s.Table.JournalState(h, table.NotAwaited, fx)
	}
}

// resumeBatch is how many jobs stop waiting for a pause in one change. It is well below the budget of a Tick, which must also fire their timers.
const resumeBatch = 64

// endPauseWaits starts the timers of some jobs that fell due during a pause, and leaves the rest to tickResuming. Other holders are
// asked first, as always, so the jobs of a backlog take turns.
func (s *Shard) endPauseWaits(now unit.Millis, q *queues.Queue) {
	for range resumeBatch {
		h := s.Table.FirstSuspended(q.Num())
		if h == 0 {
			return
		}
		j := s.Table.Slot(h)
		s.Queues.Reschedule(h, func() {
			if j.IsActive() && s.Table.WaitsForPause(h, j) && !s.Table.Others(h).Empty() {
				j.Retime(s.resumePace.Turn(now) + ownership.AskOwnerBefore + ownership.MaxJitter + s.Table.Jitter())
			}
			s.Table.EndSuspension(h, j)
		})
	}
	if !slices.Contains(s.resuming, q.Name()) {
		s.resuming = append(s.resuming, q.Name())
	}
}

// tickResuming goes on with the next queue whose pause has ended, unless it is paused again.
func (s *Shard) tickResuming(now unit.Millis) {
	if len(s.resuming) == 0 {
		return
	}
	q := s.Queues.Lookup([]byte(s.resuming[0]))
	s.resuming = s.resuming[1:]
	if q != nil && q.Pause()&model.PauseIn == 0 {
		s.endPauseWaits(now, q)
	}
}

// sharePause makes the pause that a queue has only here one for all nodes, if the leader serves the queue now. Otherwise its jobs
// would go to the leader, and be delivered there.
func (s *Shard) sharePause(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	informed := s.Table.View().Role == model.Follower || s.Table.View().Role == model.Leader // of the latest pause for all nodes
	if q.OperatorPause() != 0 && informed && s.Queues.UsedAsList(q) && model.Pause(s.Table.Settings().QueueOf(q.Name()).Pause) != q.OperatorPause() {
		s.pauseAll(now, []byte(q.Name()), q.OperatorPause(), fx)
	}
}
