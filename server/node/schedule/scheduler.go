package schedule

import (
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/server/node/cron"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// never is the time of something that does not happen.
const never = math.MaxInt64

// UnlinkedRank makes a node wait 20 seconds longer for its turn. The two ends of a broken link cannot ask each other for a run's key, so
// they must not run at the same time. The later one leaves the run to the earlier one, and to the nodes that reach both.
const UnlinkedRank = 10

// Order says in which order the nodes try a run.
type Order uint8

// The orders.
const (
	ByName      Order = iota // it follows from the name of the schedule, which spreads the work
	LeaderFirst              // the same, but the leader comes first if it serves the queue: only it knows how many jobs are queued
)

// Table has the stored schedules of one shard. *store.Shard implements it, and documents the methods.
type Table interface {
	ScheduleOf(name string) settings.Schedule
	SetSchedule(now unit.Millis, name, text string, wall unit.Millis, fx *model.Effects) (ok bool)
	AmendSchedule(sc settings.Schedule, fx *model.Effects)
}

// Store reads and changes the stored schedules.
type Store interface {
	// Stored returns a schedule. Its text is empty if there is none. The Scheduler may hold its mutex during the call.
	Stored(name string) settings.Schedule
	// Update runs change under the lock of a schedule, logs and replicates the result, and calls Scheduler.Changed. textSize
	// is the length of the schedule's text. An urgent change may use the AOF's reserve on a full disk. An error means that
	// the AOF had no space, and change did not run.
	Update(name string, textSize int, urgent bool, change func(t Table, now unit.Millis, fx *model.Effects)) error
}

// Node is what a Scheduler needs from the node that it runs in. The Scheduler does not hold its mutex while it changes
// jobs or schedules, so these methods may call it back.
type Node interface {
	Store
	// Now returns the node's time, which nobody can set, and SystemTime that of the system's clock, in Unix milliseconds.
	// In a cluster, SystemTime follows the median of all system clocks.
	Now() unit.Millis
	SystemTime() unit.Millis
	// WakeAt says that Scheduler.Due has changed. It must not block.
	WakeAt(due unit.Millis)
	// Rank returns how many nodes that may be running come before this one in the order for a schedule. It adds UnlinkedRank if one
	// of them is alive, but has no working link to this node, and again if that is so for the leader that serves the queue.
	Rank(name, queue string, order Order) int
	// Size returns the number of nodes in the cluster.
	Size() int
	// ReachesMajority reports whether this node and the peers that answer are more than half of the cluster.
	ReachesMajority() bool
	// CauseOf classifies an error of AddJob or of its Adder.
	CauseOf(err error) wire.SkipCause
	// Suspended reports whether the node must start no run: its process is about to end, or it cannot work.
	Suspended() bool
	// AddJob adds a job. If waits is true, the spec's Adder gets the result later.
	AddJob(spec *model.Spec) (id jobid.ID, waits bool, err error)
	// AbandonJob ends the wait of a new job for its key or its copies, and removes it. ok is false if it does not wait. An
	// error means that the AOF had no space: the wait continues.
	AbandonJob(id jobid.ID) (ok bool, err error)
	// CancelClaim is AbandonJob for a job that still waits for its key, and leaves any other job alone.
	CancelClaim(id jobid.ID) (ok bool)
}

// Options configure a Scheduler. The zero value of each field means its default.
type Options struct {
	// Job returns the job that a schedule adds, from the arguments of its ADDJOB. By default, each run fails.
	Job func(add [][]byte) (*model.Spec, error)
	// OnError is called when the first attempt of a run has failed, but not for its retries. The default does nothing.
	OnError func(name string, err error)
	// Log gets warnings about schedules that cannot be read, or are easy to misread. By default, nothing is logged.
	Log *slog.Logger
	// Clustered says that the node may have peers, whose runs it must learn of before it starts its own.
	Clustered bool
}

// Scheduler plans and runs the schedules at one node. It is safe for concurrent use, but only one goroutine at a time may
// call Run. Times are milliseconds of the system's clock, unless a comment names the node's clock.
type Scheduler struct {
	node     Node
	options  Options
	cache    timesCache
	warnings *admission.Lines
	due      atomic.Int64 // see Due

	mu        sync.Mutex
	byName    named.Table[entry]
	queue     queue       // the entries that have a next run, unless it is in flight
	running   []*run      // the runs in flight, oldest first
	anyEnded  bool        // one of them has its result
	notBefore unit.Millis // when this node may start the first run, by the node's clock
	awake     unit.Millis // since when the node runs without a stall, and nobody has set the system's clock
	ahead     unit.Millis // by how much the system's clock was ahead of the node's then

	informedAt unit.Millis // when a majority has had the time to tell this node what has run; see catchUpTime
}

// New returns a Scheduler without schedules.
func New(node Node, o Options) *Scheduler {
	if o.Job == nil {
		o.Job = func([][]byte) (*model.Spec, error) { return nil, errors.ErrUnsupported }
	}
	if o.OnError == nil {
		o.OnError = func(string, error) {}
	}
	s := &Scheduler{node: node, options: o, warnings: admission.NewLines(o.Log)}
	s.cache.local = cron.LocalZone()
	s.due.Store(never)
	s.resume(o.Clustered)
	return s
}

// Due returns when Run must be called next, by the node's clock. It is math.MaxInt64 if there is nothing to do.
func (s *Scheduler) Due() unit.Millis { return unit.Millis(s.due.Load()) }

// updateDue computes Due again. The caller holds the mutex.
func (s *Scheduler) updateDue() {
	due := unit.Millis(never)
	now := s.node.Now()
	if len(s.queue) > 0 && len(s.running) < runsInFlight {
		due = min(max(s.queue[0].due-s.node.SystemTime()+now, s.notBefore), now+clockCheckEvery)
	}
	switch {
	case s.anyEnded:
		due = now
	case len(s.running) > 0:
		due = min(due, s.running[0].deadline)
	}
	s.due.Store(int64(due))
	s.node.WakeAt(due)
}
