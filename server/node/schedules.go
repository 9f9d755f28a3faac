package node

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/cron"
	"github.com/disqo/disqo/store"
)

// Schedule adds a job at certain times. All nodes know all schedules (see store/schedules.go). For each schedule the
// nodes have an order, by their affinity: the first one runs it. Each further one does that scheduleStep later, if it
// has not heard of the run by then. Each run adds a job with a key of its own, so two nodes add one job.
type Schedule struct {
	Name    string
	When    string   // a cron expression
	CatchUp bool     // a run that was missed because no node was up happens afterwards, once
	Add     [][]byte // the arguments of ADDJOB; empty if this node cannot read them

	Next    time.Time // zero: never
	Last    time.Time // zero: there was no run yet
	Runs    uint32
	Warning string // why it may not run as its author expects; "": there is no reason
}

// WhenError is the error of SetSchedule for an expression that it does not accept.
type WhenError struct {
	Reason error // nil: the expression is right, but no time matches it
}

func (e *WhenError) Error() string {
	if e.Reason == nil {
		return "never comes"
	}
	return "is no time for a schedule: " + e.Reason.Error()
}

// ErrSchedules is an error of SetSchedule.
var ErrSchedules = errors.New("there are too many schedules: a node has room for about 4 million, " +
	"and one that was deleted counts for seven days")

// ScheduleGuard is asked before a schedule is replaced or deleted, with its queue. If it returns an error, nothing changes.
// The queue is "" if this node cannot read it. A nil guard allows everything.
type ScheduleGuard func(queue string) error

// SetSchedule adds a schedule, or replaces the one with its name. If the times stay the same, so do Next, Last and Runs.
func (n *Node) SetSchedule(s *Schedule, guard ScheduleGuard, logged *LogPos) error {
	times, err := cron.Parse(s.When)
	if now := time.UnixMilli(n.clock.System()); err != nil || times.Next(now, now).IsZero() {
		return &WhenError{err}
	}
	text, err := encodeSchedule(s, times)
	if err == nil {
		_, err = n.changeSchedule(s.Name, text, times, guard, logged)
	}
	return err
}

// DropSchedule deletes a schedule, and reports whether there was one.
func (n *Node) DropSchedule(name string, guard ScheduleGuard, logged *LogPos) (ok bool, err error) {
	return n.changeSchedule(name, "", nil, guard, logged)
}

// changeSchedule sets the text of a schedule, or deletes it if text is empty.
//
// An unchanged text is a change, too: it must win against an earlier one of which this node has not heard yet.
func (n *Node) changeSchedule(name, text string, times *cron.Times, guard ScheduleGuard, logged *LogPos) (existed bool, err error) {
	need := reservation{changeSize + len(name) + len(text), aof.Ordinary}
	if text == "" {
		need.class = aof.Urgent // deleting a schedule helps a full disk
	}
	for done := false; !done; { // again if somebody has changed the text meanwhile
		old, was := n.storedSchedule(name).Text, scheduleMeaning{}
		if existed = old != ""; existed {
			was, _ = n.schedules.cache.read(old) // not under the lock, because it may load a time zone
		}
		switch {
		case !existed && text == "":
			return false, nil
		case existed && guard != nil:
			if err := guard(was.queue); err != nil {
				return false, err
			}
		}
		keep, wall, room := sameTimes(was.times, times), n.clock.System(), true
		err = n.apply(n.byQueue([]byte(name)), need, logged, func(s *store.Shard, now int64, fx *store.Effects) {
			sc := s.ScheduleOf(name)
			at := max(now, sc.At+2) // At+1 is for restoreProgress, which must not win against a client
			switch done = sc.Text == old; {
			case !done:
			case keep:
				sc.Text, sc.At = text, at
				s.AmendSchedule(now, sc, fx)
			default:
				room = s.SetSchedule(at, name, text, wall, fx)
			}
		})
		switch {
		case err != nil:
			return false, err
		case !room:
			return false, ErrSchedules
		}
	}
	return existed, nil
}

// storedSchedule returns what the store knows of a schedule.
func (n *Node) storedSchedule(name string) (sc store.Schedule) {
	n.byQueue([]byte(name)).read(func(s *store.Shard) { sc = s.ScheduleOf(name) })
	return sc
}

// HasSchedule reports whether there is a schedule with a name.
func (n *Node) HasSchedule(name string) bool { return n.storedSchedule(name).Text != "" }

const (
	listingMax   = 64 << 20 // bytes of the schedules that one call lists
	listingEach  = 120      // bytes that it counts for each, besides name and text
	listingBatch = 1024     // schedules that it visits under one hold of the mutex
)

// ErrScheduleListing is the error of Schedules for a result of more than listingMax bytes.
var ErrScheduleListing = fmt.Errorf("these schedules have more than %d MiB, which is the limit for one reply: "+
	"list them in parts, with COUNT n and AFTER name", listingMax>>20)

// Schedules returns up to count schedules in the order of their names, which are greater than after, and their number.
// They add jobs to the queues that visible reports.
func (n *Node) Schedules(after string, count int, visible func(queue string) bool) (iter.Seq[*Schedule], int, error) {
	s, size := &n.schedules, 0
	var found []scheduleState
	for more := true; more && len(found) < count; {
		left := listingBatch
		s.mu.Lock()
		s.byName.Ascend(after+"\x00", func(name string, sc *scheduled) bool {
			if after = name; visible(sc.queue) {
				found = append(found, sc.scheduleState)
				size += listingEach + len(name) + len(sc.Text)
			}
			left--
			return left > 0 && len(found) < count
		})
		s.mu.Unlock()
		if more = left == 0; size > listingMax {
			return nil, 0, ErrScheduleListing
		}
	}
	return func(yield func(*Schedule) bool) {
		for i := 0; i < len(found) && yield(s.public(&found[i])); i++ {
		}
	}, len(found), nil
}

func (s *schedules) public(sc *scheduleState) *Schedule {
	text, _ := decodeSchedule(sc.Text) // the warning has the error
	out := &Schedule{Name: sc.Name, When: cmp.Or(text.Cron, text.When), CatchUp: text.CatchUp, Add: text.Add, Runs: sc.Runs}
	if sc.next != never {
		out.Next = time.UnixMilli(sc.next)
	}
	if sc.Runs > 0 {
		out.Last = time.UnixMilli(sc.Ran)
	}
	switch {
	case sc.times == nil:
		out.Warning = s.cache.unreadable(sc.Text)
	case sc.failure != nil:
		out.Warning = "this node could not add the job of the next run, and tries again: " +
			strings.TrimPrefix(sc.failure.Error(), "store: ")
	default:
		out.Warning = sc.times.Warning()
	}
	return out
}
