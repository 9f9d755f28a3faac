package queues

import (
	"cmp"
	"math"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/line"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// The nodes of a cluster add up their statistics. Several nodes hold a job, but only one of them must count it:
//
//	queued, delayed   the node that has the job in its queue, or will queue it after the delay
//	leased            the node whose consumer has the job
//	dead              all holders keep a dead job the same way, so CountsDead chooses one of them
//
// If that node is gone, the job's first successor counts it until a node has it again; see protocol/owner_takeover.go.

// countStandby adds n to the counts that depend on the copies of an active job.
func (s *Registry) countStandby(h jobid.Handle, j *table.Slot, c *table.Copies, n int) {
	if c.Phase() == ownership.Resting {
		s.resting += n
	}
	if c.IsSuccessor() {
		in := &s.queues[j.Queue()].inherited
		addInherited(in, j, n)
		in.Retrying += s.table.MarkRetrying(h, n > 0 && j.BacksOff() && s.table.HasFailed(h))
	}
}

// InheritedClass returns the class that an ownerless job had at the node that is gone.
func InheritedClass(j *table.Slot) model.Class {
	switch j.State() {
	case jobstate.CopyLeased:
		return model.ClassActive
	case jobstate.CopyDelayed, jobstate.CopyBackingOff:
		return model.ClassDelayed
	}
	return model.ClassQueued
}

// CountsDead reports whether this node counts a dead job for the cluster. Of the holders that take part, all choose the
// same one, and a different one for each job. A holder that has denied having a copy takes no part.
func (s *Registry) CountsDead(h jobid.Handle, takingPart nodeset.Set) bool {
	first := true
	rivals := s.table.Others(h)
	if c := s.table.Copies(h); c != nil && !c.Is(table.FlagSpreading) {
		rivals = rivals.Minus(s.table.Pending(h))
	}
	rivals.And(takingPart).Each(func(n nodeset.Node) bool {
		first = !model.GreaterFor(s.table.Limits().Nodes.ID(n), s.table.Limits().Nodes.ID(nodeset.Self), s.table.Slot(h).ID())
		return first
	})
	return first
}

// jobIsDead is a value of the argument dead.
const jobIsDead = true

// countDead brings Queue.deadHere up to date. dead says whether the job is dead. It may be called again for the same
// job.
func (s *Registry) countDead(h jobid.Handle, dead bool) {
	a := s.table.Attributes(h)
	if a == nil {
		return
	}
	here := dead && s.CountsDead(h, s.counting)
	if here == a.IsCountedDead() {
		return
	}
	a.SetCountedDead(here)
	q := s.queues[s.table.Slot(h).Queue()]
	s.touched.touch(q.num)
	if here {
		q.deadHere++
	} else {
		q.deadHere--
	}
}

// CountDeadWith says which other nodes count dead jobs for the cluster.
func (s *Registry) CountDeadWith(others nodeset.Set, cursor *model.Cursor) {
	s.counting = others
	if s.counts.Jobs[model.ClassDead] == 0 {
		cursor.Finish()
		return
	}
	for h := range s.table.Walk(cursor) {
		s.recountDead(h)
	}
}

// recountDead is called when another holder may have to count a job.
func (s *Registry) recountDead(h jobid.Handle) {
	if s.table.Slot(h).State() == jobstate.Dead {
		s.countDead(h, jobIsDead)
	}
}

// ClusterShare counts the jobs of a queue so that the sum over all nodes has each job once. The leader counts all leased, delayed and
// dead jobs of a queue that it serves. Each node counts its own of any other queue, so that statistics move no jobs.
func (s *Registry) ClusterShare(now unit.Millis, name []byte, leads bool) model.Inventory {
	in := s.Inventory(now, name)
	q := s.Lookup(name)
	switch {
	case q == nil, s.table.View().Role == model.Standalone:
	case q.limiter == nil && !s.IsList(now, name):
		in.Leased = int(q.leased) + int(q.inherited.Leased)
		in.Dead = int(q.deadHere)
		in.Delayed = q.countsOf().Jobs[model.ClassDelayed] + int(q.inherited.Delayed)
	case !leads:
		in.Leased = 0
		in.Delayed = 0
		in.Dead = 0
	}
	return in
}

func (s *Registry) stat(now unit.Millis, q *Queue) model.QueueStat {
	st := model.QueueStat{
		Name: q.name, At: s.table.ToClusterTime(now), Live: q.live, Sorted: q.IsSet(), Created: q.ctime, Active: q.atime, Blocked: q.waiters.len, Pause: q.pause,
		Rate: q.supply.rate(now), Counts: q.countsOf(), Leased: int(q.leased), DeadHere: int(q.deadHere), Supplied: q.supplied,
		Retrying: int(q.retrying), Inherited: q.inherited, Held: q.held(), HasQuota: q.Rules().HasQuota(),
		Obstacle: cmp.Or(s.obstacleOf(now, q), s.obstacleOfDueJobs(q)),
		Memory:   s.table.MemoryOf(q.num, q.name).Total(), Elements: int(q.list.elements),
	}
	if q.Rules().HasGroups() {
		st.Groups = q.limiter.occupied
	}
	if q.jobs != nil {
		st.Len = q.jobs.Len()
		if st.Len > q.jobs.members && !st.Sorted { // a member may be meant to wait
			st.Oldest = min(s.oldestIn(q.jobs.usual), s.oldestIn(q.jobs.special))
		}
	}
	if q.supply != nil {
		for _, g := range q.supply.givers {
			if now-g.at <= giverLasts {
				st.From = st.From.With(g.node)
			}
		}
	}
	return st
}

// Stat returns the statistics of a live queue. If all is set, it also finds one that ScanQueues finds with all.
func (s *Registry) Stat(now unit.Millis, name []byte, all bool) (model.QueueStat, bool) {
	if q := s.Lookup(name); q.isShown(all) {
		return s.stat(now, q), true
	}
	return model.QueueStat{}, false
}

// QueueMemory returns the memory of a queue at this node, in constant time.
func (s *Registry) QueueMemory(name []byte) model.QueueMemory {
	if q := s.Lookup(name); q != nil {
		return s.table.MemoryOf(q.num, q.name)
	}
	return s.table.MemoryOfDropped(name)
}

// ScanQueueMemory calls yield with the memory of the queues at up to n positions. The positions are those of ScanQueues.
func (s *Registry) ScanQueueMemory(pos int64, n int, yield func(model.QueueMemory)) (next int64, visited int) {
	for ; pos < int64(len(s.queues)); pos, visited = pos+1, visited+1 {
		if visited == n {
			return pos, visited
		}
		if q := s.queues[pos]; q != nil {
			yield(s.table.MemoryOf(q.num, q.name))
		}
	}
	return -1, visited
}

// replacementsMax is how many replacements at the head of a line oldestIn looks at.
const replacementsMax = 256

// oldestIn returns the earliest time from which the age of a job in a line counts. The line is ordered by place, and may be nil. A replacement
// has the place of its predecessor, but not its age, so older jobs may stand behind it.
func (s *Registry) oldestIn(l *line.Line) unit.Nanos {
	oldest := unit.Nanos(math.MaxInt64)
	if l == nil {
		return oldest
	}
	left := replacementsMax
	for h := range l.Scan {
		if !s.mayBeReplacement(h) {
			return min(oldest, s.unmirroredPlace(h))
		}
		due := s.table.ToClusterTime(s.table.EndOfDelay(s.table.Slot(h))).Nanos()
		oldest = min(oldest, max(s.table.PlaceOf(h), min(due, s.table.Added(h)))) // after an import, only due is still known
		left--
		if left == 0 {
			break
		}
	}
	return oldest
}

// mayBeReplacement reports whether a job looks as if REPLACE has given it an earlier place. So does an imported one with a key and a delay.
func (s *Registry) mayBeReplacement(h jobid.Handle) bool {
	j := s.table.Slot(h)
	return j.HasDelay() && s.table.Added(h) > j.Created() && s.table.Keys().Of(*j.ID()) != nil
}

// unmirroredPlace returns the time from which the age of a job counts. An element that an import has mirrored would seem years old.
func (s *Registry) unmirroredPlace(h jobid.Handle) unit.Nanos {
	place := s.table.PlaceOf(h)
	if original := model.Mirror(place); original <= s.table.Added(h) {
		return max(place, original)
	}
	return place
}

func addInherited(in *model.Inherited, j *table.Slot, n int) {
	switch InheritedClass(j) {
	case model.ClassQueued:
		in.Queued += int32(n)
	case model.ClassDelayed:
		in.Delayed += int32(n)
	default:
		in.Leased += int32(n)
	}
}
