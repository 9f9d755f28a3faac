package protocol

import (
	"container/heap"
	"encoding/binary"
	"math"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// Takeover finds a new owner for the jobs that have none. A job is ownerless if the node that had it is gone (View.Gone), has been absent
// for the job's RETRY, has restarted, or says that it does not have it.
//
// It guarantees:
//
//   - An ownerless job gets an owner as long as one of its holders lives, and the jobs of a queue keep their order.
//   - No job is queued before the end of its delay, or of a lease that this node has heard of.
//   - All holders are asked first. So a job is delivered twice only if its owner lives, but does not answer in time.
//
// Ownerless jobs stand in a line for each queue, and the node sets the pace. Each job has its own phase, in table.Copies.Asked:
//
//	          consider           Ask            Complete, 250 ms later
//	due:      --------> InLine  -----> AskedAll ----------------------> queued here
//	not due:  --------> ToAdopt -----> Adopting ----------------------> owned here, in the same state (owner_adoption.go)
//
// An announcement from an owner ends the takeover of its job in any phase. If the last owner can be reached, only it may say that it still
// has the job (namesDoubtedOwner).
//
// The main race is between two holders that notice the loss at the same time. The first successor goes ahead, and it is the same node for
// all jobs of a queue with the same holders, so a backlog stays together. The others wait for as long as it makes progress:
//
//	          B, the first successor         C
//	          A is gone: the job is in line  A is gone: the job is in the backup line
//	0 ms      WILLQUEUE  ----------------->  has no claim, so it is silent
//	250 ms    queues the job
//	          QUEUED  -------------------->  the job leaves the line; the others wait for another second
//
// If B makes no progress for a second, C asks. If both ask at once, the loser of the draw waits; see owner_questions.go.
type Takeover struct {
	shard *Shard

	lines     []*ownerlessLine // served in turn
	byQueue   map[uint32]*ownerlessLine
	questions []askedJob  // oldest question first
	queuedAt  unit.Millis // when Complete last queued a job
}

const (
	// backupWait is how long a holder waits for the first successor, or for a node that is back, in milliseconds since their last
	// progress. With each job in line, it may wait backupStep microseconds longer in all.
	backupWait = 1000
	backupStep = 40

	skipMax = 16 // for each job that may be asked about, so many that have left their line are passed over
	turnMin = 16 // jobs of a queue that are asked about in its turn, however many queues there are
)

// ownerlessLine has the ownerless jobs of a queue. An entry stays when its job leaves the line, and is skipped later.
type ownerlessLine struct {
	queue        uint32
	own, backup  ownerlessJobs // those that this node takes over, and those for which it waits
	backupAt     unit.Millis   // when it stops waiting, unless others make progress
	backupLatest int64         // and when it does in any case, in microseconds
}

// ownerlessJob is a place in a line.
type ownerlessJob struct {
	place    unit.Nanos // when it got in line
	priority uint32
	h        jobid.Handle
}

// askedJob is an ownerless job whose holders have time to answer.
type askedJob struct {
	ownerlessJob
	qtime unit.Millis // AskOneBefore after the question; a job that is due has that in its slot, until an answer changes it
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

// Find is called when nodes are gone or have restarted. No message of the restarted nodes may have been received yet.
func (t *Takeover) Find(now unit.Millis, cursor *model.Cursor, restarted nodeset.Set) {
	s := t.shard
	present := s.Table.View().Known.Minus(s.Table.View().Gone).Minus(restarted)
	for h := range s.Table.Walk(cursor) {
		leaderClaims := s.isGathered(h) && !s.Table.Slot(h).MayBeLeased()
		if !s.Table.IsStandby(h) || leaderClaims {
			continue
		}
		switch c := s.Table.Copies(h); {
		case c.Asked() == table.InLine && c.Is(table.FlagInherited), planted.Is(planted.NoTakeover):
		case c.Node() != nodeset.Self && !present.Has(c.Node()), s.isOverdue(h), c.AwaitsAdoption(), !s.knowsWhere(h, c) && !s.Table.Others(h).In(present):
			t.consider(now, h)
		case s.Table.Slot(h).State() == jobstate.Locating && s.Table.Others(h).Empty(): // no holder is left to answer
			t.consider(now, h)
		}
	}
}

// considerIfOwnerGone is called when a message says where a job is. Its sender may have died since.
func (t *Takeover) considerIfOwnerGone(now unit.Millis, h jobid.Handle) {
	s := t.shard
	c := s.Table.Copies(h)
	if c == nil || planted.Is(planted.NoTakeover) {
		return
	}
	if s.Table.View().Gone.Has(c.Node()) || s.isOverdue(h) {
		t.consider(now, h)
	}
}

// consider is called when a job may be at no node.
//
// Invariant: a job is not queued before the end of its delay, or of a lease that this node has heard of.
func (t *Takeover) consider(now unit.Millis, h jobid.Handle) {
	s := t.shard
	if !s.Table.IsStandby(h) {
		return
	}
	c := s.Table.Copies(h)
	successor := t.isFirstSuccessor(h)
	if c.Asked() == table.InLine && !successor {
		return
	}
	j := s.Table.Slot(h)
	before := c.Asked()
	mayHaveMissedOwner := c.Node() == nodeset.Self // since its start, this node has heard nothing
	leased := j.MayBeLeased() && !planted.Is(planted.HastyTakeover)
	s.Queues.Reschedule(h, func() {
		if successor && !mayHaveMissedOwner {
			c.Mark(table.FlagInherited)
		}
		switch {
		case c.WaitsForAnswer():
		case leased, j.State() == jobstate.CopyDelayed:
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
	line := t.lineOf(j.Queue())
	job := t.placeInLine(h)
	if successor {
		heap.Push(&line.own, job)
	} else {
		line.addBackup(now, job)
	}
}

// placeInLine returns the entry for an ownerless job. One that is not due holds up none that is.
func (t *Takeover) placeInLine(h jobid.Handle) ownerlessJob {
	s := t.shard
	if s.Table.Copies(h).AwaitsAdoption() {
		return ownerlessJob{s.Table.PlaceOf(h), math.MaxUint32, h}
	}
	return ownerlessJob{s.Table.PlaceOf(h), s.Table.Priority(h), h}
}

// isFirstSuccessor reports whether this node is the first to take over a job. For all jobs of a queue the holders rank the same, so
// that the jobs stay together.
func (t *Takeover) isFirstSuccessor(h jobid.Handle) bool {
	s := t.shard
	hash := uint64(s.Table.Slot(h).ID().Hash())
	rank := func(node nodeset.Node) uint64 {
		id := s.Table.Limits().Nodes.ID(node)
		return table.Mix(binary.LittleEndian.Uint64(id[:]) ^ binary.LittleEndian.Uint64(id[12:]) + hash)
	}
	own := rank(nodeset.Self)
	first := true
	rivals := s.Table.Confirmed(h).And(s.Table.View().Available().Or(s.Table.View().Congested)).Without(s.Table.Copies(h).Node())
	rivals.Each(func(node nodeset.Node) bool {
		first = !s.Table.View().IsLeaving() && own > rank(node)
		return first
	})
	return first
}

// lineOf returns the line of a queue. It makes one if there is none.
func (t *Takeover) lineOf(queue uint32) *ownerlessLine {
	if t.byQueue[queue] == nil {
		if t.byQueue == nil {
			t.byQueue = map[uint32]*ownerlessLine{}
		}
		t.byQueue[queue] = &ownerlessLine{queue: queue}
		t.lines = append(t.lines, t.byQueue[queue])
	}
	return t.byQueue[queue]
}

func (l *ownerlessLine) addBackup(now unit.Millis, job ownerlessJob) {
	if len(l.backup) == 0 {
		l.backupAt = now + backupWait
		l.backupLatest = int64((now + backupWait) * 1000)
	}
	l.backupLatest += backupStep
	heap.Push(&l.backup, job)
}

// isAt reports whether the job of an entry is still there, and how far this node is with asking is as given.
func (t *Takeover) isAt(job ownerlessJob, stage table.Asked) bool {
	s := t.shard
	same := s.Table.InUse(job.h) && s.Table.Slot(job.h).Created() <= job.place && job.place <= s.Table.PlaceOf(job.h) // it may have yielded since
	return same && s.Table.IsStandby(job.h) && s.Table.Copies(job.h).Asked() == stage
}

// awaitsTurn reports whether the job of an entry is still in line.
func (t *Takeover) awaitsTurn(job ownerlessJob) bool {
	return t.isAt(job, table.InLine) || t.isAt(job, table.ToAdopt)
}

// IsBusy reports whether Ask or Complete may have something to do.
func (t *Takeover) IsBusy() bool {
	return len(t.lines)+len(t.questions) > 0
}

// Ask asks the holders about up to n ownerless jobs, and returns how many these were. The queues take turns. more
// says that further ones may be due. Call Complete some time later.
func (t *Takeover) Ask(now unit.Millis, n int, fx *model.Effects) (asked int, more bool) {
	s := t.shard
	if s.Table.IsRejoining(now) || s.Table.View().IsStopping() || s.Table.View().Minority {
		return 0, false
	}
	share := max(turnMin, n/max(1, len(t.lines)))
	skips := n * skipMax
	for left := len(t.lines); left > 0; left-- {
		if asked >= n || skips <= 0 {
			return asked, true
		}
		line := t.lines[0]
		before := asked
		for asked < min(n, before+share) {
			job, ok := t.nextInLine(now, line, &skips)
			if !ok {
				break
			}
			t.askHolders(now, job, fx)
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
func (t *Takeover) nextInLine(now unit.Millis, l *ownerlessLine, skips *int) (job ownerlessJob, ok bool) {
	s := t.shard
	for ; len(l.own) > 0 && *skips > 0; *skips-- {
		job = heap.Pop(&l.own).(ownerlessJob)
		if !t.awaitsTurn(job) {
			continue
		}
		if c := s.Table.Copies(job.h); !s.knowsWhere(job.h, c) || s.isAbandoned(job.h) {
			return job, true
		}
		l.addBackup(now, job) // the node is back, and may still have the job
	}
	for ; len(l.backup) > 0 && *skips > 0; *skips-- {
		if t.awaitsTurn(l.backup[0]) {
			if now < min(l.backupAt, unit.Millis(l.backupLatest/1000)) {
				break
			}
			return heap.Pop(&l.backup).(ownerlessJob), true
		}
		heap.Pop(&l.backup)
		l.backupAt = now + backupWait
	}
	return job, false
}

// askHolders asks all holders whether they have an ownerless job.
func (t *Takeover) askHolders(now unit.Millis, job ownerlessJob, fx *model.Effects) {
	s := t.shard
	j := s.Table.Slot(job.h)
	c := s.Table.Copies(job.h)
	if c.Asked() == table.ToAdopt && !j.IsWorthAdopting(now) {
		return
	}
	s.Queues.Reschedule(job.h, func() {
		if c.Asked() == table.ToAdopt {
			c.SetAsked(table.Adopting)
		} else {
			j.Retime(now + table.AskOneBefore)
			c.SetAsked(table.AskedAll)
		}
	})
	c.SetDeferrals(0)
	if j.State() != jobstate.CopyDelayed { // its owner might answer QUEUED, which would end the delay here; it objects in onDelayed instead
		m := s.question(job.h)
		m.Takeover = true
		s.send(s.Table.Others(job.h).Minus(s.Table.View().Gone), m, fx)
	}
	t.questions = append(t.questions, askedJob{job, now + table.AskOneBefore})
}

// Complete queues or adopts up to n ownerless jobs about which no holder has said anything in time. Their timers would do that a
// little later, but not in their order. more says that further ones are due.
func (t *Takeover) Complete(now unit.Millis, n int, fx *model.Effects) (more bool) {
	s := t.shard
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
		if t.isAt(job.ownerlessJob, table.Adopting) {
			t.adopt(now, job.h, fx)
			continue
		}
		if !t.isAt(job.ownerlessJob, table.AskedAll) || s.Table.Slot(job.h).Due() != job.qtime {
			continue
		}
		if j := s.Table.Slot(job.h); !s.isHeldByPause(job.h) && !s.leaveToOwner(now, job.h) {
			s.timeIsUp(now, job.h, j, fx)
			t.queuedAt = now
		}
	}
	return due == n
}

func (t *Takeover) hasQueuedSince(at unit.Millis) bool { return t.queuedAt > at }

// concerns reports whether this node may be about to queue jobs of a node that is gone.
func (t *Takeover) concerns(q *queues.Queue) bool {
	s := t.shard
	asked := func(job askedJob) bool {
		return t.isAt(job.ownerlessJob, table.AskedAll) && s.Table.Slot(job.h).Queue() == q.Num()
	}
	return t.byQueue[q.Num()] != nil || slices.ContainsFunc(t.questions, asked)
}
