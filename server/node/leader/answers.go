package leader

import (
	"slices"
	"sync"

	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A follower answers the questions of its leader in small steps, as fast as the link allows.

const (
	offerBatches = 8        // changes whose ids share a message
	namesBatch   = 1024     // queues whose names do
	namesBytes   = 64 << 10 // and the size at which they stop

	// transitWait is how long a node that is asked for a queue waits for jobs in transit, in milliseconds. Their producers
	// expect the leader to have the jobs when they get a reply.
	transitWait = 250
)

// answers has the work that the leader waits for.
type answers struct {
	mu     sync.Mutex
	tasks  []*task
	wanted [][]jobid.ID // of which the leader needs copies

	workedAt unit.Millis // when the last step was taken, ms; only the goroutine of the timers uses it
}

// task is a question that is being answered.
type task struct {
	from     nodeset.Node // the leader, which may be this node
	epoch    uint64
	askedAt  unit.Millis
	question wire.Gather
	shard    int
	cursor   model.Cursor
	unsent   []string // the rest of the answer to a key listing
}

func (t *task) isOffer() bool {
	step := t.question.Step
	return step == wire.AskAll || step == wire.AskMisplaced || step == wire.AskAgain
}

// latestOffer returns the last task that offers elements, or nil. The leader has given up the rounds of earlier ones.
func latestOffer(tasks []*task) *task {
	for _, t := range slices.Backward(tasks) {
		if t.isOffer() {
			return t
		}
	}
	return nil
}

// mayAsk reports whether a node may ask this one.
func (l *Leader) mayAsk(from nodeset.Node) bool {
	v := l.peers.View()
	if from == nodeset.Self {
		return true
	}
	follows := v.Role == model.Follower || v.Role == model.Joining
	return follows && v.Leader == from
}

// answer begins to answer a question. A node that does not follow its sender any more has told it so.
func (l *Leader) answer(from nodeset.Node, question *wire.Gather) {
	t := &task{from: from, epoch: l.Epoch(), askedAt: l.clock.Now(), question: *question}
	a := &l.answers
	if !l.mayAsk(from) {
		return
	}
	if question.Step == wire.AskSizes {
		l.sendToAsker(t, &wire.Gather{Step: wire.Answered, Round: question.Round, Sizes: l.largeQueues()}, nil)
		return
	}
	if question.Step == wire.AskQueues && l.yield(t) {
		l.sendAnswered(t, nil)
		return
	}
	for i, name := range t.question.Names {
		t.question.Names[i] = slices.Clone(name) // the message's memory is reused
	}
	a.mu.Lock()
	if question.Step == wire.Want {
		a.wanted = append(a.wanted, question.IDs)
	} else {
		a.tasks = append(a.tasks, t)
	}
	a.mu.Unlock()
	l.workSoon()
}

func (l *Leader) sendAnswered(t *task, j *shards.Journal) {
	l.sendToAsker(t, &wire.Gather{Step: wire.Answered, Round: t.question.Round}, j)
}

func (l *Leader) sendToAsker(t *task, m *wire.Gather, j *shards.Journal) {
	if t.from == nodeset.Self {
		l.receiveAnswer(nodeset.Self, m)
	} else {
		l.sendGather(nodeset.Of(t.from), m, j)
	}
}

// mustWaitFor reports whether the link to the leader is too busy for the next step.
func (l *Leader) mustWaitFor(leader nodeset.Node) bool {
	hasBodies := l.hasWanted()
	for _, sh := range l.shards.All() {
		hasBodies = hasBodies || sh.HasMisplaced()
	}
	lacksRoom := hasBodies && !l.peers.HaveRoom(nodeset.Of(leader))
	delaysClients := l.Forwards() && l.pausesForClients(nodeset.Of(leader), l.answers.workedAt)
	return lacksRoom || delaysClients || l.peers.Backlogged(leader)
}

// answerStep takes one step with each kind of work. It reports whether it has done something, and whether work is left
// that must wait.
func (l *Leader) answerStep() (worked, waits bool) {
	a := &l.answers
	v := l.peers.View()
	if v.Leader != 0 && l.mustWaitFor(v.Leader) {
		return false, true
	}
	passes, _ := l.passMisplaced()
	sends := l.sendWanted()
	a.mu.Lock()
	tasks := a.tasks
	a.tasks = nil
	a.mu.Unlock()
	latest := latestOffer(tasks)
	tasks = slices.DeleteFunc(tasks, func(t *task) bool {
		replaced := t.isOffer() && t != latest
		if t.epoch != l.Epoch() || replaced {
			return true
		}
		done, went := l.taskStep(t, passes, sends)
		worked = worked || went
		if done {
			l.sendChangeCounts(t)
			l.sendAnswered(t, l.shards.Journal())
		}
		return done
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tasks = append(tasks, a.tasks...)
	worked = worked || passes || sends
	if worked {
		a.workedAt = l.clock.Now()
	}
	return worked, len(a.tasks) > 0
}

// taskStep goes on with a task. passes and sends say that jobs and copies are still being sent.
func (l *Leader) taskStep(t *task, passes, sends bool) (done, worked bool) {
	switch step := t.question.Step; {
	case step == wire.AskQueues:
		return l.yield(t), false
	case step == wire.AskCopies:
		return !sends && !l.hasWanted(), false
	case t.shard == len(l.shards.All()):
		return !passes && l.passRest(), false
	case step == wire.AskNames:
		l.nameQueues(t)
	case l.running.Load() > 0, l.shards.HasLongWork(): // this node has just resigned or joined, and a command still runs
		return false, false
	case l.shards.IsRemovingFrom(func(queue string) bool { return t.question.Stage.Covers([]byte(queue)) }): // the leader would show the rest
		return false, false
	case t.shard == 0 && t.cursor.AtStart() && l.clock.Now() < t.askedAt+transitWait && l.shards.Withholds(): // the leader would queue those jobs again
		return false, false
	case !t.question.Stage.IsFirst() && !l.peers.HaveRoom(nodeset.Of(t.from)): // commands for the queues of earlier stages share the link
		return false, false
	default:
		l.offer(t)
	}
	if t.cursor.Done() {
		t.shard++
		t.cursor = model.Cursor{}
	}
	return false, true
}

// yield goes on with handing over the queues of a question, and reports whether the leader has all that it can get.
// It names the queues of which other jobs stay here.
func (l *Leader) yield(t *task) bool {
	if l.recovery.MayFindJobs() && slices.ContainsFunc(t.question.Names, l.holdsPlainJobs) {
		return false // the upkeep may find jobs to take over
	}
	var left, inUse [][]byte
	for _, name := range t.question.Names {
		done := true // also if the AOF has no space
		_ = l.shards.Apply(l.shards.ByQueue(name), shards.ForJobs(model.MaxGiven), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			done = s.Passing.Begin(now, name, t.question.Keep, fx) && !slices.ContainsFunc(fx.Outbox.Mail, func(m model.Mail) bool { return m.Safe })
			if !done && l.peers.Self.Ending() {
				t.askedAt = now // the jobs are still to be given away
			}
			done = done && !(s.Queues.MayHaveJobsInTransit(now, name) && now < t.askedAt+transitWait)
			if done && t.from != nodeset.Self && s.Queues.HasOtherJobs(name) {
				inUse = append(inUse, name)
			}
		})
		if !done {
			left = append(left, name)
		}
	}
	if len(inUse) > 0 {
		l.sendToAsker(t, &wire.Gather{Step: wire.Named, Round: t.question.Round, Names: inUse}, nil)
	}
	t.question.Names = left
	return len(left) == 0
}

func (l *Leader) holdsPlainJobs(name []byte) (holds bool) {
	l.shards.ByQueue(name).Read(func(s *store.Shard) { holds = s.Queues.HoldsPlainJobs(name) })
	return holds
}

func (l *Leader) nameQueues(t *task) {
	m := &wire.Gather{Step: wire.Named, Round: t.question.Round}
	bytes := 0
	add := func(name string) bool {
		m.Names = append(m.Names, []byte(name))
		bytes += len(name)
		return bytes < namesBytes
	}
	if t.question.Keep {
		l.shards.All()[t.shard].Read(func(s *store.Shard) {
			t.cursor.Position, _ = s.Queues.ScanListsInTransit(l.clock.Now(), t.cursor.Position, namesBatch, add)
		})
	} else {
		l.nameSelected(t, add)
	}
	if len(m.Names) > 0 {
		l.sendToAsker(t, m, nil)
	}
}

// nameSelected passes the next names of a key listing to add, until that returns false.
func (l *Leader) nameSelected(t *task, add func(name string) bool) {
	if t.unsent == nil {
		l.shards.Selected(shards.ParseSelection(t.question.Names), func(name string) { t.unsent = append(t.unsent, name) })
	}
	for more := true; more && len(t.unsent) > 0; t.unsent = t.unsent[1:] {
		more = add(t.unsent[0])
	}
	if len(t.unsent) == 0 {
		t.shard = len(l.shards.All())
	}
}

// offer offers some elements. If the AOF has no space for that, it skips the shard, and the leader asks again later.
//
// A dead or leased job needs a message of its own, which costs the leader far more than an id. So a step covers fewer of those.
func (l *Leader) offer(t *task) {
	revision := l.rules.Revision()
	m := &wire.Gather{Step: wire.Offer, Round: t.question.Round}
	sh := l.shards.All()[t.shard]
	for i, messages := 0, 0; i < offerBatches && messages < gatherBatch && !t.cursor.Done(); i++ {
		err := l.shards.Apply(sh, shards.ForJobs(gatherBatch), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			s.Gathering.NoteLeaderRules(t.from, revision)
			m.IDs = s.Gathering.Offer(now, t.cursor.For(gatherBatch), &t.question, m.IDs, fx)
			messages += len(fx.Outbox.Mail)
		})
		if err != nil {
			t.cursor.Finish()
			l.shards.ApplyUnlogged(sh, func(s *store.Shard, _ unit.Millis, _ *model.Effects) { s.NoteMissed(t.from) })
		}
	}
	if len(m.IDs) > 0 {
		l.sendGather(nodeset.Of(t.from), m, nil)
	}
	if t.cursor.Done() {
		l.sendPastElements(t)
	}
}

// sendPastElements ends the offers of a shard.
func (l *Leader) sendPastElements(t *task) {
	if t.question.Step == wire.AskMisplaced {
		return
	}
	m := &wire.Gather{Step: wire.Past, Names: make([][]byte, t.shard+1)}
	l.shards.All()[t.shard].Read(func(s *store.Shard) { m.Names[t.shard] = s.PastElements.Encode() })
	if len(m.Names[t.shard]) > 0 {
		l.sendGather(nodeset.Of(t.from), m, nil)
	}
}

func (l *Leader) hasWanted() bool {
	a := &l.answers
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.wanted) > 0
}

// sendWanted sends the leader some copies, and reports whether it has.
func (l *Leader) sendWanted() bool {
	a := &l.answers
	a.mu.Lock()
	var ids []jobid.ID
	if len(a.wanted) > 0 {
		ids = a.wanted[0]
	}
	a.mu.Unlock()
	if len(ids) > 0 {
		sh, batch := l.shards.FirstBatch(ids)
		l.shards.ApplyUnlogged(sh, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			ids = ids[s.Gathering.SendWanted(now, batch, fx):]
		})
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.wanted) == 0 || ids == nil {
		return false
	}
	a.wanted[0] = ids
	if len(ids) == 0 {
		a.wanted[0] = nil
		a.wanted = a.wanted[1:]
	}
	return true
}

// passMisplaced hands some queued jobs of lists over to the leader, and reports whether it can go on now, or when the leader
// answers again.
func (l *Leader) passMisplaced() (more, later bool) {
	for _, sh := range l.shards.All() {
		if sh.HasMisplaced() {
			_ = l.shards.Apply(sh, shards.ForJobs(model.MaxGiven), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
				more = s.Passing.Step(now, fx) || more
				later = later || s.Passing.AwaitsSlowLeader()
			})
		}
	}
	return more, later
}

// passRest goes on with passMisplaced, and reports whether the leader has all jobs that it takes.
func (l *Leader) passRest() (done bool) {
	more, later := l.passMisplaced()
	return !more && !later
}

// sendChangeCounts is called when a question is answered. If the leader gathers all lists, it gets their versions too.
func (l *Leader) sendChangeCounts(t *task) {
	if t.question.Step != wire.AskAll {
		return
	}
	m := &wire.Gather{Step: wire.Counted}
	for _, sh := range l.shards.All() {
		sh.Read(func(s *store.Shard) { m.Names = append(m.Names, s.Queues.ChangeCounts()) })
	}
	l.sendGather(nodeset.Of(t.from), m, nil)
}
