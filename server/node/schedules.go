package node

import (
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster/rendezvous"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/schedule"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/settings"
)

// SetSchedule creates or replaces a schedule if the guard allows it, and adds to logged what must be safe before the answer.
func (n *Node) SetSchedule(sc *schedule.Schedule, guard schedule.Guard, logged *shards.AOFPos) error {
	return n.Scheduler.Set(scheduleNode{n, logged}, sc, guard)
}

// DropSchedule is the same for [schedule.Scheduler.Delete].
func (n *Node) DropSchedule(name string, guard schedule.Guard, logged *shards.AOFPos) (existed bool, err error) {
	return n.Scheduler.Delete(scheduleNode{n, logged}, name, guard)
}

// RestoreSchedule is the same for [schedule.Scheduler.Restore].
func (n *Node) RestoreSchedule(sc settings.Schedule, logged *shards.AOFPos) (added bool, err error) {
	return n.Scheduler.Restore(scheduleNode{n, logged}, sc)
}

// loadSchedules plans all schedules of the AOF.
func (n *Node) loadSchedules() {
	for _, sh := range n.Shards.All() {
		var list []settings.Schedule
		sh.Read(func(s *store.Shard) { list = s.Schedules() })
		for _, sc := range list {
			n.Scheduler.Changed(sc.Name)
		}
	}
	n.Scheduler.Loaded()
}

// scheduleNode implements schedule.Node, which documents the methods.
type scheduleNode struct {
	*Node
	logged *shards.AOFPos // nil: no client waits for the changes
}

func (n scheduleNode) Now() int64 { return n.Clock.Now() }

func (n scheduleNode) SystemTime() int64 { return n.Time.ForSchedules() }
func (n scheduleNode) WakeAt(due int64)  { n.timers.alarm.WakeAt(due) }
func (n scheduleNode) Suspended() bool {
	return n.Self.Ending() || n.schedulesSuspended.Load() || n.minoritySince.Load() != 0
}

func (n scheduleNode) Stored(name string) (sc settings.Schedule) {
	n.Shards.ByQueue([]byte(name)).Read(func(s *store.Shard) { sc = s.ScheduleOf(name) })
	return sc
}

func (n scheduleNode) Update(name string, textSize int, urgent bool, change func(schedule.Table, int64, *store.Effects)) error {
	need, logged := shards.Reservation{Bytes: shards.ChangeSize + len(name) + textSize, Class: aof.Ordinary}, n.logged
	if urgent {
		need.Class = aof.Urgent
	}
	if logged == nil {
		logged = &shards.AOFPos{}
	}
	return n.Shards.Apply(n.Shards.ByQueue([]byte(name)), need, logged, func(s *store.Shard, now int64, fx *store.Effects) { change(s, now, fx) })
}

// Rank puts a node that leaves the cluster last. A silent peer keeps its place until it is absent, because only its link may be broken.
func (n scheduleNode) Rank(name, queue string) (rank int) {
	own := uint64(0)
	if self := n.Self.NodeID(); !n.Self.Leaving() {
		own = rendezvous.Weight(name, self[:])
	}
	v, unlinked := n.Peers.View(), false
	leavers := v.Ready.Minus(v.Reachable)
	for number := range v.Known.Minus(v.Gone).Minus(leavers).Each {
		if id := n.Peers.Index.ID(number); v.Absent[number] == 0 && rendezvous.Weight(name, id[:]) > own {
			rank++
			unlinked = unlinked || v.Distant.Has(number)
		}
	}
	if unlinked {
		rank += schedule.UnlinkedRank
	}
	if missesLeader(v) && n.Leader.IsList([]byte(queue)) { // the job would wait here until the link works again
		rank += schedule.UnlinkedRank
	}
	return rank
}

// missesLeader reports whether a living node without a link to this one may be the leader.
func missesLeader(v *store.View) bool {
	if v.Role == store.Undecided {
		return !v.Distant.Empty()
	}
	return v.Distant.Has(v.Leader)
}

func (n scheduleNode) AddJob(spec *store.Spec) (id jobid.ID, waits bool, err error) {
	if spec.Sync == 0 { // also with REPLICATE: no producer could react to a refusal while a node is down
		spec.Sync, spec.DefaultSync = n.Queues.ReachableSync(), true
	}
	spec.Scheduled = true
	return n.Queues.Add(spec, false, &shards.AOFPos{})
}

func (n scheduleNode) AbandonJob(id jobid.ID) (ok bool, err error) {
	_, _, ok, err = n.Queues.GiveUp(&id, &shards.AOFPos{})
	return ok, err
}

func (n scheduleNode) CancelClaim(id jobid.ID) (ok bool) {
	n.Shards.ApplyUnlogged(n.Shards.ByHash(id.Hash()), func(s *store.Shard, now int64, fx *store.Effects) {
		if _, added := s.Get(&id); !added {
			_, _, ok = s.GiveUp(now, &id, fx)
		}
	})
	return ok
}

// SuspendSchedules makes the node start no runs: its peers make them.
func (n *Node) SuspendSchedules() { n.schedulesSuspended.Store(true) }

// ResumeSchedules undoes SuspendSchedules after some time. As after a stall, the node first learns what has run.
func (n *Node) ResumeSchedules(after time.Duration) {
	n.Scheduler.Stalled(after.Milliseconds(), n.Peers.Size() > 1)
	n.schedulesSuspended.Store(false)
}

// resumeWithMajority is called before schedules run. When the node has a majority again, they first learn what has run, as after a stall.
func (n *Node) resumeWithMajority(now int64) {
	if n.Peers.LacksMajority() {
		n.minoritySince.CompareAndSwap(0, now)
	} else if since := n.minoritySince.Swap(0); since != 0 {
		n.Scheduler.Stalled(now-since+peers.BackingLasts, n.Peers.Size() > 1)
	}
}
