package node

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/rendezvous"
	"github.com/disqo/disqo/server/schedule"
	"github.com/disqo/disqo/store"
)

// Scheduler returns the scheduler of the node, for reading. Use SetSchedule and DropSchedule for changes.
func (n *Node) Scheduler() *schedule.Scheduler { return n.scheduler }

// SetSchedule is [schedule.Scheduler.Set], and adds to logged what must be safe before the answer.
func (n *Node) SetSchedule(sc *schedule.Schedule, guard schedule.Guard, logged *LogPos) error {
	return n.scheduler.Set(scheduleNode{n, logged}, sc, guard)
}

// DropSchedule is the same for [schedule.Scheduler.Delete].
func (n *Node) DropSchedule(name string, guard schedule.Guard, logged *LogPos) (existed bool, err error) {
	return n.scheduler.Delete(scheduleNode{n, logged}, name, guard)
}

// loadSchedules plans all schedules of the log.
func (n *Node) loadSchedules() {
	for i := range n.shards {
		var list []store.Schedule
		n.shards[i].read(func(s *store.Shard) { list = s.Schedules() })
		for _, sc := range list {
			n.scheduler.Changed(sc.Name)
		}
	}
	n.scheduler.Loaded()
}

// scheduleNode implements schedule.Node, which documents the methods.
type scheduleNode struct {
	*Node
	logged *LogPos // nil: no client waits for the changes
}

func (n scheduleNode) SystemTime() int64 { return n.clock.System() }
func (n scheduleNode) WakeAt(due int64)  { n.timers.reschedule(due) }
func (n scheduleNode) Suspended() bool   { return n.ending.Load() || n.schedulesSuspended.Load() }

func (n scheduleNode) Stored(name string) (sc store.Schedule) {
	n.byQueue([]byte(name)).read(func(s *store.Shard) { sc = s.ScheduleOf(name) })
	return sc
}

func (n scheduleNode) Update(name string, textSize int, urgent bool, change func(schedule.Table, int64, *store.Effects)) error {
	need, logged := reservation{changeSize + len(name) + textSize, aof.Ordinary}, n.logged
	if urgent {
		need.class = aof.Urgent
	}
	if logged == nil {
		logged = &LogPos{}
	}
	return n.apply(n.byQueue([]byte(name)), need, logged, func(s *store.Shard, now int64, fx *store.Effects) { change(s, now, fx) })
}

// Rank puts a node that leaves the cluster last.
func (n scheduleNode) Rank(name string) (rank int) {
	own := uint64(0)
	if self := nodeID(n.ID()); !n.Leaving() {
		own = rendezvous.Weight(name, self[:])
	}
	n.peers.view.Load().Linked.Each(func(number uint16) bool {
		if id := n.peers.index.ID(number); rendezvous.Weight(name, id[:]) > own {
			rank++
		}
		return true
	})
	return rank
}

func (n scheduleNode) AddJob(spec *store.Spec) (id store.ID, waits bool, err error) {
	if spec.Sync == 0 { // also with REPLICATE: no producer could react to a refusal while a node is down
		spec.Sync = n.reachableSync()
	}
	return n.Add(spec, false, &LogPos{})
}

func (n scheduleNode) AbandonJob(id store.ID) (ok bool, err error) {
	_, _, ok, err = n.GiveUp(&id, &LogPos{})
	return ok, err
}

func (n scheduleNode) CancelClaim(id store.ID) (ok bool) {
	n.applyUnlogged(n.byHash(id.Hash()), func(s *store.Shard, now int64, fx *store.Effects) {
		if _, added := s.Get(&id); !added {
			_, _, ok = s.GiveUp(now, &id, fx)
		}
	})
	return ok
}
