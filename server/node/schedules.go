package node

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster/rendezvous"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/schedule"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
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
		sh.Read(func(s *store.Shard) { list = s.Table.Schedules() })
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

func (n scheduleNode) Now() unit.Millis { return n.Clock.Now() }

func (n scheduleNode) SystemTime() unit.Millis { return n.Time.ForSchedules() }
func (n scheduleNode) WakeAt(due unit.Millis)  { n.timers.alarm.WakeAt(due) }
func (n scheduleNode) Suspended() bool {
	return n.Self.Ending() || n.schedulesSuspended.Load() || n.minoritySince.Load() != 0
}

func (n scheduleNode) ReachesMajority() bool {
	v := n.Peers.View()
	return 2*(1+v.Responsive().Len()) > 1+v.Members().Len()
}

func (n scheduleNode) Stored(name string) (sc settings.Schedule) {
	n.Shards.ByQueue([]byte(name)).Read(func(s *store.Shard) { sc = s.ScheduleOf(name) })
	return sc
}

func (n scheduleNode) Update(name string, textSize int, urgent bool, change func(schedule.Table, unit.Millis, *model.Effects)) error {
	need := shards.Reservation{Bytes: shards.ChangeSize + shards.ScheduleSize(len(name), textSize), Class: aof.Ordinary}
	logged := n.logged
	if urgent {
		need.Class = aof.Urgent
	}
	if logged == nil {
		logged = &shards.AOFPos{}
	}
	return n.Shards.Apply(n.Shards.ByQueue([]byte(name)), need, logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) { change(s, now, fx) })
}

// Rank puts full nodes behind those with room, and a node that leaves the cluster last.
// A silent peer keeps its place until it is absent, because only its link may be broken.
func (n scheduleNode) Rank(name, queue string, order schedule.Order) (rank int) {
	v := n.Peers.View()
	leaderFirst := order == schedule.LeaderFirst && n.Leader.IsList([]byte(queue))
	weightOf := func(id nodeset.ID, leads, full bool) uint64 {
		const hasRoom = 1 << 63
		weight := rendezvous.Weight(name, id[:]) >> 1
		switch {
		case leaderFirst && leads:
			return math.MaxUint64
		case full:
			return weight
		}
		return hasRoom | weight
	}
	own := uint64(0)
	if !n.Self.Leaving() {
		own = weightOf(n.Self.NodeID(), v.Role.Leads(), n.Shards.IsFull())
	}
	unlinked := false
	leavers := v.Ready.Minus(v.Reachable)
	for number := range v.Known.Minus(v.Gone).Minus(leavers).Each {
		if v.Absent[number] == 0 && weightOf(n.Peers.Index.ID(number), number == v.Leader, v.Full.Has(number)) > own {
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
func missesLeader(v *model.View) bool {
	if v.Role == model.Undecided {
		return !v.Distant.Empty()
	}
	return v.Distant.Has(v.Leader)
}

func (n scheduleNode) AddJob(spec *model.Spec) (id jobid.ID, waits bool, err error) {
	if err := n.CheckMaxLenAtLeader(spec); err != nil {
		return id, false, err
	}
	if spec.Sync == 0 { // also with REPLICATE: no producer could react to a refusal while a node is down
		spec.Sync = n.Queues.ReachableSync()
		spec.DefaultSync = true
	}
	spec.Scheduled = true
	return n.Queues.Add(spec, queueing.AwaitsCopies, &shards.AOFPos{})
}

// CheckMaxLenAtLeader returns model.ErrMaxLen if the job of a schedule would exceed its MAXLEN in a queue that another node serves as the
// leader. It relies on the statistics, which are a few seconds old.
func (n *Node) CheckMaxLenAtLeader(spec *model.Spec) error {
	if spec.MaxLen == 0 || n.Peers.Size() == 1 || n.Peers.View().Role.Leads() || !n.Leader.IsList(spec.Queue) {
		return nil
	}
	if n.Stats.Total(string(spec.Queue)).Queued >= int64(spec.MaxLen) {
		return model.ErrMaxLen
	}
	return nil
}

func (n scheduleNode) Size() int { return n.Peers.Size() }

func (n scheduleNode) CauseOf(err error) wire.SkipCause {
	var rule *model.RuleError
	var short *replication.Shortage
	isAny := func(targets ...error) bool {
		return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
	}
	isShort := errors.As(err, &short)
	shortOfMemory := isShort && (short.Full > 0 || n.Shards.MemoryLevel() > 0)
	isFull := errors.As(err, new(*admission.Refusal)) || isAny(shards.ErrMemory, model.ErrNoMemory, model.ErrFull, queueing.ErrNoMemoryForOrder)
	switch {
	case isAny(model.ErrPaused):
		return wire.SkipPause
	case errors.As(err, &rule) && rule.Full:
		return wire.SkipQuota
	case rule != nil:
		return wire.SkipSettings
	case errors.As(err, new(*aof.FullError)), isAny(aof.ErrBusy, admission.ErrPeersDisks):
		return wire.SkipDisk
	case isFull, shortOfMemory:
		return wire.SkipMemory
	case isShort, isAny(model.ErrRefused, model.ErrTooFewNodes):
		return wire.SkipCopies
	}
	return wire.SkipError
}

func (n scheduleNode) AbandonJob(id jobid.ID) (ok bool, err error) {
	_, _, ok, err = n.Queues.GiveUp(&id, &shards.AOFPos{})
	return ok, err
}

func (n scheduleNode) CancelClaim(id jobid.ID) (ok bool) {
	n.Shards.ApplyUnlogged(n.Shards.ByHash(id.Hash()), func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		if _, added := s.Queues.Get(&id); !added {
			_, _, ok = s.GiveUp(now, &id, fx)
		}
	})
	return ok
}

// SuspendSchedules makes the node start no runs: its peers make them.
func (n *Node) SuspendSchedules() { n.schedulesSuspended.Store(true) }

// ResumeSchedules undoes SuspendSchedules after some time. As after a stall, the node first learns what has run.
func (n *Node) ResumeSchedules(after time.Duration) {
	n.Scheduler.Stalled(unit.Millis(after.Milliseconds()), n.Peers.Size() > 1)
	n.schedulesSuspended.Store(false)
}

// resumeWithMajority is called before schedules run. When the node has a majority again, they first learn what has run, as after a stall.
func (n *Node) resumeWithMajority(now unit.Millis) {
	if n.Peers.LacksMajority() {
		n.minoritySince.CompareAndSwap(0, int64(now))
	} else if since := unit.Millis(n.minoritySince.Swap(0)); since != 0 {
		n.Scheduler.Stalled(now-since+peers.BackingLasts, n.Peers.Size() > 1)
	}
}
