package protocol

import (
	"container/heap"
	"encoding/binary"
	"math"
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
)

// A job is ownerless if the node that had it is gone (View.Gone), has restarted, or says that it does not have it. Then
// another holder takes it over: it asks all holders, as before any retry, and queues its copy if none has the job.
//
// Ownerless jobs stand in a line for each queue, in their order of delivery, and the caller sets the pace. Of a job's
// holders, its first successor goes first. The others wait for as long as somebody else works the line off. Jobs that are
// not due come last, and keep their state; see adoption.go.

const (
	// backupWait is how long a holder waits for the first successor, or for a node that is back, in milliseconds since their last
	// progress. With each job in line, it may wait backupStep microseconds longer in all.
	backupWait = 1000
	backupStep = 40

	skipMax = 16 // for each job that may be asked about, so many that have left their line are passed over
	turnMin = 16 // jobs of a queue that are asked about in its turn, however many queues there are
)

// takeover has the ownerless jobs of a shard that this node may have to queue.
type takeover struct {
	lines     []*ownerlessLine // served in turn
	byQueue   map[uint32]*ownerlessLine
	questions []askedJob // oldest question first
}

// ownerlessLine has the ownerless jobs of a queue. An entry stays when its job leaves the line, and is skipped later.
type ownerlessLine struct {
	queue        uint32
	own, backup  ownerlessJobs // those that this node takes over, and those for which it waits
	backupAt     int64         // when it stops waiting, unless others make progress
	backupLatest int64         // and when it does in any case, in microseconds
}

// ownerlessJob is a place in a line.
type ownerlessJob struct {
	place    int64 // when it got in line
	priority uint32
	h        uint32
}

// askedJob is an ownerless job whose holders have time to answer.
type askedJob struct {
	ownerlessJob
	qtime int64 // AskOneBefore after the question; a job that is due has that in its slot, until an answer changes it
}

// ownerlessJobs implements heap.Interface. The first job is the one that is delivered first.
type ownerlessJobs []ownerlessJob

func (l ownerlessJobs) Len() int      { return len(l) }
func (l ownerlessJobs) Swap(a, b int) { l[a], l[b] = l[b], l[a] }
func (l *ownerlessJobs) Push(x any)   { *l = append(*l, x.(ownerlessJob)) }

func (l ownerlessJobs) Less(a, b int) bool {
	if l[a].priority != l[b].priority {
		return l[a].priority < l[b].priority
	}
	return l[a].place < l[b].place
}

func (l *ownerlessJobs) Pop() any {
	last := (*l)[len(*l)-1]
	*l = (*l)[:len(*l)-1]
	return last
}

// isGone reports whether another node cannot deliver jobs any more.
func (s *Shard) isGone(node uint16) bool {
	return node != nodeset.Self && (s.View().Gone.Has(node) || !s.View().Known.Has(node))
}

// isOverdue reports whether the owner of a job with copies has been absent for the job's RETRY, or is absent and keeps the job
// from the leader.
func (s *Shard) isOverdue(h uint32) bool {
	silence, absent := s.View().Absent[s.Copies(h).Node()]
	return absent && (s.Slot(h).RetryMillis() <= silence || s.leaderAwaits(h))
}

// leaderAwaits reports whether the leader serves the queue of a job with copies, and gets the job only by a takeover. The owner must know
// that too, so that it locates the job when it thaws.
func (s *Shard) leaderAwaits(h uint32) bool {
	j := s.Slot(h)
	if j.LeaderServes() {
		return !s.isGathered(h)
	}
	q, owner := s.JobQueue(j), s.Copies(h).Node()
	return q.IsMarkedAt(owner) || s.knowsLimits(owner, q)
}

// knowsLimits reports whether a queue has limits, and another node has served it under them.
func (s *Shard) knowsLimits(node uint16, q *queues.Queue) bool {
	revision, hasLed := s.leaderRules[node]
	return hasLed && q.Limited() && q.Rules().Revision <= revision
}

// isAbandoned reports whether the owner of a job with copies has lost it to the other holders.
func (s *Shard) isAbandoned(h uint32) bool {
	return s.isGone(s.Copies(h).Node()) || s.isOverdue(h)
}

// ownerRecheck is how long a job waits because of leaveToOwner, in milliseconds.
const ownerRecheck = 1000

// awaitsOwner reports whether another node may have a job but cannot say so, or has a later body.
func (s *Shard) awaitsOwner(h uint32) bool {
	switch c, v := s.Copies(h), s.View(); {
	case c == nil || s.Slot(h).Retry() == 0:
		return false
	case s.isStale(h):
		return true
	case v.Minority:
		return !s.Others(h).Empty()
	case v.Distant.Empty() || !s.IsStandby(h):
		return false
	case v.ByMajority && s.Slot(h).State() != table.StateSetAside: // it may have moved to any holder
		return !s.Others(h).And(v.Distant).Empty()
	default:
		return v.Distant.Has(c.Node())
	}
}

// leaveToOwner is called when a job is due. If it awaits its owner, it lets the job wait, and reports true.
func (s *Shard) leaveToOwner(now int64, h uint32) bool {
	if distant := s.Others(h).And(s.View().Distant); s.IsAdopted(h) && !distant.Empty() { // the former owner may be back
		s.resign(now, h, distant.At(0))
	}
	j, c, waits := s.Slot(h), s.Copies(h), s.awaitsOwner(h)
	if waits {
		s.Reschedule(h, func() {
			j.Retime(now + table.AskOneBefore + ownerRecheck)
			if c.Asked() != table.AskNever {
				c.SetAsked(table.AskedOne) // it asks all holders next, and does not rest
			}
		})
	}
	return waits
}

// answers reports whether the link to a node works.
func (s *Shard) answers(node uint16) bool { return !s.answeringOf(nodeset.Of(node)).Empty() }

// answeringOf returns those of some nodes whose link works.
func (s *Shard) answeringOf(nodes nodeset.Set) nodeset.Set {
	return s.View().Responsive().Minus(s.View().Gone).And(nodes)
}

// knowsWhere reports whether this node takes a job to be at one of its other holders.
func (s *Shard) knowsWhere(h uint32, c *table.Copies) bool {
	return c.Node() != nodeset.Self && s.Confirmed(h).Has(c.Node())
}

// FindOwnerless is called when nodes are gone or have restarted. It visits up to n jobs from position pos on (0 at first),
// and returns the position to continue from, -1 at the end. No message of the restarted nodes may have been received yet.
func (s *Shard) FindOwnerless(now, pos int64, n int, restarted nodeset.Set) int64 {
	present := s.View().Known.Minus(s.View().Gone).Minus(restarted)
	return s.Walk(pos, n, func(h uint32) {
		leaderClaims := s.isGathered(h) && !s.Slot(h).MayBeLeased()
		if !s.IsStandby(h) || leaderClaims {
			return
		}
		switch c := s.Copies(h); {
		case c.Asked() == table.InLine && c.Is(table.FlagInherited), planted.Is(planted.NoTakeover):
		case c.Node() != nodeset.Self && !present.Has(c.Node()), s.isOverdue(h), c.AwaitsAdoption(), !s.knowsWhere(h, c) && !s.Others(h).In(present):
			s.markOwnerless(now, h)
		case s.Slot(h).State() == table.StateLocating && s.Others(h).Empty(): // no holder is left to answer
			s.markOwnerless(now, h)
		}
	})
}

// markIfOwnerGone is called when a message says where a job is. Its sender may have died since.
func (s *Shard) markIfOwnerGone(now int64, h uint32) {
	c := s.Copies(h)
	if c == nil || planted.Is(planted.NoTakeover) {
		return
	}
	if s.View().Gone.Has(c.Node()) || s.isOverdue(h) {
		s.markOwnerless(now, h)
	}
}

// markOwnerless is called when a job may be at no node.
//
// Invariant: a job is not queued before the end of its delay, or of a lease that this node has heard of.
func (s *Shard) markOwnerless(now int64, h uint32) {
	if !s.IsStandby(h) {
		return
	}
	c, successor := s.Copies(h), s.isFirstSuccessor(h)
	if c.Asked() == table.InLine && !successor {
		return
	}
	j, before := s.Slot(h), c.Asked()
	mayHaveMissedOwner := c.Node() == nodeset.Self // since its start, this node has heard nothing
	leased := j.MayBeLeased() && !planted.Is(planted.HastyTakeover)
	s.Reschedule(h, func() {
		if successor && !mayHaveMissedOwner {
			c.Mark(table.FlagInherited)
		}
		switch {
		case c.WaitsForAnswer():
		case leased, j.State() == table.CopyDelayed:
			if before != table.Adopting {
				c.SetAsked(table.ToAdopt)
			}
		default:
			c.SetAsked(table.InLine)
			c.Mark(table.FlagUnclaimed)
		}
	})
	getsInLine := c.Asked() == table.InLine || c.Asked() == table.ToAdopt && (successor || before != table.ToAdopt)
	if !getsInLine {
		return
	}
	line, job := s.lineOf(j.Queue()), s.placeInLine(h)
	if successor {
		heap.Push(&line.own, job)
	} else {
		line.addBackup(now, job)
	}
}

// placeInLine returns the entry for an ownerless job. One that is not due holds up none that is.
func (s *Shard) placeInLine(h uint32) ownerlessJob {
	if s.Copies(h).AwaitsAdoption() {
		return ownerlessJob{s.PlaceOf(h), math.MaxUint32, h}
	}
	return ownerlessJob{s.PlaceOf(h), s.Priority(h), h}
}

// isFirstSuccessor reports whether this node is the first to take over a job. For all jobs of a queue the holders rank the same, so
// that the jobs stay together.
func (s *Shard) isFirstSuccessor(h uint32) bool {
	hash := uint64(s.Slot(h).ID().Hash())
	rank := func(node uint16) uint64 {
		id := s.Limits().Nodes.ID(node)
		return table.Mix(binary.LittleEndian.Uint64(id[:]) ^ binary.LittleEndian.Uint64(id[12:]) + hash)
	}
	own, first := rank(nodeset.Self), true
	rivals := s.Confirmed(h).And(s.View().Available().Or(s.View().Congested)).Without(s.Copies(h).Node())
	rivals.Each(func(node uint16) bool {
		first = !s.View().Leaving && own > rank(node)
		return first
	})
	return first
}

// lineOf returns the line of a queue. It makes one if there is none.
func (s *Shard) lineOf(queue uint32) *ownerlessLine {
	t := &s.takeover
	if t.byQueue[queue] == nil {
		if t.byQueue == nil {
			t.byQueue = map[uint32]*ownerlessLine{}
		}
		t.byQueue[queue] = &ownerlessLine{queue: queue}
		t.lines = append(t.lines, t.byQueue[queue])
	}
	return t.byQueue[queue]
}

func (l *ownerlessLine) addBackup(now int64, job ownerlessJob) {
	if len(l.backup) == 0 {
		l.backupAt, l.backupLatest = now+backupWait, (now+backupWait)*1000
	}
	l.backupLatest += backupStep
	heap.Push(&l.backup, job)
}

// isAt reports whether the job of an entry is still there, and how far this node is with asking is as given.
func (s *Shard) isAt(job ownerlessJob, stage table.Asked) bool {
	same := s.InUse(job.h) && s.Slot(job.h).Created() <= job.place && job.place <= s.PlaceOf(job.h) // it may have yielded since
	return same && s.IsStandby(job.h) && s.Copies(job.h).Asked() == stage
}

// awaitsTurn reports whether the job of an entry is still in line.
func (s *Shard) awaitsTurn(job ownerlessJob) bool {
	return s.isAt(job, table.InLine) || s.isAt(job, table.ToAdopt)
}

// HasOwnerless reports whether AskOwnerless or QueueOwnerless may have something to do.
func (s *Shard) HasOwnerless() bool {
	return len(s.takeover.lines)+len(s.takeover.questions) > 0
}

// AskOwnerless asks the holders about up to n ownerless jobs, and returns how many these were. The queues take turns. more
// says that further ones may be due. Call QueueOwnerless some time later.
func (s *Shard) AskOwnerless(now int64, n int, fx *model.Effects) (asked int, more bool) {
	t := &s.takeover
	if s.IsRejoining(now) || s.View().Ending || s.View().Minority {
		return 0, false
	}
	share, skips := max(turnMin, n/max(1, len(t.lines))), n*skipMax
	for left := len(t.lines); left > 0; left-- {
		if asked >= n || skips <= 0 {
			return asked, true
		}
		line, before := t.lines[0], asked
		for asked < min(n, before+share) {
			job, ok := s.nextInLine(now, line, &skips)
			if !ok {
				break
			}
			s.askBeforeTakeover(now, job, fx)
			asked++
		}
		t.lines = t.lines[1:]
		if len(line.own)+len(line.backup) > 0 {
			t.lines = append(t.lines, line)
		} else {
			delete(t.byQueue, line.queue)
		}
	}
	return asked, asked > 0 || skips <= 0
}

// nextInLine takes the next job from a line, if one is due. It passes over at most skips entries, and counts them down.
func (s *Shard) nextInLine(now int64, l *ownerlessLine, skips *int) (job ownerlessJob, ok bool) {
	for ; len(l.own) > 0 && *skips > 0; *skips-- {
		job = heap.Pop(&l.own).(ownerlessJob)
		if !s.awaitsTurn(job) {
			continue
		}
		if c := s.Copies(job.h); !s.knowsWhere(job.h, c) || s.isAbandoned(job.h) {
			return job, true
		}
		l.addBackup(now, job) // the node is back, and may still have the job
	}
	for ; len(l.backup) > 0 && *skips > 0; *skips-- {
		if s.awaitsTurn(l.backup[0]) {
			if now < min(l.backupAt, l.backupLatest/1000) {
				break
			}
			return heap.Pop(&l.backup).(ownerlessJob), true
		}
		heap.Pop(&l.backup)
		l.backupAt = now + backupWait
	}
	return job, false
}

// askBeforeTakeover asks all holders whether they have an ownerless job.
func (s *Shard) askBeforeTakeover(now int64, job ownerlessJob, fx *model.Effects) {
	j, c := s.Slot(job.h), s.Copies(job.h)
	if c.Asked() == table.ToAdopt && !j.IsWorthAdopting(now) {
		return
	}
	s.Reschedule(job.h, func() {
		if c.Asked() == table.ToAdopt {
			c.SetAsked(table.Adopting)
		} else {
			j.Retime(now + table.AskOneBefore)
			c.SetAsked(table.AskedAll)
		}
	})
	c.SetDeferrals(0)
	if j.State() != table.CopyDelayed { // its owner might answer QUEUED, which would end the delay here; it objects in onDelayed instead
		m := s.question(job.h)
		m.Takeover = true
		s.send(s.Others(job.h).Minus(s.View().Gone), m, fx)
	}
	s.takeover.questions = append(s.takeover.questions, askedJob{job, now + table.AskOneBefore})
}

// QueueOwnerless queues or adopts up to n ownerless jobs about which no holder has said anything in time. Their timers would do that a
// little later, but not in their order. more says that further ones are due.
func (s *Shard) QueueOwnerless(now int64, n int, fx *model.Effects) (more bool) {
	t := &s.takeover
	due := slices.IndexFunc(t.questions[:min(n, len(t.questions))], func(job askedJob) bool { return now < job.qtime-table.AskAllBefore })
	if due < 0 {
		due = min(n, len(t.questions))
	}
	batch := t.questions[:due]
	t.questions = t.questions[due:]
	if len(t.questions) == 0 {
		t.questions = nil
	}
	for _, job := range batch {
		if s.isAt(job.ownerlessJob, table.Adopting) {
			s.adopt(now, job.h, fx)
			continue
		}
		if !s.isAt(job.ownerlessJob, table.AskedAll) || s.Slot(job.h).Due() != job.qtime {
			continue
		}
		if j := s.Slot(job.h); !s.isHeldByPause(job.h) && !s.leaveToOwner(now, job.h) {
			s.timeIsUp(now, job.h, j, fx)
		}
	}
	return due == n
}

// isHeldByPause reports whether a job must not enter its queue because that is paused in. A job that was in the queue of a
// node that is gone only changes its node.
func (s *Shard) isHeldByPause(h uint32) bool {
	j, c := s.Slot(h), s.Copies(h)
	if j.Retry() == 0 || s.JobQueue(j).Pause()&model.PauseIn == 0 {
		return false
	}
	wasQueued := c != nil && c.Is(table.FlagUnclaimed) && (c.Location() == table.LocationQueued || !j.HasDelay())
	return !wasQueued || !s.isAbandoned(h)
}

// endDelayOfCopy is called when the DELAY of a copy ends. Its owner queues the job now, unless it is gone.
func (s *Shard) endDelayOfCopy(now int64, h uint32) {
	j := s.Slot(h)
	s.Reschedule(h, func() { j.BecomeCopy(table.CopyQueued, j.Due()) })
	if s.Copies(h).AwaitsAdoption() {
		s.markOwnerless(now, h)
	} else {
		s.seekOwner(now, h)
	}
}
