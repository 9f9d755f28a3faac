package protocol

import (
	"container/heap"
	"math"
	"slices"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Takeover sets the order and the pace in which ownerless jobs are taken over. ownership/takeover.go has the rules for each job.
//
// It guarantees:
//
//   - An ownerless job gets its turn as long as this node runs, and the jobs of a queue keep their order.
//   - A job for which another holder is the first successor waits for as long as that one makes progress.
//
// Each queue has a line. Ask gives the next jobs their turn, and Complete queues or adopts them if no holder has objected.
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

// Find is called when nodes are gone or have restarted. Call it before any message from a restarted node is handled.
func (t *Takeover) Find(now unit.Millis, cursor *model.Cursor, restarted nodeset.Set) {
	s := t.shard
	for h := range s.Table.Walk(cursor) {
		if s.Table.IsStandby(h) {
			d := s.decision(now, h)
			d.OnNodesLost(restarted)
			s.carryOut(h, &d, nil)
		}
	}
}

// join puts an ownerless job in line. first says that this node need not wait for another holder.
func (t *Takeover) join(now unit.Millis, h jobid.Handle, first bool) {
	line := t.lineOf(t.shard.Table.Slot(h).Queue())
	if first {
		heap.Push(&line.own, t.placeInLine(h))
	} else {
		line.addBackup(now, t.placeInLine(h))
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

// stands reports whether the job of an entry is still there, and waits for another node or for its retry clock.
func (t *Takeover) stands(job ownerlessJob) bool {
	s := t.shard
	same := s.Table.InUse(job.h) && s.Table.Slot(job.h).Created() <= job.place && job.place <= s.Table.PlaceOf(job.h) // it may have yielded since
	return same && s.Table.IsStandby(job.h)
}

// awaitsTurn reports whether the job of an entry is still in line.
func (t *Takeover) awaitsTurn(job ownerlessJob) bool {
	return t.stands(job) && t.shard.Table.Copies(job.h).IsInLine()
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
			d := s.decision(now, job.h)
			d.OnTurn()
			s.carryOut(job.h, &d, fx)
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
		if d := s.decision(now, job.h); !d.OwnerMayBeBack() {
			return job, true
		}
		l.addBackup(now, job)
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

// awaitSilence gives the holders of a job time to answer.
func (t *Takeover) awaitSilence(now unit.Millis, h jobid.Handle) {
	t.questions = append(t.questions, askedJob{t.placeInLine(h), now + ownership.AskOwnerBefore})
}

// Complete queues or adopts up to n ownerless jobs about which no holder has said anything in time. Their timers would do that a
// little later, but not in their order. more says that further ones are due.
func (t *Takeover) Complete(now unit.Millis, n int, fx *model.Effects) (more bool) {
	s := t.shard
	due := slices.IndexFunc(t.questions[:min(n, len(t.questions))], func(job askedJob) bool { return now < job.qtime-ownership.AskAllBefore })
	if due < 0 {
		due = min(n, len(t.questions))
	}
	batch := t.questions[:due]
	t.questions = t.questions[due:]
	if len(t.questions) == 0 {
		t.questions = nil
	}
	for _, job := range batch {
		if !t.stands(job.ownerlessJob) {
			continue
		}
		d := s.decision(now, job.h)
		if d.OnSilence(job.qtime) {
			t.queuedAt = now
		}
		s.carryOut(job.h, &d, fx)
	}
	return due == n
}

func (t *Takeover) hasQueuedSince(at unit.Millis) bool { return t.queuedAt > at }

// concerns reports whether this node may be about to queue jobs of a node that is gone.
func (t *Takeover) concerns(q *queues.Queue) bool {
	s := t.shard
	asked := func(job askedJob) bool {
		return t.stands(job.ownerlessJob) && s.Table.Copies(job.h).Phase() == ownership.AskedAll && s.Table.Slot(job.h).Queue() == q.Num()
	}
	return t.byQueue[q.Num()] != nil || slices.ContainsFunc(t.questions, asked)
}
