package queues

import (
	"cmp"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// VerifyCounts checks, without visiting any job, what the queues and the shard count, that no queue has both
// deliverable jobs and waiting consumers, and the list of queues with waiting consumers. It allocates nothing unless it
// finds something.
func (s *Registry) VerifyCounts() error {
	live := 0
	named := 0
	refs := 0
	queued := 0
	waited := 0
	least := int64(0)
	for num, q := range s.queues {
		if q == nil {
			continue
		}
		if err := s.verifyQueue(uint32(num), q); err != nil {
			return err
		}
		named++
		refs += int(q.refs)
		least += QueueBytes(len(q.name))
		if q.live {
			live++
			queued += q.jobs.Len()
		}
		if q.waiters.len > 0 {
			waited++
		}
	}
	switch jobs := s.table.SlotsInUse(); {
	case named != len(s.names) || named+len(s.freeQueues) != len(s.queues):
		return table.Broken("%d queues, %d names, %d free of %d places", named, len(s.names), len(s.freeQueues), len(s.queues))
	case live != s.liveQueues:
		return table.Broken("%d queues are live, %d are counted", live, s.liveQueues)
	case refs != jobs:
		return table.Broken("%d jobs, the queues count %d", jobs, refs)
	case queued > jobs:
		return table.Broken("%d jobs, %d queued", jobs, queued)
	}
	return cmp.Or(s.table.VerifyTotals(least), s.verifyWaited(waited))
}

// recount has the sums over all jobs.
type recount struct {
	*table.Recount

	refs, bytes, popped, heldBack []int // by queue
	classes                       [][model.NumJobClasses]int
	leased, deadHere, served      []int             // by queue
	locating                      []int32           // by queue
	inherited                     []model.Inherited // by queue
	scarce                        []scarceCounts    // by queue
	resting                       int
}

// all returns the number of jobs of each class.
func (r *recount) all() (sum [model.NumJobClasses]int) {
	for _, of := range r.classes {
		for k, n := range of {
			sum[k] += n
		}
	}
	return sum
}

// VerifyStructure checks what must be true even if the AOF was wrong about the jobs. other is how many bytes the protocol uses.
func (s *Registry) VerifyStructure(now unit.Millis, other int64) error {
	if err := s.VerifyCounts(); err != nil {
		return err
	}
	ofTable, err := s.table.VerifyJobs(now, func(num uint32) bool { return int(num) < len(s.queues) && s.queues[num] != nil })
	if err != nil {
		return err
	}
	n := len(s.queues)
	sum := &recount{refs: make([]int, n), classes: make([][model.NumJobClasses]int, n), leased: make([]int, n), deadHere: make([]int, n), Recount: ofTable}
	sum.locating = make([]int32, n)
	sum.inherited = make([]model.Inherited, n)
	sum.served = make([]int, n)
	sum.scarce = make([]scarceCounts, n)
	sum.bytes = make([]int, n)
	sum.popped = make([]int, n)
	sum.heldBack = make([]int, n)
	sum.AddUsage(model.Usage{Other: other})
	for h := range s.table.Handles {
		s.recountJob(h, sum)
	}
	if err := s.verifyQueues(sum); err != nil {
		return err
	}
	if err := s.verifySums(sum); err != nil {
		return err
	}
	return cmp.Or(s.verifyScarce(sum.scarce), s.verifyLimiters())
}

// verifyScarce compares the counts of scarce jobs with those that were found in each queue.
func (s *Registry) verifyScarce(found []scarceCounts) error {
	var all scarceCounts
	for num, q := range s.queues {
		if q != nil && q.scarce != found[num] {
			return table.Broken("%q has %v scarce jobs, and counts %v", q.name, found[num], q.scarce)
		}
		for i, jobs := range found[num] {
			all[i] += jobs
		}
	}
	if all != s.scarce {
		return table.Broken("the queues have %v scarce jobs, and %v are counted", all, s.scarce)
	}
	return nil
}

// recountJob adds a job to the sums of its queue.
func (s *Registry) recountJob(h jobid.Handle, sum *recount) {
	j := s.table.Slot(h)
	c := s.table.Copies(h)
	sum.refs[j.Queue()]++
	class := s.table.Class(h)
	if s.IsDetached(h) && j.State() == jobstate.Queued {
		class = model.ClassAcked
	}
	if class != model.ClassAcked {
		sum.bytes[j.Queue()] += int(j.BodyLen())
	}
	if s.table.StandingOf(h) != 0 {
		sum.AddUsage(model.Usage{Jobs: standingCost})
	}
	if j.LeaderServes() {
		sum.served[j.Queue()]++
	}
	if copies := s.table.Counted(h).Copies; copies >= 1 && copies <= model.ScarceCopies {
		sum.scarce[j.Queue()][copies-1]++
	}
	if j.State() == jobstate.Locating {
		sum.locating[j.Queue()]++
	}
	sum.classes[j.Queue()][class]++
	if s.table.IsHeldBack(h, j) {
		sum.heldBack[j.Queue()]++
	}
	if j.WithConsumer() {
		sum.leased[j.Queue()]++
		if s.table.KindOf(h, j).IsPopped() {
			sum.popped[j.Queue()]++
		}
	}
	if a := s.table.Attributes(h); a != nil && a.IsCountedDead() {
		sum.deadHere[j.Queue()]++
	}
	if c != nil && j.IsActive() && c.Phase() == ownership.Resting {
		sum.resting++
	}
	if c != nil && j.IsActive() && c.IsSuccessor() {
		addInherited(&sum.inherited[j.Queue()], j, 1)
	}
}

// verifySums compares what the shard counts with the sums.
func (s *Registry) verifySums(sum *recount) error {
	sum.AddUsage(model.Usage{Jobs: s.agenda.cost(), Queues: s.limiterBytes()})
	switch {
	case !memory.ListsFree(s.freeQueues, len(s.queues), func(i int) bool { return s.queues[i] == nil }):
		return table.Broken("the free places of queues are not %v", s.freeQueues)
	case sum.resting != s.resting:
		return table.Broken("%d copies rest, %d are counted", sum.resting, s.resting)
	case sum.all() != s.Counts().Jobs:
		return table.Broken("the jobs of all queues are counted as %v, and are %v", s.Counts().Jobs, sum.all())
	}
	return s.table.VerifySums(sum.Recount)
}

// VerifyStates checks that the fields of each job agree. The structure must be right.
func (s *Registry) VerifyStates() error {
	hashes := make([]uint16, len(s.queues))
	for num, q := range s.queues {
		if q != nil {
			hashes[num] = jobid.Hash16([]byte(q.name))
		}
	}
	for h := range s.table.Handles {
		if err := s.table.VerifyState(h, hashes); err != nil {
			return err
		}
	}
	return nil
}
