package store

import (
	"cmp"
	"math"

	"github.com/disqo/disqo/store/internal/tree"
)

// The agenda has the jobs that are outside their queues: the delayed ones by their time, the dead ones in the order of their death, and
// the number of leased ones. It includes the copies of this node, so a new leader need not own these jobs first. It is derived from the
// jobs, and a shard keeps it only after a command has needed it.
type agenda struct {
	order   tree.Of[appointment] // without the leased jobs
	byJob   map[uint32]appointment
	counts  map[section]int
	builtTo int64 // the position where BuildAgenda goes on; -1: it is done
}

// section has the jobs of a queue in one phase.
type section struct {
	queue uint32
	phase State
}

// appointment is the place of a job in the agenda.
type appointment struct {
	section
	at  int64 // when it is due, or has died, in milliseconds
	tie int64
	h   uint32
}

// appointmentCost is what Used counts for a job in the agenda, in bytes.
const appointmentCost = 112

func (a appointment) before(b appointment) bool {
	return cmp.Or(
		cmp.Compare(a.queue, b.queue), cmp.Compare(a.phase, b.phase), cmp.Compare(a.at, b.at), cmp.Compare(a.tie, b.tie), cmp.Compare(a.h, b.h),
	) < 0
}

// cost returns what Used counts for an agenda, which may be nil.
func (a *agenda) cost() int64 {
	if a == nil {
		return 0
	}
	return appointmentCost * int64(len(a.byJob))
}

// phaseOf returns the state of a job at its owner, as far as this node knows. Active means that a consumer has it, and it may be Delayed.
func (s *queueTable) phaseOf(h uint32) State { return s.slots.get(h).state.inCluster() }

// dueTime returns when the lease or the delay of an active job ends at its owner, in milliseconds.
func (s *queueTable) dueTime(h uint32) int64 {
	switch j, c := s.slots.get(h), s.slots.copies(h); {
	case j.state == copyDelayed: // the retry clock of a copy has a jitter, but all holders know when the DELAY began
		return s.endOfDelay(j)
	case !j.isOwn() && c.location == locationLeased:
		return c.until
	default:
		return j.qtime
	}
}

// endOfDelay returns when the DELAY that a job was added with ends, in milliseconds.
func (s *queueTable) endOfDelay(j *slot) int64 {
	return s.fromClusterTime(j.ctime/1e6) + int64(s.delayOf(j))*1000
}

// updateAgenda is called after each change of a job.
func (s *queueTable) updateAgenda(h uint32) {
	s.leaveAgenda(h)
	j, history := s.slots.get(h), s.slots.history(h)
	a := appointment{section: section{j.queue, s.phaseOf(h)}, tie: j.ctime, h: h}
	if history != nil {
		a.tie = history.ChangedAt
	}
	switch {
	case a.phase == Delayed:
		a.at = s.dueTime(h)
	case a.phase == Dead && history != nil:
		a.at = history.ChangedAt / 1e6
	case a.phase == Dead:
		a.at = s.slots.attributes(h).view(&s.arena).DiedAt
	case a.phase != Active:
		return
	}
	if s.agenda.byJob[h] = a; a.phase != Active {
		s.agenda.order.Set(a)
	}
	s.agenda.counts[a.section]++
	s.used += appointmentCost
}

// leaveAgenda takes a job out of the agenda, if it is there.
func (s *queueTable) leaveAgenda(h uint32) {
	a, listed := s.agenda.byJob[h]
	if !listed {
		return
	}
	if delete(s.agenda.byJob, h); a.phase != Active {
		s.agenda.order.Delete(a)
	}
	if s.agenda.counts[a.section]--; s.agenda.counts[a.section] == 0 {
		delete(s.agenda.counts, a.section)
	}
	s.used -= appointmentCost
}

// BuildAgenda adds up to n further jobs to the agenda, and reports whether it is complete. First and Inventory need that.
func (s *queueTable) BuildAgenda(n int) (complete bool) {
	if s.agenda == nil {
		order := tree.New(appointment.before)
		s.agenda = &agenda{order: order, byJob: map[uint32]appointment{}, counts: map[section]int{}}
	}
	if s.agenda.builtTo >= 0 {
		s.agenda.builtTo = s.walk(s.agenda.builtTo, n, s.updateAgenda)
	}
	return s.agenda.builtTo < 0
}

// First returns the job of a queue that is the first to leave a phase: Queued, Delayed or Dead. It is nil if there is none.
func (s *queueTable) First(name []byte, phase State) (first *Job) {
	switch q := s.lookup(name); {
	case q == nil:
	case phase == Queued && s.Len(name) > 0:
		h, _ := q.jobs.Min()
		first = s.jobView(h)
	case s.agenda != nil:
		from := appointment{section: section{q.num, phase}, at: math.MinInt64}
		s.agenda.order.Ascend(from, func(a appointment) bool {
			if a.section == from.section {
				first = s.jobView(a.h)
			}
			return false
		})
	}
	return first
}

// Inventory has the numbers of a queue's jobs by phase.
type Inventory struct {
	Queued, Urgent        int    // in the queue of this node; urgent jobs come before the default priority
	Leased, Delayed, Dead int    // that this node holds
	Blocked               int    // consumers that wait here
	Paused                bool   // the output
	PausedFor             uint32 // seconds; 0 unless the pause ends by itself
	PauseLeft             int64  // milliseconds
}

// Inventory counts the jobs of a queue.
func (s *queueTable) Inventory(now int64, name []byte) (in Inventory) {
	q := s.lookup(name)
	if q == nil {
		return in
	}
	in.Queued, in.Blocked, in.Paused = s.Len(name), q.waiters.len, q.pause&PauseOut != 0
	if q.live && q.jobs.urgent != nil {
		in.Urgent = q.jobs.urgent.Len()
	}
	if a := s.agenda; a != nil {
		in.Leased, in.Delayed, in.Dead = a.counts[section{q.num, Active}], a.counts[section{q.num, Delayed}], a.counts[section{q.num, Dead}]
	}
	if in.Paused {
		e := s.settings.QueueOf(q.name)
		in.PausedFor, in.PauseLeft = e.PausedFor, max(0, e.PauseEnd()-s.toClusterTime(now))
	}
	return in
}
