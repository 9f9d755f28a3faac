package node

import (
	"slices"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// The leader gathers the elements of all lists when its term begins, and whenever a follower comes or goes.
// store/protocol_gather.go says how. This file says when, and how fast.

const (
	followerWait = 2000 // milliseconds for which a new leader waits for peers that do not follow it yet
	gatherTries  = 3    // so often a new leader begins again because a link has failed, before it serves with what it has
	gatherRetry  = 5000 // milliseconds until it gathers again, if it had no space for an element

	gatherBatch = 256 // jobs that one change visits
	workSteps   = 64  // steps of one call of workOnLists
	workPoll    = 2   // milliseconds until work goes on that had to wait
)

// gatherer is the leader's state. It is under peers.mu.
type gatherer struct {
	began     int64     // when the term began, or the first peer came; ms
	answering store.Set // followers that are asked
	expected  bool      // a peer may be about to follow
	again     bool      // the elements must be gathered
	retryAt   int64     // the same from this time on; 0: never

	// Rules that give queues a gate have a revision. The leader must gather the jobs of those queues.
	rulesKnown, rulesGathered uint64
	newRules                  []string // the entries that the next pass sends first, because a follower may not have them yet

	rounds     map[uint64]*Round
	lastRound  uint64
	firstRound uint64 // see store.View

	pass    *pass // nil between two
	givenUp int   // passes in a row that have ended early, because a follower came meanwhile
}

// pass is one gathering. Only the goroutine of the timers changes it, apart from the fields under peers.mu.
type pass struct {
	step  wire.Step // of the round; 0: the elements are being claimed
	round *Round
	tries int
	rules uint64 // gatherer.rulesKnown when it began
	shard int
	pos   int64

	// Under peers.mu.
	asked      store.Set // followers that have answered all rounds so far
	wanted     bool      // this round has found elements that the leader did not know
	incomplete bool      // it had no space for something

	// Several followers may offer an element that the leader lacks. It asks one, and keeps the other offers in case that sends nothing.
	requested map[store.ID]bool
	reserve   []offer
}

// offer has elements that a follower holds.
type offer struct {
	from uint16
	ids  []store.ID
}

// request returns those of some wanted elements that no other follower was asked for.
func (ps *pass) request(from uint16, wanted []store.ID) (first []store.ID) {
	if ps.requested == nil {
		ps.requested = map[store.ID]bool{}
	}
	later := offer{from: from}
	for _, id := range wanted {
		if ps.requested[id] {
			later.ids = append(later.ids, id)
		} else {
			ps.requested[id], first = true, append(first, id)
		}
	}
	if len(later.ids) > 0 {
		ps.reserve = append(ps.reserve, later)
	}
	ps.wanted = true
	return first
}

// endTerm forgets what the followers have answered.
func (g *gatherer) endTerm(now int64, members []*member) {
	for _, r := range g.rounds {
		r.failed = true
	}
	for _, m := range members {
		m.lead.follows, m.lead.answers, m.lead.gathered, m.lead.served = false, false, false, false
	}
	g.began, g.answering, g.again, g.retryAt, g.pass, g.firstRound = now, store.Set{}, true, 0, nil, g.lastRound+1
}

// disturb is called when messages to or from a peer may be lost.
func (g *gatherer) disturb(m *member) {
	for _, r := range g.rounds {
		r.failed = r.failed || r.waiting.Has(m.number)
	}
	if m.lead.follows {
		g.again, g.firstRound = true, g.lastRound+1
	}
}

// review notes which peers follow, and completes a view. It reports whether there is work to do.
func (g *gatherer) review(now int64, t term, members []*member, v *store.View) (work bool) {
	if g.began == 0 {
		g.began = now
	}
	g.answering, g.expected = store.Set{}, false
	for _, m := range members {
		ml := &m.lead
		follows := ml.status != nil && ml.status.Leader == t.leader && ml.status.Term == t.since
		answers := follows && working(v).Has(m.number)
		if answers && !ml.answers {
			g.again, g.firstRound = true, g.lastRound+1
		}
		if ml.follows, ml.answers = follows, answers; answers {
			g.answering = g.answering.With(m.number)
		} else {
			g.leaveOut(m.number)
		}
		ml.gathered, ml.served = ml.gathered && follows, ml.served && follows
		if answers && ml.served {
			v.Gathered = v.Gathered.With(m.number)
		}
		sick := ml.status != nil && ml.status.Fitness == wire.Sick
		mayFollow := !ml.gone && !sick && !(follows && ml.up)
		g.expected = g.expected || mayFollow && now-g.began < followerWait
	}
	if g.retryAt != 0 && now >= g.retryAt {
		g.again, g.retryAt = true, 0
	}
	if g.again || g.pass != nil {
		v.Gathered = store.Set{}
	}
	v.FirstRound, v.Gathering, v.GatheredRules = g.firstRound, g.pass != nil, g.rulesGathered
	return g.again && g.pass == nil
}

// leaveOut lets no round wait for a node any more.
func (g *gatherer) leaveOut(node uint16) {
	for _, r := range g.rounds {
		r.waiting = r.waiting.Without(node)
	}
	if g.pass != nil {
		g.pass.asked = g.pass.asked.Without(node)
	}
}

// IsGathering reports whether the node leads and collects elements. Meanwhile it hands no job of a list over.
func (n *Node) IsGathering() bool { return n.peers.view.Load().Gathering }

// workSoon makes the timers call workOnLists.
func (n *Node) workSoon() {
	n.lead.due.Store(1)
	n.timers.reschedule(0)
}

// keepLists is the upkeep of the leader and of its followers.
func (n *Node) keepLists() {
	n.lead.streams.Resume()
	n.polls.expire(n.clock.Now())
	n.renewMarks()
	n.workOnLists()
}

// workOnLists goes on with gathering, and with the answers to the leader. It runs on the goroutine of the timers.
func (n *Node) workOnLists() {
	n.lead.due.Store(never)
	n.giveBackWaiting()
	n.endIdleRounds()
	for range workSteps {
		gathers := n.gatherStep()
		answers, waits := n.answerStep()
		if !gathers && !answers {
			if waits {
				n.lead.due.CompareAndSwap(never, n.clock.Now()+workPoll)
			}
			return
		}
	}
	n.lead.due.Store(1)
}

// gatherStep takes the next step of a pass, or begins one. It reports false if there is nothing to do now.
func (n *Node) gatherStep() bool {
	p, g := &n.peers, &n.lead.gather
	p.mu.Lock()
	ps := g.pass
	begin := ps == nil && g.again && n.Leads() && (n.lead.serving || !g.expected)
	var newcomers, followers store.Set
	var newRules []string
	if begin {
		ps = &pass{rules: g.rulesKnown}
		g.pass, followers, newRules, g.newRules = ps, g.answering, g.newRules, nil
		for _, m := range p.members {
			if m.lead.answers && !m.lead.served {
				newcomers = newcomers.With(m.number)
			}
		}
	}
	p.mu.Unlock()
	switch {
	case begin:
		n.readLinks()                                               // no shard hands an element over from now on
		n.onEachShard(func(*store.Shard, int64, *store.Effects) {}) // changes that began earlier have posted their messages
		n.sendRules(followers.Minus(newcomers), newRules)
		n.sendRules(newcomers, n.entriesFor(newcomers))
		n.nextRound(ps)
	case ps == nil:
		return false
	case ps.step == 0:
		return n.claimStep(ps)
	case ps.round.Done():
		n.useReserve(ps)
		n.nextRound(ps)
	default:
		return false
	}
	return true
}

// useReserve is called at the end of a round. If the copies that were asked for should be here, it asks other followers for those
// that are not.
func (n *Node) useReserve(ps *pass) {
	n.peers.mu.Lock()
	var reserve []offer
	switch {
	case ps.round.failed: // all offer again
		ps.requested, ps.reserve = nil, nil
	case ps.step == wire.AskCopies:
		reserve, ps.requested, ps.reserve = ps.reserve, nil, nil
		reserve = slices.DeleteFunc(reserve, func(o offer) bool { return !ps.asked.Has(o.from) })
	}
	n.peers.mu.Unlock()
	for _, o := range reserve {
		n.receiveOffer(o.from, &wire.Gather{IDs: o.ids})
	}
}

// nextRound asks the next question of a pass, or goes on to claiming.
func (n *Node) nextRound(ps *pass) {
	p, g := &n.peers, &n.lead.gather
	p.mu.Lock()
	defer p.mu.Unlock()
	if g.pass != ps {
		return
	}
	switch {
	case ps.round == nil || ps.round.failed && ps.tries < gatherTries:
		ps.step, ps.asked, ps.tries, g.again = wire.AskAll, g.answering, ps.tries+1, g.rulesKnown != ps.rules
	case ps.round.failed:
		ps.step, ps.incomplete = 0, true
	case ps.wanted:
		ps.step = wire.AskCopies
	case ps.step == wire.AskCopies: // other followers may know that some of those elements are finished
		ps.step = wire.AskAgain
	default:
		ps.step = 0
	}
	if ps.wanted = false; ps.step == 0 {
		if !g.answering.In(ps.asked) && g.givenUp < gatherTries { // a new follower may have delivered what this pass would queue
			g.pass, g.again, g.givenUp = nil, true, g.givenUp+1
		}
		return
	}
	ps.round = &Round{wake: n.workSoon}
	g.open(n.clock.Now(), ps.round, ps.asked)
	for _, m := range p.byNumber() {
		question := &wire.Gather{Step: ps.step, Round: ps.round.number}
		if ps.step == wire.AskAll && m.lead.gathered && ps.tries == 1 {
			question.Step = wire.AskStrays
		}
		if ps.asked.Has(m.number) {
			m.lead.gathered = false
			n.sendGather(store.SetOf(m.number), question, nil)
		}
	}
	n.lead.due.Store(1) // the round may wait for nobody
}

// receiveOffer asks a follower for the elements that this node does not know.
func (n *Node) receiveOffer(from uint16, m *wire.Gather) {
	var wanted []store.ID
	var failed error
	for ids := m.IDs; len(ids) > 0 && n.Leads(); {
		sh, batch := n.firstBatch(ids)
		ids = ids[len(batch):]
		failed = firstError(failed, n.apply(sh, forJobs(len(batch)), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			wanted = s.Wanted(now, from, batch, wanted, fx)
		}))
	}
	if failed != nil {
		n.noteIncomplete()
	}
	if len(wanted) == 0 {
		return
	}
	p := &n.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	if ps := n.lead.gather.pass; ps != nil && ps.step != 0 {
		wanted = ps.request(from, wanted)
	}
	if len(wanted) > 0 {
		n.sendGather(store.SetOf(from), &wire.Gather{Step: wire.Want, IDs: wanted}, nil)
	}
}

// takeElement lets a shard receive a copy that the leader needs, however much memory the node uses.
func (n *Node) takeElement(sh *shard, from uint16, e wire.Envelope, c *wire.Copy) (taken bool) {
	var refused error
	err := n.apply(sh, forCopy(c), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) { refused = s.Receive(now, from, e, fx) })
	if err != nil || refused != nil {
		n.noteIncomplete()
	}
	return err == nil
}

// firstBatch returns the first few of some ids, which are all in one shard.
func (n *Node) firstBatch(ids []store.ID) (*shard, []store.ID) {
	sh, k := n.byHash(ids[0].Hash()), 1
	for k < min(len(ids), gatherBatch) && n.byHash(ids[k].Hash()) == sh {
		k++
	}
	return sh, ids[:k]
}

// noteIncomplete is called when the leader had no space for an element.
func (n *Node) noteIncomplete() {
	p := &n.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	if ps := n.lead.gather.pass; ps != nil {
		ps.incomplete = true
	}
}

// claimStep queues some elements, and ends the pass after the last. It reports false if the log has no space.
func (n *Node) claimStep(ps *pass) bool {
	if ps.shard == len(n.shards) {
		n.endPass(ps)
		return true
	}
	return n.apply(&n.shards[ps.shard], forJobs(gatherBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		if ps.pos >= 0 {
			ps.pos = s.Claim(now, ps.pos, gatherBatch, fx)
		} else if !s.ServeLists(now, gatherBatch, fx) {
			ps.shard, ps.pos = ps.shard+1, 0
		}
	}) == nil
}

// endPass lets the leader serve, and the followers that have answered.
func (n *Node) endPass(ps *pass) {
	p, g := &n.peers, &n.lead.gather
	p.mu.Lock()
	if g.pass == ps {
		g.pass, g.givenUp, g.rulesGathered, n.lead.serving = nil, 0, ps.rules, true
		for _, m := range p.members {
			if ps.asked.Has(m.number) {
				m.lead.gathered, m.lead.served = !ps.incomplete, true
			}
		}
		if ps.incomplete {
			g.retryAt = n.clock.Now() + gatherRetry
		}
	}
	p.mu.Unlock()
	n.readLinks()
	n.serveNodes()
}
