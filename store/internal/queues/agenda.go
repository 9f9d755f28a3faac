package queues

import (
	"cmp"
	"math"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// The agenda has the jobs that are outside their queues: the delayed ones by their time, the dead ones in the order of their death, and
// the number of leased ones. It includes the copies of this node, so a new leader need not own these jobs first. It is derived from the
// jobs, and a shard keeps it only after a command has needed it.
type agenda struct {
	order  tree.Of[appointment] // without the leased jobs
	byJob  map[jobid.Handle]appointment
	counts map[section]int
	built  model.Cursor // how far BuildAgenda is
}

// section has the jobs of a queue in one phase.
type section struct {
	queue uint32
	phase model.State
}

// appointment is the place of a job in the agenda.
type appointment struct {
	section
	at    unit.Millis // when it is due, or has died, in milliseconds
	order unit.Nanos
	h     jobid.Handle
}

// appointmentCost is what Used counts for a job in the agenda, in bytes.
const appointmentCost = 112

func (a appointment) before(b appointment) bool {
	return cmp.Or(
		cmp.Compare(a.queue, b.queue), cmp.Compare(a.phase, b.phase), cmp.Compare(a.at, b.at), cmp.Compare(a.order, b.order), cmp.Compare(a.h, b.h),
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
func (s *Registry) PhaseOf(h jobid.Handle) model.State { return s.table.Slot(h).State().InCluster() }

// DueTime returns when the lease or the delay of an active job ends at its owner, in milliseconds.
func (s *Registry) DueTime(h jobid.Handle) unit.Millis {
	j := s.table.Slot(h)
	c := s.table.Copies(h)
	switch {
	// The clock of a copy has a jitter, but all holders know when the DELAY began.
	case j.State() == jobstate.CopyDelayed, j.State() == jobstate.Delayed && s.hasClockOfCopy(h):
		return s.table.EndOfDelay(j)
	case !j.IsOwn() && c.Location() == ownership.OnLease:
		return c.Until()
	default:
		return j.Due()
	}
}

// copyLagMax is how much later than its DELAY the clock of a copy may end, in milliseconds. Each copy of a copy adds up to two jitters.
const copyLagMax = 16 * ownership.MaxJitter

// hasClockOfCopy reports whether the owner of a delayed job may have its time from a copy. That lag outlasts the adoption, because
// handovers and the AOF pass on only the time. A job that is later still has been postponed.
func (s *Registry) hasClockOfCopy(h jobid.Handle) bool {
	j := s.table.Slot(h)
	if s.table.Copies(h) == nil || !j.HasDelay() {
		return false
	}
	lag := j.Due() - s.table.EndOfDelay(j)
	return s.table.IsAdopted(h) || 0 < lag && lag <= copyLagMax
}

// updateAgenda is called after each change of a job.
func (s *Registry) updateAgenda(h jobid.Handle) {
	s.leaveAgenda(h)
	j := s.table.Slot(h)
	history := s.table.History(h)
	a := appointment{section: section{j.Queue(), s.PhaseOf(h)}, order: j.Created(), h: h}
	if history != nil {
		a.order = history.ChangedAt
	}
	switch {
	case a.phase == model.Delayed:
		a.at = s.DueTime(h)
	case a.phase == model.Dead && history != nil:
		a.at = history.ChangedAt.Millis()
	case a.phase == model.Dead:
		a.at = s.table.Attributes(h).DiedAt()
	case a.phase != model.Active:
		return
	}
	s.agenda.byJob[h] = a
	if a.phase != model.Active {
		s.agenda.order.Set(a)
	}
	s.agenda.counts[a.section]++
	s.table.AccountJobs(appointmentCost)
}

// leaveAgenda takes a job out of the agenda, if it is there.
func (s *Registry) leaveAgenda(h jobid.Handle) {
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
	s.table.AccountJobs(-appointmentCost)
}

// BuildAgenda adds up to n further jobs to the agenda, and reports whether it is complete. First and Inventory need that.
func (s *Registry) BuildAgenda(n int) (complete bool) {
	if s.agenda == nil {
		order := tree.New(appointment.before)
		s.agenda = &agenda{order: order, byJob: map[jobid.Handle]appointment{}, counts: map[section]int{}}
	}
	for h := range s.table.Walk(s.agenda.built.For(n)) {
		s.updateAgenda(h)
	}
	return s.agenda.built.Done()
}

// First returns the job of a queue that is the first to leave a phase: Queued, Delayed or Dead. It is nil if there is none.
func (s *Registry) First(name []byte, phase model.State) (first *model.Job) {
	switch q := s.Lookup(name); {
	case q == nil:
	case phase == model.Queued && s.Len(name) > 0:
		h, _ := q.jobs.Min()
		first = s.table.JobView(h)
	case s.agenda != nil:
		from := appointment{section: section{q.num, phase}, at: math.MinInt64}
		s.agenda.order.Ascend(from, func(a appointment) bool {
			if a.section == from.section {
				first = s.table.JobView(a.h)
			}
			return false
		})
	}
	return first
}

// Inventory counts the jobs of a queue.
func (s *Registry) Inventory(now unit.Millis, name []byte) (in model.Inventory) {
	q := s.Lookup(name)
	if q == nil {
		return in
	}
	in.Queued = s.Len(name)
	in.Inherited = int(q.inherited.Queued)
	in.Blocked = q.waiters.len
	in.Paused = q.pause&model.PauseOut != 0
	if q.live && q.jobs.urgent != nil {
		in.Urgent = q.jobs.urgent.Len()
	}
	if a := s.agenda; a != nil {
		in.Leased = a.counts[section{q.num, model.Active}]
		in.Delayed = a.counts[section{q.num, model.Delayed}]
		in.Dead = a.counts[section{q.num, model.Dead}]
	}
	if in.Paused {
		e := s.table.Settings().QueueOf(q.name)
		in.PausedFor = e.PausedFor
		in.PauseLeft = max(0, e.PauseEnd()-s.table.ToClusterTime(now))
	}
	return in
}
