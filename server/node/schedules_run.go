package node

import (
	"errors"
	"slices"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/rendezvous"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/planted"
)

// A run is done when its job has its copies, or when another job has its key. Only then it is counted, and the other nodes
// hear of it. If it fails, this node says nothing, so the next node runs it. Each node tries until one has succeeded.

const (
	runsInFlight = 256         // runs that wait for their key or their copies
	runBatch     = 100         // runs that are started before the timers get their turn again
	runBatchTime = 10          // milliseconds after which they get it anyway
	runTimeout   = 5000        // milliseconds for which a run waits for its key and its copies
	runRetry     = 1000        // milliseconds until a failed run is tried again; doubles up to 8 times that
	runKeyTime   = time.Minute // how long the key of a run stays taken
)

var errRunTimeout = errors.New("the other nodes did not answer in time")

// scheduleRun is a try to add the job of a run. It implements store.Adder.
type scheduleRun struct {
	n        *Node
	sc       *scheduled
	as       store.Schedule // the schedule when the run began
	at       int64          // the time of the run
	upTo     int64          // the time of the last run that it stands for
	deadline int64          // by the node's clock
	id       store.ID       // of its job
	given    store.ID       // the job of the try before, if that was given up
	adder    store.Adder    // that of the job's spec, or nil
	gone     bool           // its job did not wait any more at the deadline

	// These are under the mutex of the schedules.
	first store.ID // the job of the first try, if that waits
	ended bool
	err   error
}

// runSchedules finishes the runs that have ended, and starts some that are due. If more are due, so is the next call.
func (n *Node) runSchedules(now int64) {
	s := &n.schedules
	if s.due.Load() > now {
		return
	}
	n.checkScheduleClock()
	n.giveUpRuns(now)
	n.finishRuns()
	for i := 0; i < runBatch && s.due.Load() <= now && n.clock.Now() < now+runBatchTime; i++ {
		if r := n.takeDueRun(); r != nil {
			r.start()
		}
		n.finishRuns()
	}
}

// takeDueRun returns the run of the first schedule if this node must start it now. Otherwise it plans when this node looks
// again.
func (n *Node) takeDueRun() *scheduleRun {
	s := &n.schedules
	s.mu.Lock()
	defer s.mu.Unlock()
	defer n.noteScheduleDue()
	now, wall := n.clock.Now(), n.clock.System()
	if len(s.queue) == 0 || s.queue[0].due > wall || now < s.since || len(s.running) >= runsInFlight {
		return nil
	}
	sc := s.queue[0]
	waited := int64(n.scheduleRank(sc.Name)) * scheduleStep
	switch {
	case n.ending.Load(): // the job might be left half added
		s.queue.put(sc, wall+scheduleStep)
		return nil
	case sc.next+waited > wall:
		s.queue.put(sc, sc.next+waited)
		return nil
	}
	r := &scheduleRun{n: n, sc: sc, as: sc.Schedule, at: sc.next, upTo: sc.next, deadline: now + runTimeout}
	// A node that is only busy makes each run. After a pause or a failure, one stands for all, so that there is no burst.
	if sc.next < max(s.awake, wall-scheduleLate) || sc.tries > 0 {
		r.upTo = sc.times.Last(time.UnixMilli(sc.next), time.UnixMilli(wall-waited)).UnixMilli()
	}
	s.queue.put(sc, never)
	sc.run, s.running = r, append(s.running, r)
	return r
}

// scheduleRank returns how many nodes with a link come before this one in the order for a schedule.
func (n *Node) scheduleRank(name string) (rank int) {
	self := nodeID(n.ID())
	own := rendezvous.Weight(name, self[:])
	if n.Leaving() {
		own = 0
	}
	n.peers.view.Load().Linked.Each(func(number uint16) bool {
		if id := n.peers.index.ID(number); rendezvous.Weight(name, id[:]) > own {
			rank++
		}
		return true
	})
	return rank
}

// start adds the job.
func (r *scheduleRun) start() {
	n, waits := r.n, false
	text, _ := decodeSchedule(r.as.Text) // it was read when it was planned
	spec, err := n.scheduledJob(text.Add)
	if err == nil {
		if len(spec.Unique) == 0 {
			spec.Unique, spec.For = runKey(r.as.Name, r.at), uint32(runKeyTime/time.Second)
		}
		if spec.Sync == 0 { // also with REPLICATE: no producer could react to a refusal while a node is down
			spec.Sync = uint16(min(int(n.defaultSync.Load()), 1+n.peers.view.Load().Linked.Len()))
		}
		r.adder, spec.Adder = spec.Adder, r
		r.id, waits, err = n.Add(spec, false, &LogPos{})
	}
	if err != nil || !waits {
		r.Added(err)
	} else if r.given == (store.ID{}) {
		n.schedules.mu.Lock()
		r.first = r.id
		n.schedules.mu.Unlock()
		r.cancelIfOvertaken()
	}
}

// cancelIfOvertaken ends a run that still waits for its key, if another node has made it. The key would not prevent a
// second job if it is the schedule's own UNIQUE key, and the first job is done.
func (r *scheduleRun) cancelIfOvertaken() {
	n, cancelled := r.n, false
	n.schedules.mu.Lock()
	id, needless := r.first, r.first != store.ID{} && !r.ended && r.overtaken(r.sc.Ran)
	n.schedules.mu.Unlock()
	if !needless {
		return
	}
	_ = n.apply(n.byHash(id.Hash()), reservation{}, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		if _, added := s.Get(&id); !added {
			_, _, cancelled = s.GiveUp(now, &id, fx)
		}
	})
	if cancelled {
		r.Added(&store.Taken{ID: id})
	}
}

// runKey returns the key for the job of a run. All nodes make the same one, also those of version 0.2.
func runKey(name string, at int64) []byte {
	if planted.Is(planted.SharedRun) {
		at = 0
	}
	const begin = "schedule "
	end := " " + time.UnixMilli(at).UTC().Format(time.RFC3339)
	return []byte(begin + name[:min(len(name), store.MaxKey-len(begin)-len(end))] + end)
}

// Added implements store.Adder. It may be called by any goroutine, and leaves the rest to finishRuns.
func (r *scheduleRun) Added(err error) {
	if r.adder != nil {
		r.adder.Added(err)
	}
	s := &r.n.schedules
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.ended {
		r.ended, r.err, s.ended = true, err, true
		r.n.noteScheduleDue()
	}
}

// giveUpRuns ends the runs that have waited too long.
func (n *Node) giveUpRuns(now int64) {
	s := &n.schedules
	var late []*scheduleRun
	s.mu.Lock()
	for len(s.running) > 0 && s.running[0].deadline <= now && !s.running[0].ended {
		r := s.running[0]
		r.deadline = now + runTimeout // it waits on if the log has no space for giving up
		s.running, late = append(s.running[1:], r), append(late, r)
	}
	n.noteScheduleDue()
	s.mu.Unlock()
	for _, r := range late {
		_, _, ok, err := n.GiveUp(&r.id, &LogPos{})
		switch {
		case err != nil:
		case !ok && !r.gone: // Added is about to be called, unless the job was flushed
			r.gone = true
		case !ok, r.given != store.ID{}:
			r.Added(errRunTimeout)
		default:
			// A node with a copy of the deleted job may have counted the run. So add a job, whatever the others say.
			if r.adder != nil {
				r.adder.Added(errRunTimeout)
			}
			r.given, r.adder = r.id, nil
			r.start()
		}
	}
}

// finishRuns finishes the runs that have their result.
func (n *Node) finishRuns() {
	s := &n.schedules
	var ended []*scheduleRun
	s.mu.Lock()
	if s.ended {
		s.running, s.ended = slices.DeleteFunc(s.running, func(r *scheduleRun) bool {
			if r.ended {
				ended = append(ended, r)
			}
			return r.ended
		}), false
	}
	s.mu.Unlock()
	for _, r := range ended {
		r.finish()
	}
}

// finish counts a run that is done, or plans the next try.
func (r *scheduleRun) finish() {
	err := r.err
	if taken := (*store.Taken)(nil); errors.As(err, &taken) {
		if err = nil; taken.ID == r.given { // a node has not heard yet that this job is deleted
			err = errRunTimeout
		}
	}
	over := err == nil || errors.Is(err, store.ErrMaxLen) // MAXLEN asks for leaving runs out
	if over {
		r.announce(err == nil)
	}
	if first := r.replan(over, err); err != nil && first {
		r.n.onScheduleError(r.as.Name, err)
	}
}

// announce tells the log and the other nodes that the run is over, unless one of them has said so, or the schedule has
// other times by now. If the log has no space, the next node finds the key taken and announces the run.
func (r *scheduleRun) announce(counts bool) {
	n, s := r.n, &r.n.schedules
	s.mu.Lock()
	text, current := r.sc.Text, s.has(r.sc)
	s.mu.Unlock()
	if !current {
		return
	}
	need := reservation{changeSize + len(r.as.Name) + len(text), aof.Urgent}
	_ = n.apply(n.byQueue([]byte(r.as.Name)), need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		switch known := s.ScheduleOf(r.as.Name); {
		case known.Text != text, r.overtaken(known.Ran):
		case counts:
			s.NoteRun(now, known.Name, r.upTo, fx)
		default:
			known.Ran = r.upTo
			s.AmendSchedule(now, known, fx)
		}
	})
}

// overtaken reports whether a last run at a time means that this run is over. It may have been later before the run began,
// if the clock was set back.
func (r *scheduleRun) overtaken(ran int64) bool { return ran != r.as.Ran && ran >= r.at }

// has reports whether a schedule still exists, with the same times. The caller holds the mutex.
func (s *schedules) has(sc *scheduled) bool {
	current, _ := s.byName.Get(sc.Name)
	return current == sc
}

// replan puts the schedule back into the queue. first says that the run had not failed here before.
func (r *scheduleRun) replan(over bool, err error) (first bool) {
	s, sc, wall := &r.n.schedules, r.sc, r.n.clock.System()
	s.mu.Lock()
	defer s.mu.Unlock()
	defer r.n.noteScheduleDue()
	sc.run, first = nil, sc.tries == 0
	switch {
	case !s.has(sc):
	case sc.next != r.at: // it was planned again meanwhile
		s.queue.put(sc, sc.next)
	case over: // but the log had no space for saying so
		sc.Ran = r.upTo
		s.plan(sc, wall, s.awake)
	default:
		s.queue.put(sc, min(wall+runRetry<<min(sc.tries, 3), sc.after(r.at, max(r.at, wall))))
		sc.tries, sc.failure = min(sc.tries, 3)+1, err
	}
	return first
}
