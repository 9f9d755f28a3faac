package queues

import (
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unit"
)

// Removal is the work that is left when many jobs have been detached from a queue. The Removals of a shard take turns; protocol/list_removals.go
// has their steps.
type Removal struct {
	queue  string
	number uint32
	jobs   []jobid.Handle // some may have left the Removal since
	done   bool

	Uninformed  []jobid.ID // deleted jobs whose holders have yet to be told
	Last        jobid.ID   // the job that was deleted last
	ConfirmedIn uint64     // when this step begins, the holders have confirmed all so far

	Awaited   *replacement.Replacement // its command has added jobs, which must be safe first; may be nil
	HeldUntil unit.Millis              // how long the steps wait for that, in milliseconds
	Withheld  *replacement.Replacement // has the jobs that were deleted before nevertheless; may be nil

	PurgedUntil unit.Nanos // KEEP keeps no job that was added until then, because of a QPURGE; in nanoseconds

	Expired *Expired // nil if a command has detached the jobs
}

// Expired is what a Removal knows about the expiry of its list.
type Expired struct {
	Stamp   unit.Millis // of the time that has passed
	Heard   nodeset.Set // nodes that were gathered, and knew of no later change
	Renewed bool        // another node has named one
}

// Queue returns the name of the queue, which may not exist any more.
func (r *Removal) Queue() string { return r.queue }

// Len returns how many jobs are left to delete, at most.
func (r *Removal) Len() int { return len(r.jobs) }

// IsDone reports whether all jobs are deleted, and the holders that keep up have confirmed that.
func (r *Removal) IsDone() bool { return r.done }

// removals has the Removals of a shard. It is zero while there is none.
type removals struct {
	turns    []*Removal            // the next one first
	turnAt   unit.Millis           // in milliseconds
	byNumber map[uint32]*Removal   // those that are not done
	byQueue  map[string][]*Removal // the same
	numbered uint32
	detached detachedJobs
}

// The time between two turns, in milliseconds.
const (
	removalTurn = 2   // commands get the shard about half of the time
	idleTurn    = 100 // if only Withheld jobs are left
)

func (s *Registry) newRemoval(now unit.Millis, queue string) *Removal {
	x := &s.removals
	if x.byNumber == nil {
		x.byNumber = map[uint32]*Removal{}
		x.byQueue = map[string][]*Removal{}
	}
	x.numbered++
	r := &Removal{queue: queue, number: x.numbered, HeldUntil: now + stepWait}
	x.byQueue[queue] = append(x.byQueue[queue], r)
	x.byNumber[r.number] = r
	x.turns = append(x.turns, r)
	x.turnAt = now + 1
	return r
}

// HasRemovals reports whether some Removal is not done.
func (s *Registry) HasRemovals() bool { return s.removals.byNumber != nil }

// RemovalsOf returns the Removals of a queue that are not done. The result is valid until the next change.
func (s *Registry) RemovalsOf(queue string) []*Removal { return s.removals.byQueue[queue] }

// AppendRemovals appends the Removals of some queues that are not done.
func (s *Registry) AppendRemovals(to []*Removal, among func(queue string) bool) []*Removal {
	for _, r := range s.removals.turns {
		if !r.IsDone() && among(r.queue) {
			to = append(to, r)
		}
	}
	return to
}

// NextRemovalTurn returns when TakeRemovalTurns is due, in milliseconds; 0: never.
func (s *Registry) NextRemovalTurn() unit.Millis { return s.removals.turnAt }

// TakeRemovalTurns takes one step if the other nodes are ready for it. It calls turn for the next Removals, which returns how much of the
// step's jobs it has used.
func (s *Registry) TakeRemovalTurns(now unit.Millis, turn func(r *Removal, jobs int) (used int)) {
	x := &s.removals
	x.turnAt = now + removalTurn
	if !s.MayStep(now) {
		return
	}
	s.BeginStep()
	for left, jobs := len(x.turns), s.JobsPerStep(); left > 0 && jobs > 0; left-- {
		r := x.turns[0]
		jobs -= max(1, turn(r, jobs))
		x.turns[0] = nil
		x.turns = x.turns[1:]
		if !r.IsDone() || r.Withheld != nil {
			x.turns = append(x.turns, r)
		}
	}
	s.EndStep(now)
	if len(x.turns) == 0 {
		*x = removals{}
	} else if len(x.byNumber) == 0 {
		*x = removals{turns: x.turns, turnAt: now + idleTurn}
	}
}

// NextDetached takes the next job from the list of a Removal, and returns it; 0 if it has left the Removal.
func (s *Registry) NextDetached(r *Removal) jobid.Handle {
	if r.Len()%expectedJobs == 0 {
		s.expectRemovals(nil, r.jobs[:expectedJobs])
	}
	h := r.jobs[0]
	r.jobs = r.jobs[1:]
	if s.removals.detached.of(h) != r.number {
		return 0
	}
	return h
}

// EndRemoval makes a Removal done, in its turn.
func (s *Registry) EndRemoval(r *Removal) {
	x := &s.removals
	r.end()
	delete(x.byNumber, r.number)
	x.byQueue[r.queue] = slices.DeleteFunc(x.byQueue[r.queue], (*Removal).IsDone)
	if len(x.byQueue[r.queue]) == 0 {
		delete(x.byQueue, r.queue)
	}
}

func (r *Removal) end() {
	r.jobs = nil
	r.Uninformed = nil
	r.done = true
}

// clear is called when the shard drops all its jobs.
func (x *removals) clear() {
	for _, r := range x.turns {
		r.end()
	}
	*x = removals{}
}

// NextRemovalStep returns when the timers go on with a Removal; 0 if all are done.
func (s *Registry) NextRemovalStep() unit.Millis {
	if !s.HasRemovals() {
		return 0
	}
	return s.removals.turnAt
}
