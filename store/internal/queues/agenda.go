package queues

import (
	"cmp"
	"math"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/model"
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
	phase model.State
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

// PhaseOf returns the state of a job at its owner, as far as this node knows. Active means that a consumer has it, and it may be Delayed.
func (s *Registry) PhaseOf(h uint32) model.State { return s.Slot(h).State().InCluster() }

// DueTime returns when the lease or the delay of an active job ends at its owner, in milliseconds.
func (s *Registry) DueTime(h uint32) int64 {
	switch j, c := s.Slot(h), s.Copies(h); {
	// The clock of a copy has a jitter, but all holders know when the DELAY began.
	case j.State() == table.CopyDelayed, j.State() == table.StateDelayed && s.hasClockOfCopy(h):
		return s.EndOfDelay(j)
	case !j.IsOwn() && c.Location() == table.LocationLeased:
		return c.Until()
	default:
		return j.Due()
	}
}

// copyLagMax is how much later than its DELAY the clock of a copy may end, in milliseconds. Each copy of a copy adds up to two jitters.
const copyLagMax = 16 * table.MaxJitter

// hasClockOfCopy reports whether the owner of a delayed job may have its time from a copy. That lag outlasts the adoption, because
// handovers and the AOF pass on only the time. A job that is later still has been postponed.
func (s *Registry) hasClockOfCopy(h uint32) bool {
	j := s.Slot(h)
	if s.Copies(h) == nil || !j.HasDelay() {
		return false
	}
	lag := j.Due() - s.EndOfDelay(j)
	return s.IsAdopted(h) || 0 < lag && lag <= copyLagMax
}

// updateAgenda is called after each change of a job.
func (s *Registry) updateAgenda(h uint32) {
	s.leaveAgenda(h)
	j, history := s.Slot(h), s.History(h)
	a := appointment{section: section{j.Queue(), s.PhaseOf(h)}, tie: j.Created(), h: h}
	if history != nil {
		a.tie = history.ChangedAt
	}
	switch {
	case a.phase == model.Delayed:
		a.at = s.DueTime(h)
	case a.phase == model.Dead && history != nil:
		a.at = history.ChangedAt / 1e6
	case a.phase == model.Dead:
		a.at = s.ViewOf(s.Attributes(h)).DiedAt
	case a.phase != model.Active:
		return
	}
	s.agenda.byJob[h] = a
	if a.phase != model.Active {
		s.agenda.order.Set(a)
	}
	s.agenda.counts[a.section]++
	s.AccountJobs(appointmentCost)
}

// leaveAgenda takes a job out of the agenda, if it is there.
func (s *Registry) leaveAgenda(h uint32) {
	a, listed := s.agenda.byJob[h]
	if !listed {
		return
	}
	delete(s.agenda.byJob, h)
	if a.phase != model.Active {
		s.agenda.order.Delete(a)
	}
	s.agenda.counts[a.section]--
	if s.agenda.counts[a.section] == 0 {
		delete(s.agenda.counts, a.section)
	}
	s.AccountJobs(-appointmentCost)
}

// BuildAgenda adds up to n further jobs to the agenda, and reports whether it is complete. First and Inventory need that.
func (s *Registry) BuildAgenda(n int) (complete bool) {
	if s.agenda == nil {
		order := tree.New(appointment.before)
		s.agenda = &agenda{order: order, byJob: map[uint32]appointment{}, counts: map[section]int{}}
	}
	if s.agenda.builtTo >= 0 {
		s.agenda.builtTo = s.Walk(s.agenda.builtTo, n, s.updateAgenda)
	}
	return s.agenda.builtTo < 0
}

// First returns the job of a queue that is the first to leave a phase: Queued, Delayed or Dead. It is nil if there is none.
func (s *Registry) First(name []byte, phase model.State) (first *model.Job) {
	switch q := s.Lookup(name); {
	case q == nil:
	case phase == model.Queued && s.Len(name) > 0:
		h, _ := q.jobs.Min()
		first = s.JobView(h)
	case s.agenda != nil:
		from := appointment{section: section{q.num, phase}, at: math.MinInt64}
		s.agenda.order.Ascend(from, func(a appointment) bool {
			if a.section == from.section {
				first = s.JobView(a.h)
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
func (s *Registry) Inventory(now int64, name []byte) (in Inventory) {
	q := s.Lookup(name)
	if q == nil {
		return in
	}
	in.Queued, in.Blocked, in.Paused = s.Len(name), q.waiters.len, q.pause&model.PauseOut != 0
	if q.live && q.jobs.urgent != nil {
		in.Urgent = q.jobs.urgent.Len()
	}
	if a := s.agenda; a != nil {
		in.Leased, in.Delayed, in.Dead = a.counts[section{q.num, model.Active}], a.counts[section{q.num, model.Delayed}], a.counts[section{q.num, model.Dead}]
	}
	if in.Paused {
		e := s.Settings().QueueOf(q.name)
		in.PausedFor, in.PauseLeft = e.PausedFor, max(0, e.PauseEnd()-s.ToClusterTime(now))
	}
	return in
}
