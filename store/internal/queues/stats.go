package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// The nodes of a cluster add up their statistics. Several nodes hold a job, but only one of them must count it:
//
//	queued, delayed   the node that has the job in its queue, or will queue it after the delay
//	leased            the node whose consumer has the job
//	dead              all holders keep a dead job the same way, so CountsDead chooses one of them
//
// If that node is gone, the job's first successor counts it until a node has it again; see protocol/takeover.go.

// Inherited has the numbers of ownerless jobs that a node counts for the cluster, by what they were at the node that is gone.
type Inherited struct {
	Queued, Delayed, Leased int
	Retrying                int // those of the delayed jobs that have failed before
}

// countStandby adds n to the counts that depend on the copies of an active job.
func (s *Registry) countStandby(h uint32, j *table.Slot, c *table.Copies, n int) {
	if c.Asked() == table.Resting {
		s.resting += n
	}
	if c.Is(table.FlagInherited) {
		in := &s.queues[j.Queue()].inherited
		in.add(j, n)
		in.Retrying += int(s.MarkRetrying(h, n > 0 && j.BacksOff() && s.HasFailed(h)))
	}
}

func (in *Inherited) add(j *table.Slot, n int) {
	switch InheritedClass(j) {
	case model.ClassQueued:
		in.Queued += n
	case model.ClassDelayed:
		in.Delayed += n
	default:
		in.Leased += n
	}
}

// InheritedClass returns the class that an ownerless job had at the node that is gone.
func InheritedClass(j *table.Slot) model.Class {
	switch j.State() {
	case table.CopyLeased:
		return model.ClassActive
	case table.CopyDelayed, table.CopyBackingOff:
		return model.ClassDelayed
	}
	return model.ClassQueued
}

// CountsDead reports whether this node counts a dead job for the cluster. Of the holders that take part, all choose the
// same one, and a different one for each job. A holder that has denied having a copy takes no part.
func (s *Registry) CountsDead(h uint32, takingPart nodeset.Set) bool {
	first, rivals := true, s.Others(h)
	if c := s.Copies(h); c != nil && !c.Is(table.FlagSpreading) {
		rivals = rivals.Minus(s.Pending(h))
	}
	rivals.And(takingPart).Each(func(n uint16) bool {
		first = !model.GreaterFor(s.Limits().Nodes.ID(n), s.Limits().Nodes.ID(nodeset.Self), s.Slot(h).ID())
		return first
	})
	return first
}

// countDead brings Queue.deadHere up to date. dead says whether the job is dead. It may be called again for the same
// job.
func (s *Registry) countDead(h uint32, dead bool) {
	a := s.Attributes(h)
	if a == nil {
		return
	}
	here := dead && s.CountsDead(h, s.counting)
	if here == a.IsCountedDead() {
		return
	}
	a.SetCountedDead(here)
	q := s.queues[s.Slot(h).Queue()]
	s.touched.touch(q.num)
	if here {
		q.deadHere++
	} else {
		q.deadHere--
	}
}

// CountDeadWith says which other nodes count dead jobs for the cluster. It visits up to n jobs from position pos on (0
// at first), and returns the position to continue from, -1 at the end.
func (s *Registry) CountDeadWith(others nodeset.Set, pos int64, n int) int64 {
	s.counting = others
	if s.counts.Jobs[model.ClassDead] == 0 {
		return -1
	}
	return s.Walk(pos, n, s.recountDead)
}

// recountDead is called when another holder may have to count a job.
func (s *Registry) recountDead(h uint32) {
	if s.Slot(h).State() == table.StateDead {
		s.countDead(h, true)
	}
}

// ClusterShare counts the jobs of a queue so that the sum over all nodes has each job once. The leader counts all leased, delayed and
// dead jobs of a queue that it serves. Each node counts its own of any other queue, so that statistics move no jobs.
func (s *Registry) ClusterShare(now int64, name []byte, leads bool) Inventory {
	in, q := s.Inventory(now, name), s.Lookup(name)
	switch {
	case q == nil, s.View().Role == model.Standalone:
	case q.limiter == nil && !s.IsList(now, name):
		in.Leased, in.Dead = int(q.leased)+q.inherited.Leased, int(q.deadHere)
		in.Delayed = q.countsOf().Jobs[model.ClassDelayed] + q.inherited.Delayed
	case !leads:
		in.Leased, in.Delayed, in.Dead = 0, 0, 0
	}
	return in
}

// QueueStat has the statistics of a queue. Times are in milliseconds.
type QueueStat struct {
	Name    string
	At      int64 // the cluster's time of the reading
	Live    bool  // commands see it
	Sorted  bool  // it is a sorted set
	Len     int
	Created int64
	Active  int64 // when a job was last queued or delivered
	Blocked int   // waiting consumers
	Pause   model.Pause
	From    nodeset.Set // nodes that gave jobs recently
	Rate    int         // jobs that they gave per second
	Oldest  int64       // the creation time of the oldest queued job, in nanoseconds; 0: there is none
	Counts  Counts

	Retrying int // those of the delayed jobs that have failed before

	Held     model.Load // the unfinished jobs that this node holds
	Memory   int64      // bytes at this node; see table.QueueMemory
	Elements int        // jobs of lists and sorted sets, in any state
	HasQuota bool
	Obstacle Obstacle
	Groups   int // with jobs, if the rules tell them apart

	// What this node adds to the statistics of the cluster; see stats.go.
	Leased    int       // jobs that consumers of this node have
	DeadHere  int       // dead jobs that no other node counts
	Inherited Inherited // jobs of nodes that are gone
	Imported  uint64    // jobs that other nodes gave or refused, which are in their EventQueued and EventLeft, too
}

func (s *Registry) stat(now int64, q *Queue) QueueStat {
	st := QueueStat{
		Name: q.name, At: s.ToClusterTime(now), Live: q.live, Sorted: q.IsSet(), Created: q.ctime, Active: q.atime, Blocked: q.waiters.len, Pause: q.pause,
		Rate: q.imports.rate(now), Counts: q.countsOf(), Leased: int(q.leased), DeadHere: int(q.deadHere), Imported: q.imported,
		Retrying: int(q.retrying), Inherited: q.inherited, Held: q.held(), HasQuota: q.Rules().HasQuota(), Obstacle: s.obstacleOf(now, q),
		Memory: s.MemoryOf(q.num, q.name).Total(), Elements: int(q.list.elements),
	}
	if q.Rules().HasGroups() {
		st.Groups = q.limiter.occupied
	}
	if q.jobs != nil {
		st.Len = q.jobs.Len()
		if h, ok := q.jobs.Oldest(); ok && !st.Sorted { // a member may be meant to wait
			st.Oldest = s.unmirroredPlace(h)
		}
	}
	if q.imports != nil {
		for _, g := range q.imports.givers {
			if now-g.at <= giverLasts {
				st.From = st.From.With(g.node)
			}
		}
	}
	return st
}

// Stat returns the statistics of a live queue. If all is set, it also finds one that ScanQueues finds with all.
func (s *Registry) Stat(now int64, name []byte, all bool) (QueueStat, bool) {
	if q := s.Lookup(name); q.isShown(all) {
		return s.stat(now, q), true
	}
	return QueueStat{}, false
}

// QueueMemory returns the memory of a queue at this node, in constant time.
func (s *Registry) QueueMemory(name []byte) table.QueueMemory {
	if q := s.Lookup(name); q != nil {
		return s.MemoryOf(q.num, q.name)
	}
	return s.MemoryOfDropped(name)
}

// ScanQueueMemory calls yield with the memory of the queues at up to n positions. The positions are those of ScanQueues.
func (s *Registry) ScanQueueMemory(pos int64, n int, yield func(table.QueueMemory)) (next int64, visited int) {
	for ; pos < int64(len(s.queues)); pos, visited = pos+1, visited+1 {
		if visited == n {
			return pos, visited
		}
		if q := s.queues[pos]; q != nil {
			yield(s.MemoryOf(q.num, q.name))
		}
	}
	return -1, visited
}

// unmirroredPlace returns the time from which the age of a job counts. An element that an import has mirrored would seem years old.
func (s *Registry) unmirroredPlace(h uint32) int64 {
	place := s.PlaceOf(h)
	if original := model.Mirror(place); original <= s.Added(h) {
		return max(place, original)
	}
	return place
}
