package store

import (
	"container/heap"
	"encoding/binary"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
)

// A job is ownerless if the node that had it is gone (View.Gone), has restarted, or says that it does not have it. Then
// another holder takes it over: it asks all holders, as before any retry, and queues its copy if none has the job.
//
// Ownerless jobs stand in a line for each queue, in their order of delivery, and the caller sets the pace. Of a job's
// holders, its first successor goes first. The others wait for as long as somebody else works the line off. A job that a consumer
// has is left to its retry clock, and a delayed one gets in line when its delay ends.

const (
	// backupWait is how long a holder waits for the first successor, or for a node that is back, in milliseconds since their last
	// progress. With each job in line, it may wait backupStep microseconds longer in all.
	backupWait = 1000
	backupStep = 40

	skipMax   = 16 // for each job that may be asked about, so many that have left their line are passed over
	turnLeast = 16 // jobs of a queue that are asked about in its turn, however many queues there are
)

// takeover has the ownerless jobs of a shard that this node may have to queue.
type takeover struct {
	lines     []*ownerlessLine // served in turn
	byQueue   map[uint32]*ownerlessLine
	questions []askedJob // oldest question first
	untold    []uint32   // jobs whose holders have yet to hear that they need an heir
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
	qtime int64 // of its slot; an answer changes it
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
func (s *protocol) isGone(node uint16) bool {
	return node != nodeset.Self && (s.view.Gone.Has(node) || !s.view.Known.Has(node))
}

// isOverdue reports whether the owner of a job with copies has been absent for the job's RETRY, or is absent and keeps the job
// from the leader.
func (s *protocol) isOverdue(h uint32) bool {
	silence, absent := s.view.Absent[s.slots.copies(h).node]
	return absent && (s.slots.get(h).retryMillis() <= silence || s.leaderAwaits(h))
}

// leaderAwaits reports whether the leader serves the queue of a job with copies, and gets the job only by a takeover. The owner must know
// that too, so that it locates the job when it thaws.
func (s *protocol) leaderAwaits(h uint32) bool {
	j := s.slots.get(h)
	if j.leaderServes() {
		return !s.isGathered(h)
	}
	q, owner := s.queues[j.queue], s.slots.copies(h).node
	return q.list.mark.knownTo().Has(owner) || s.knowsLimits(owner, q)
}

// knowsLimits reports whether a queue has limits, and another node has served it under them.
func (s *protocol) knowsLimits(node uint16, q *queue) bool {
	revision, hasLed := s.leaderRules[node]
	return hasLed && q.limiter != nil && q.limiter.rules.Revision <= revision
}

// isAbandoned reports whether the owner of a job with copies has lost it to the other holders.
func (s *protocol) isAbandoned(h uint32) bool {
	return s.isGone(s.slots.copies(h).node) || s.isOverdue(h)
}

// ownerRecheck is how long a job waits because of leaveToOwner, in milliseconds.
const ownerRecheck = 1000

// awaitsOwner reports whether another node may have a job but cannot say so, or has a later body.
func (s *protocol) awaitsOwner(h uint32) bool {
	switch c, v := s.slots.copies(h), s.view; {
	case c == nil || s.slots.get(h).retry == 0:
		return false
	case s.isStale(h):
		return true
	case v.Minority:
		return !s.others(h).Empty()
	case v.Distant.Empty() || !s.isStandby(h):
		return false
	case v.ByMajority && s.slots.get(h).state != stateSetAside: // it may have moved to any holder
		return !s.others(h).And(v.Distant).Empty()
	default:
		return v.Distant.Has(c.node)
	}
}

// leaveToOwner is called when a job is due. If it awaits its owner, it lets the job wait, and reports true.
func (s *protocol) leaveToOwner(now int64, h uint32) bool {
	j, c, waits := s.slots.get(h), s.slots.copies(h), s.awaitsOwner(h)
	if waits {
		s.reschedule(h, func() {
			j.retime(now + askOneBefore + ownerRecheck)
			if c.asked != askNever {
				c.asked = askedOne // it asks all holders next, and does not rest
			}
		})
	}
	return waits
}

// answers reports whether the link to a node works.
func (s *protocol) answers(node uint16) bool { return !s.answeringOf(nodeset.Of(node)).Empty() }

// answeringOf returns those of some nodes whose link works.
func (s *protocol) answeringOf(nodes nodeset.Set) nodeset.Set {
	return s.view.responsive().Minus(s.view.Gone).And(nodes)
}

// knowsWhere reports whether this node takes a job to be at one of its other holders.
func (s *protocol) knowsWhere(h uint32, c *copies) bool {
	return c.node != nodeset.Self && s.confirmed(h).Has(c.node)
}

// FindOwnerless is called when nodes are gone or have restarted. It visits up to n jobs from position pos on (0 at first),
// and returns the position to continue from, -1 at the end. No message of the restarted nodes may have been received yet.
func (s *protocol) FindOwnerless(now, pos int64, n int, restarted nodeset.Set) int64 {
	present := s.view.Known.Minus(s.view.Gone).Minus(restarted)
	return s.walk(pos, n, func(h uint32) {
		leaderClaims := s.isGathered(h) && !s.slots.get(h).mayBeLeased()
		if !s.isStandby(h) || leaderClaims {
			return
		}
		switch c := s.slots.copies(h); {
		case c.asked == inLine && c.flags&flagInherited != 0, planted.Is(planted.NoTakeover):
		case c.node != nodeset.Self && !present.Has(c.node), s.isOverdue(h), s.needsHeir(h), !s.knowsWhere(h, c) && !s.others(h).In(present):
			s.markOwnerless(now, h)
		case s.slots.get(h).state == stateLocating && s.others(h).Empty(): // no holder is left to answer
			s.markOwnerless(now, h)
		}
	})
}

// markIfOwnerGone is called when a message says where a job is. Its sender may have died since.
func (s *protocol) markIfOwnerGone(now int64, h uint32) {
	c := s.slots.copies(h)
	if c == nil || planted.Is(planted.NoTakeover) {
		return
	}
	if s.view.Gone.Has(c.node) || s.isOverdue(h) {
		s.markOwnerless(now, h)
	}
}

// inheritLease makes the last holder of a job the owner of its lease or back-off, which keeps its time. From then on, this node
// records it, counts it and passes it on like one of its own.
func (s *protocol) inheritLease(h uint32, fx *Effects) {
	j := s.slots.get(h)
	if !s.others(h).Empty() || !s.isStandby(h) || !j.mayBeLeased() {
		return
	}
	j.flags += 1 << seqShift // an earlier consumer of this node has no claim to this lease
	s.reschedule(h, func() {
		if j.backsOff() {
			s.becomeBackingOff(h, j.qtime, s.slots.attributes(h).restsGroup())
		} else {
			s.becomeLeased(h, j.qtime)
		}
	})
	s.journalLocation(h, fx)
}

// markOwnerless is called when a job may be at no node.
//
// Invariant: a job does not get in line before the end of its delay, or of a lease that this node has heard of.
func (s *protocol) markOwnerless(now int64, h uint32) {
	if !s.isStandby(h) {
		return
	}
	c, successor := s.slots.copies(h), s.isFirstSuccessor(h)
	if c.asked == inLine && !successor {
		return
	}
	mayHaveMissedOwner := c.node == nodeset.Self && !s.needsHeir(h) // since its start, this node has heard nothing
	if s.slots.get(h).state.in(waitingCopies) && !mayHaveMissedOwner {
		s.seekHeir(h)
	}
	leased := s.slots.get(h).mayBeLeased() && !planted.Is(planted.HastyTakeover)
	s.reschedule(h, func() {
		if successor && !mayHaveMissedOwner {
			c.flags |= flagInherited
		}
		if leased || c.waitsForAnswer() {
			return
		}
		c.asked, c.flags = inLine, c.flags|flagUnclaimed
		if s.slots.get(h).state == copyDelayed {
			c.asked = awaitsDelay
		}
	})
	if c.asked != inLine {
		return
	}
	j := s.slots.get(h)
	line, job := s.lineOf(j.queue), ownerlessJob{s.slots.place(h), s.priority(h), h}
	if successor {
		heap.Push(&line.own, job)
	} else {
		line.addBackup(now, job)
	}
}

// isFirstSuccessor reports whether this node is the first to take over a job. For all jobs of a queue the holders rank the same, so
// that the jobs stay together.
func (s *protocol) isFirstSuccessor(h uint32) bool {
	hash := uint64(s.slots.get(h).id.Hash())
	rank := func(node uint16) uint64 {
		id := s.limits.Nodes.ID(node)
		return mix(binary.LittleEndian.Uint64(id[:]) ^ binary.LittleEndian.Uint64(id[12:]) + hash)
	}
	own, first := rank(nodeset.Self), true
	rivals := s.confirmed(h).And(s.view.Linked.Or(s.view.Congested)).Without(s.slots.copies(h).node)
	rivals.Each(func(node uint16) bool {
		first = !s.view.Leaving && own > rank(node)
		return first
	})
	return first
}

// lineOf returns the line of a queue. It makes one if there is none.
func (s *protocol) lineOf(queue uint32) *ownerlessLine {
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
func (s *protocol) isAt(job ownerlessJob, stage asked) bool {
	same := s.slots.has(job.h) && s.slots.get(job.h).ctime <= job.place && job.place <= s.slots.place(job.h) // it may have yielded since
	return same && s.isStandby(job.h) && s.slots.copies(job.h).asked == stage
}

// HasOwnerless reports whether AskOwnerless or QueueOwnerless may have something to do.
func (s *protocol) HasOwnerless() bool {
	return len(s.takeover.lines)+len(s.takeover.questions)+len(s.takeover.untold) > 0
}

// AskOwnerless asks the holders about up to n ownerless jobs, and returns how many these were. The queues take turns. more
// says that further ones may be due. Call QueueOwnerless some time later.
func (s *protocol) AskOwnerless(now int64, n int, fx *Effects) (asked int, more bool) {
	t := &s.takeover
	if now < s.rejoinedAt || s.view.Ending || s.view.Minority {
		return 0, false
	}
	share, skips := max(turnLeast, n/max(1, len(t.lines))), n*skipMax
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
		if t.lines = t.lines[1:]; len(line.own)+len(line.backup) > 0 {
			t.lines = append(t.lines, line)
		} else {
			delete(t.byQueue, line.queue)
		}
	}
	asked += s.tellUntold(n-asked, fx)
	return asked, asked > 0 || skips <= 0
}

// nextInLine takes the next job from a line, if one is due. It passes over at most skips entries, and counts them down.
func (s *protocol) nextInLine(now int64, l *ownerlessLine, skips *int) (job ownerlessJob, ok bool) {
	for ; len(l.own) > 0 && *skips > 0; *skips-- {
		if job = heap.Pop(&l.own).(ownerlessJob); !s.isAt(job, inLine) {
			continue
		}
		if c := s.slots.copies(job.h); !s.knowsWhere(job.h, c) || s.isAbandoned(job.h) {
			return job, true
		}
		l.addBackup(now, job) // the node is back, and may still have the job
	}
	for ; len(l.backup) > 0 && *skips > 0; *skips-- {
		if s.isAt(l.backup[0], inLine) {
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
func (s *protocol) askBeforeTakeover(now int64, job ownerlessJob, fx *Effects) {
	j, c := s.slots.get(job.h), s.slots.copies(job.h)
	s.reschedule(job.h, func() {
		j.retime(now + askOneBefore)
		c.asked = askedAll
	})
	c.setDeferrals(0)
	m := s.question(job.h)
	m.Takeover = true
	s.send(s.others(job.h).Minus(s.view.Gone), m, fx)
	s.takeover.questions = append(s.takeover.questions, askedJob{job, j.qtime})
}

// QueueOwnerless queues up to n ownerless jobs about which no holder has said anything in time. Their timers would do that a
// little later, but not in their order. more says that further ones are due.
func (s *protocol) QueueOwnerless(now int64, n int, fx *Effects) (more bool) {
	t := &s.takeover
	due := slices.IndexFunc(t.questions[:min(n, len(t.questions))], func(job askedJob) bool { return now < job.qtime-askAllBefore })
	if due < 0 {
		due = min(n, len(t.questions))
	}
	batch := t.questions[:due]
	if t.questions = t.questions[due:]; len(t.questions) == 0 {
		t.questions = nil
	}
	for _, job := range batch {
		if !s.isAt(job.ownerlessJob, askedAll) || s.slots.get(job.h).qtime != job.qtime {
			continue
		}
		if j := s.slots.get(job.h); !s.isHeldByPause(job.h) && !s.leaveToOwner(now, job.h) {
			s.timeIsUp(now, job.h, j, fx)
		}
	}
	return due == n
}

// isHeldByPause reports whether a job must not enter its queue because that is paused in. A job that was in the queue of a
// node that is gone only changes its node.
func (s *protocol) isHeldByPause(h uint32) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	if j.retry == 0 || s.queues[j.queue].pause&PauseIn == 0 {
		return false
	}
	wasQueued := c != nil && c.flags&flagUnclaimed != 0 && (c.location == locationQueued || j.flags&flagDelay == 0)
	return !wasQueued || !s.isAbandoned(h)
}

// endDelayOfCopy is called when the DELAY of a copy ends. Its owner queues the job now, unless it is gone.
func (s *protocol) endDelayOfCopy(now int64, h uint32) {
	j := s.slots.get(h)
	s.reschedule(h, func() { j.becomeCopy(copyQueued, j.qtime) })
	if s.slots.copies(h).asked == awaitsDelay {
		s.markOwnerless(now, h)
	} else {
		s.seekOwner(now, h)
	}
}

// onDelayed is called when a node says that it will queue a job at the end of its delay.
//
// Invariant: it changes only which node is taken for the owner. The delay of the copy here stays as it is.
func (s *protocol) onDelayed(now int64, from uint16, id *jobid.ID, fx *Effects) {
	s.onHolders(now, from, id, nodeset.Of(from), fx)
	h := s.index.Find(id)
	if h == 0 || !s.isStandby(h) || s.slots.get(h).state != copyDelayed {
		return
	}
	c := s.slots.copies(h)
	s.reschedule(h, func() {
		c.resumeClock()
		c.node, c.flags = from, c.flags|flagUnclaimed
	})
	s.markIfOwnerGone(now, h)
}
