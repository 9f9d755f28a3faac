package leader

import (
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The leader gathers the elements of all lists when its term begins, and whenever a follower comes or goes.
// store/internal/protocol/leader_gather.go says how. This file says when, and how fast.

const (
	followerWait = 2000 // milliseconds for which a new leader waits for peers that do not follow it yet
	gatherTries  = 3    // so often a new leader begins again because a link has failed, before it serves with what it has
	gatherRetry  = 5000 // milliseconds until it gathers again, if it had no space for an element

	gatherBatch = 256 // jobs that one change visits
	workSteps   = 64  // steps of one call of Work
	workPoll    = 2   // milliseconds until work goes on that had to wait

	delayedPause = 20 // milliseconds between two steps that send over a delayed link
)

// gatherer is the leader's state. It is under Leader.mu.
type gatherer struct {
	began     unit.Millis // when the term began, or the first peer came; ms
	answering nodeset.Set // followers that are asked
	expected  bool        // a peer may be about to follow
	again     bool        // the elements must be gathered
	retryAt   unit.Millis // the same from this time on; 0: never

	// Rules that give queues a gate have a revision. The leader must gather the jobs of those queues.
	rulesKnown, rulesGathered uint64
	newRules                  []string // the entries that the next pass sends first, because a follower may not have them yet

	rounds     map[uint64]*Round
	lastRound  uint64
	firstRound uint64 // see model.View

	deferred wire.QueueSet // the queues that the leader does not serve yet, although it serves the others

	pass    *pass // nil between two
	givenUp int   // passes in a row that have ended early, because a follower came meanwhile
}

// pass is one gathering. Only the goroutine of the timers changes it, apart from the fields under Leader.mu.
type pass struct {
	step   wire.Step // of the round; 0: the elements are being claimed
	round  *Round
	tries  int
	rules  uint64 // gatherer.rulesKnown when it began
	shard  int
	cursor model.Cursor
	sentAt unit.Millis // when claiming last sent messages, ms

	missing missingJobs

	stage   wire.Stage
	later   []wire.Stage
	present nodeset.Set // followers that have answered in all stages that are over
	known   nodeset.Set // followers that had offered all their elements before, and have kept in touch

	// Under Leader.mu.
	asked      nodeset.Set // followers that have answered all rounds of the stage so far
	wanted     bool        // this round has found elements that the leader did not know
	incomplete bool        // it had no space for something

	// Several followers may offer an element that the leader lacks. It asks one, and keeps the other offers in case that sends nothing.
	requested map[jobid.ID]bool
	reserve   []offer
}

// endTerm forgets what the followers have answered.
func (g *gatherer) endTerm(now unit.Millis, members []*member) {
	for _, r := range g.rounds {
		r.failed = true
	}
	for _, m := range members {
		m.follows = false
		m.answers = false
		m.gathered = false
		m.served = false
	}
	g.began = now
	g.answering = nodeset.Set{}
	g.again = true
	g.retryAt = 0
	g.pass = nil
	g.firstRound = g.lastRound + 1
	g.deferred = ""
}

// disturb is called when messages to or from a peer may be lost.
func (g *gatherer) disturb(m *member) {
	for _, r := range g.rounds {
		r.failed = r.failed || r.wait.Awaited().Has(m.Number)
	}
	if m.follows {
		g.again = true
		g.firstRound = g.lastRound + 1
	}
}

// review notes which peers follow, and completes a view. It reports whether there is work to do.
//
// A leader that serves all queues leaves a slow follower out. A new one waits until that is stale, because it may have the first jobs of a queue.
func (g *gatherer) review(now unit.Millis, t term, serving bool, members []*member, v *model.View) (work bool) {
	if g.began == 0 {
		g.began = now
	}
	g.answering = nodeset.Set{}
	g.expected = false
	for _, m := range members {
		follows := m.status != nil && m.status.Leader == t.leader && m.status.Term == t.since
		inTime := v.Responsive().Has(m.Number) || !serving && m.Up && !m.Stale
		answers := follows && inTime
		if answers && !m.answers {
			g.again = true
			g.firstRound = g.lastRound + 1
			work = true
		}
		m.follows = follows
		m.answers = answers
		if answers {
			g.answering = g.answering.With(m.Number)
		} else {
			g.leaveOut(m.Number)
		}
		m.gathered = m.gathered && follows
		m.served = m.served && follows
		if answers && m.served {
			v.Gathered = v.Gathered.With(m.Number)
		}
		sick := m.status != nil && m.status.Fitness == wire.Sick
		mayFollow := !m.gone && !sick && !(follows && m.Up)
		awaited := mayFollow && now-g.began < followerWait
		g.expected = g.expected || awaited
	}
	if g.retryAt != 0 && now >= g.retryAt {
		g.again = true
		g.retryAt = 0
	}
	if g.again || g.pass != nil {
		v.Gathered = nodeset.Set{}
	}
	v.FirstRound = g.firstRound
	v.Gathering = g.pass != nil
	v.GatheredRules = g.rulesGathered
	mustBegin := g.again && g.pass == nil
	work = work || mustBegin
	for _, r := range g.rounds {
		work = work || r.isIdle()
	}
	return work
}

// leaveOut lets no round wait for a node any more.
func (g *gatherer) leaveOut(node nodeset.Node) {
	for _, r := range g.rounds {
		r.wait.Drop(node)
	}
	if g.pass != nil {
		g.pass.asked = g.pass.asked.Without(node)
	}
}

// giveUpPass ends a pass early, so that the next one includes a new follower.
func (g *gatherer) giveUpPass() {
	if r := g.pass.round; r != nil {
		r.failed = true
	}
	g.pass = nil
	g.again = true
	g.givenUp++
}

// IsGathering reports whether the node leads and collects elements. Meanwhile it hands no job of a list over.
func (l *Leader) IsGathering() bool { return l.peers.View().Gathering }

// workSoon makes the timers call Work.
func (l *Leader) workSoon() {
	l.due.Store(1)
	l.alarm.WakeAt(0)
}

// Work goes on with gathering, and with the answers to the leader. It runs on the goroutine of the timers.
func (l *Leader) Work() {
	l.due.Store(clock.Never)
	l.giveBackWaiting()
	l.endIdleRounds()
	for range workSteps {
		gathers := l.gatherStep()
		answers, waits := l.answerStep()
		if !gathers && !answers {
			if waits {
				l.due.CompareAndSwap(clock.Never, int64(l.clock.Now()+workPoll))
			}
			return
		}
	}
	l.due.Store(1)
}

// pausesForClients reports whether the next step must wait, because its messages would delay commands and replies on the link to one of
// some nodes. lastStep is in milliseconds. Other bulk may cause the delay, so gathering only slows down.
func (l *Leader) pausesForClients(nodes nodeset.Set, lastStep unit.Millis) bool {
	return l.clock.Now() < lastStep+delayedPause && l.peers.AreDelayed(nodes)
}

// gatherStep takes the next step of a pass, or begins one. It reports false if there is nothing to do now.
func (l *Leader) gatherStep() bool {
	g := &l.gather
	l.mu.Lock()
	if g.pass != nil && l.delaysNewcomer(g.pass) {
		g.giveUpPass()
	}
	ps := g.pass
	hasWaited := l.serving || !g.expected
	begin := ps == nil && g.again && l.Leads() && hasWaited
	var newcomers, followers nodeset.Set
	var newRules []string
	if begin {
		ps = &pass{rules: g.rulesKnown}
		g.pass = ps
		followers = g.answering
		newRules = g.newRules
		g.newRules = nil
		for _, m := range l.members {
			if m.answers && !m.served {
				newcomers = newcomers.With(m.Number)
			}
		}
	}
	l.mu.Unlock()
	switch {
	case begin:
		l.Refresh() // no shard hands an element over from now on
		l.shards.AwaitChanges()
		l.sendRules(followers.Minus(newcomers), newRules)
		l.sendRules(newcomers, l.entriesFor(newcomers))
		if !newcomers.Empty() { // they deliver once they are served, so pauses and purges cannot wait for the upkeep
			l.recovery.Relink()
			l.recovery.CatchUp()
		}
		if !l.askSizes(ps) {
			l.nextRound(ps)
		}
	case ps == nil:
		return false
	case ps.step == 0:
		return l.claimStep(ps)
	case !ps.round.Done():
		return false
	case ps.step == wire.AskSizes:
		ps.beginStage(planStages(ps.round.sizes, l.stageJobs))
		l.nextRound(ps)
	default:
		l.useReserve(ps)
		l.nextRound(ps)
	}
	return true
}

// nextRound asks the next question of a pass, or goes on to claiming.
func (l *Leader) nextRound(ps *pass) {
	g := &l.gather
	l.mu.Lock()
	defer l.mu.Unlock()
	if g.pass != ps {
		return
	}
	switch {
	case ps.round == nil, ps.round.failed && ps.tries < gatherTries:
		l.beginOffers(ps)
	case ps.round.failed:
		ps.step = 0
		ps.incomplete = true
	case ps.wanted:
		ps.step = wire.AskCopies
	case ps.step == wire.AskCopies: // other followers may know that some of those elements are finished
		ps.step = wire.AskAgain
	default:
		ps.step = 0
	}
	ps.wanted = false
	if ps.step == 0 {
		if !g.answering.In(ps.asked) && g.givenUp < gatherTries { // a new follower may have delivered what this pass would queue
			g.giveUpPass()
		}
		return
	}
	ps.round = &Round{wake: l.workSoon}
	number := l.await(ps.round, ps.asked)
	for _, m := range l.members {
		question := &wire.Gather{Step: ps.step, Round: number, Stage: ps.stage}
		if ps.step == wire.AskAll && ps.known.Has(m.Number) {
			question.Step = wire.AskMisplaced
		}
		if ps.asked.Has(m.Number) {
			m.gathered = false
			l.sendGather(nodeset.Of(m.Number), question, nil)
		}
	}
	l.due.Store(1) // the round may wait for nobody
}

// beginOffers prepares the first round of a stage, or its repetition. The caller holds Leader.mu.
func (l *Leader) beginOffers(ps *pass) {
	g := &l.gather
	ps.step = wire.AskAll
	ps.asked = g.answering
	ps.tries++
	if ps.stage.IsFirst() { // whatever happens from now on needs another pass
		g.again = g.rulesKnown != ps.rules
		ps.present = g.answering
		for _, m := range l.members {
			if m.gathered {
				ps.known = ps.known.With(m.Number)
			}
		}
	}
	if ps.tries > 1 {
		ps.known = nodeset.Set{}
	}
}

// NoteIncomplete is called when the leader had no space for an element.
func (l *Leader) NoteIncomplete() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ps := l.gather.pass; ps != nil {
		ps.incomplete = true
	}
}

// NoteFlush is called when the node has dropped all its jobs. If it leads, it must gather those that its followers still hold. It does not
// begin at once, because they may be flushed next.
func (l *Leader) NoteFlush() {
	l.NoteIncomplete()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.members {
		m.gathered = false
	}
	l.gather.retryAt = l.clock.Now() + gatherRetry
}

// claimStep queues some elements, and ends the stage after the last. It reports false if it must wait for a link, for missing jobs, or for
// space in the AOF.
func (l *Leader) claimStep(ps *pass) bool {
	now := l.clock.Now()
	if ps.shard == len(l.shards.All()) {
		if !ps.missing.endWalk(now, ps.stage) {
			l.endStage(ps)
			return true
		}
		ps.shard = 0
	}
	if now < ps.missing.walkAt {
		l.due.CompareAndSwap(clock.Never, int64(now+workPoll))
		return false
	}
	if v := l.peers.View(); v.Role == model.Leader && l.pausesForClients(v.Responsive(), ps.sentAt) {
		l.due.CompareAndSwap(clock.Never, int64(l.clock.Now()+workPoll))
		return false
	}
	return l.shards.Apply(l.shards.All()[ps.shard], shards.ForJobs(gatherBatch), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		if !ps.cursor.Done() {
			ps.missing.count += s.Gathering.QueueElements(now, ps.cursor.For(gatherBatch), ps.stage, fx)
		} else if !s.Gathering.Serve(now, gatherBatch, fx) {
			ps.shard++
			ps.cursor = model.Cursor{}
		}
		if len(fx.Outbox.Mail) > 0 {
			ps.sentAt = now
		}
	}) == nil
}

// endStage lets the leader serve the queues of a stage, and begins the next one.
func (l *Leader) endStage(ps *pass) {
	l.mu.Lock()
	if l.gather.pass == ps {
		l.serveStage(ps)
		if len(ps.later) == 0 {
			l.endPass(ps)
		}
	}
	l.mu.Unlock()
	l.Refresh()
	l.recovery.ServeNodes()
	if len(ps.later) > 0 {
		ps.beginStage(ps.later)
		l.nextRound(ps)
	}
}

// serveStage opens the queues of a stage to the clients of the leader, and of the followers that have answered. The caller holds
// Leader.mu.
//
// Invariant: under the majority rule, a follower counts for the leader only if it has offered each queue that the leader begins to serve.
func (l *Leader) serveStage(ps *pass) {
	g := &l.gather
	ps.present = ps.present.And(ps.asked)
	for _, m := range l.members {
		switch {
		case ps.present.Has(m.Number):
			m.deferred = ps.stillDeferred(m.served, m.deferred)
			m.served = true
		case g.deferred != "" && l.peers.View().ByMajority:
			m.served = false
		}
	}
	if !l.serving { // the limiters of later stages stay closed, because their queues are deferred
		g.rulesGathered = ps.rules
	}
	g.deferred = ps.stillDeferred(l.serving, g.deferred)
	l.serving = true
}

// endPass is called after the last stage. The caller holds Leader.mu.
func (l *Leader) endPass(ps *pass) {
	g := &l.gather
	g.pass = nil
	g.givenUp = 0
	g.rulesGathered = ps.rules
	for _, m := range l.members {
		if ps.present.Has(m.Number) {
			m.gathered = !ps.incomplete
		}
	}
	if ps.incomplete {
		g.retryAt = l.clock.Now() + gatherRetry
	}
}
