package protocol

import (
	"maps"
	"math"
	"slices"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Claims has the ADDJOBs of this node that wait until their UNIQUE key is known to be free. A claim asks all nodes with a link whether
// they have a job with the key. If none has, it adds its job.
//
// It guarantees:
//
//   - Of two claims for a key at nodes that reach each other, at most one adds its job.
//   - Nodes without a link are not asked, so each side of a partition may add one, and both run. Under the majority rule, a majority
//     must answer.
//   - A producer gets the id of an existing job only if that has the copies that the producer asked for (copy_reconfirm.go).
//
// Each claim has its own phase:
//
//	begin ---> claimAsks ---> claimGranted ---> AddJob
//	             |  ^  |
//	             v  |  +----> the producer gets the id of the job that has the key
//	           claimPaused
//
// The main race is between two nodes that claim a key at the same time. Each hears of the other's claim before it can have all answers,
// and the one with the lower id goes first:
//
//	A, with the lower id                   B
//	CLAIM  ---------------------------->   answers "free", and pauses its own claim
//	answers "busy"  <-------------------   CLAIM, sent before that
//	has all answers, and adds its job
//	answers with its job  <-------------   CLAIM, after the pause
//	                                       gives its producer that id
//
// A node may not have heard yet that a job is done or deleted. So those that know say so, and their word counts. That report
// may pass from the node that got it to a holder, which tells the others and then forgets the job. So if such a report may be
// on its way (unique.RecentEnds), a node asks three times: each time it can be missed only on one of these ways.
type Claims struct {
	shard *Shard

	byID     map[jobid.ID]*claim
	byTicket map[jobid.ID]*claim    // those with REPLACE that have asked
	first    map[unique.Name]*claim // the first one for each key; the others wait in its next
	next     unit.Millis            // when one has something to do, at the earliest

	recalls recalls // of jobs that were given up; see copy_recall.go
}

// claim is an ADDJOB that waits until its key is known to be free.
type claim struct {
	spec    model.Spec // owns its memory
	name    unique.Name
	linked  nodeset.Set // nodes that could be asked at the beginning
	told    nodeset.Set // nodes that have answered
	waiting nodeset.Set // nodes that have not
	answers unique.Answers
	phase   claimPhase
	round   uint8
	tries   uint8
	takenBy jobid.ID    // the job that has the key, as far as known
	sure    uint8       // how often that was the answer
	place   unit.Nanos  // the creation time that an ORDERED queue keeps for the job; 0: none
	began   unit.Millis // when this round began, in milliseconds
	due     unit.Millis // when to ask again, in milliseconds
	next    []*claim    // claims of this node for the same key, which wait for this one
	before  int         // how many of these came before the answers

	copies    map[jobid.ID]copyCount // of the jobs that the answers of this round have counted
	giveUpAt  unit.Millis            // when the wait for the copies of takenBy ends; 0: it has not begun
	refreshed bool                   // a round was repeated because of claimFresh; only once, since the links may be that slow

	succession *succession // nil without REPLACE
}

// wireID returns the id under which other nodes know the claim.
func (c *claim) wireID() jobid.ID {
	if c.succession != nil {
		return c.succession.ticket
	}
	return c.spec.ID
}

// question returns the message of the present round.
func (c *claim) question() *wire.Claim {
	return &wire.Claim{ID: c.wireID(), Round: c.round, Queue: c.spec.Queue, Key: c.name.Text, TakenBy: c.takenBy, Replaces: c.succession != nil}
}

// nextRound gives the claim another round, which is never 0; see wire.Claim.
func (c *claim) nextRound() { c.round = c.round%math.MaxUint8 + 1 }

// cost returns what Used counts for a claim.
func (c *claim) cost() int64 {
	return 620 + 2*memory.StringCost(len(c.name.Queue)) + memory.StringCost(len(c.name.Text)) + memory.StringCost(len(c.spec.Body))
}

// claimPhase is how far a claim is.
type claimPhase uint8

const (
	claimPaused  claimPhase = iota // another claim goes first
	claimAsks                      // it waits for answers
	claimGranted                   // the key is free, and AddJob is about to be called

	// Only with REPLACE; see key_displacement.go.
	claimAdds      // its job waits for copies
	claimAdded     // that wait is over, and AddJob is about to be called again
	claimDisplaces // it waits for the answers of its last round
)

const (
	claimAgain = 200  // milliseconds until a node is asked again that has not answered
	claimPause = 5    // milliseconds until a claim is tried again that was not the first; doubles up to claimAgain
	claimTries = 5    // so often it is tried again if the key was free a moment ago
	claimFresh = 1000 // milliseconds for which the answer "free" counts
	claimSure  = 3    // so often the other nodes must say that another job has the key, unless it is quiet
)

func newClaims(s *Shard) Claims {
	return Claims{shard: s, byID: map[jobid.ID]*claim{}, byTicket: map[jobid.ID]*claim{}, first: map[unique.Name]*claim{}, next: model.MaxTime}
}

// has reports whether a job waits for its key.
func (k *Claims) has(id *jobid.ID) bool {
	c := k.byID[*id]
	return c != nil && c.phase <= claimGranted
}

// waits reports whether the producer of a claim has neither got an answer nor given up.
func (k *Claims) waits(c *claim) bool { return k.byID[c.spec.ID] == c }

// due returns when tick has something to do, at the earliest.
func (k *Claims) due() unit.Millis { return k.next }

// begin adds a job with a key, once the nodes that answer agree that the key is free. If the key belongs to another job, the
// error is *Taken.
func (k *Claims) begin(now unit.Millis, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	s := k.shard
	name := unique.Name{Queue: string(spec.Queue), Text: string(spec.Unique)}
	if spec.Displaces {
		if err := s.checkReplace(spec); err != nil {
			return false, err
		}
	}
	s.freeDetachedKey(now, name, fx)
	alone := s.Table.View().Responsive().Empty() && s.quorum() == 1
	asksNobody := alone || planted.Is(planted.OneSidedKey)
	if asksNobody && k.first[name] == nil && !spec.Displaces {
		known := s.keyState(now, name, jobid.ID{})
		switch id, taken := known.TakenBy(); {
		case taken && !s.Table.MayBeDone(now, nodeset.Set{}) && spec.Sync <= 1:
			if s.holdingOf(now, &id).HasCopy || !s.Table.Lives(&id) {
				return false, s.promise(now, id, spec, copyCount{}, fx)
			}
		case !taken && !known.Busy:
			return s.addClaimed(now, spec, name, fx)
		}
	}
	c := &claim{spec: *spec, name: name, linked: s.Table.View().Responsive()}
	if spec.Displaces {
		c.succession = &succession{ticket: spec.ID.Ticket(uint64(s.Table.ToClusterTime(now))), found: map[jobid.ID]unit.Nanos{}}
	}
	c.spec.Queue = slices.Clone(spec.Queue)
	c.spec.Body = slices.Clone(spec.Body)
	if spec.Attributes != nil {
		c.spec.Attributes = new(*spec.Attributes)
		c.spec.Attributes.Group = slices.Clone(spec.Attributes.Group)
	}
	k.byID[spec.ID] = c
	s.awaitCopies(&spec.ID, fx.Replacement, fx)
	k.holdPlace(now, c)
	s.Table.AccountOther(c.cost())
	k.beginRound(now, c, fx)
	return true, nil
}

// beginRound asks the other nodes whether a key is free, unless another claim of this node does.
func (k *Claims) beginRound(now unit.Millis, c *claim, fx *model.Effects) {
	s := k.shard
	if first := k.first[c.name]; first != nil && first != c {
		first.next = append(first.next, c)
		c.due = model.MaxTime
		return
	}
	k.first[c.name] = c
	if c.sure == 0 {
		c.before = len(c.next)
	}
	c.nextRound()
	// A deletion is final, and only the round that asks about the job hears of it.
	freed := c.answers.Freed
	c.phase = claimAsks
	c.told = nodeset.Set{}
	c.waiting = s.Table.View().Responsive()
	c.answers = s.keyState(now, c.name, jobid.ID{})
	c.began = now
	c.answers.Freed = freed
	if s.deleted(&c.takenBy) {
		c.answers.NoteFreed(c.takenBy)
	}
	clear(c.copies)
	if c.succession != nil {
		k.byTicket[c.wireID()] = c
		clear(c.succession.found)
		c.succession.note(s.predecessors(c.name))
	}
	k.ask(now, c, fx)
}

// ask asks the nodes that have not answered. If there is none, it decides.
func (k *Claims) ask(now unit.Millis, c *claim, fx *model.Effects) {
	s := k.shard
	c.waiting = c.waiting.And(s.Table.View().Responsive())
	if !c.waiting.Empty() {
		s.send(c.waiting, c.question(), fx)
		k.wake(c, now+claimAgain)
		return
	}
	for _, id := range c.answers.Taken {
		if s.orphanAcks[id] != nil && !s.mayBeAcked(id) { // its holders have not heard of that yet
			c.answers.Done = append(c.answers.Done, id)
		}
	}
	if c.succession != nil { // it goes on whoever has the key
		c.answers = unique.Answers{Busy: c.answers.Busy, Done: c.answers.Done}
	}
	id, taken := c.answers.TakenBy()
	kept := slices.Contains(c.answers.Kept, id)
	justChanged := !kept && len(c.answers.Done) > 0 && c.tries < claimTries // the job that has it now may be done by now, too
	switch {
	case c.answers.Busy, taken && s.mayBeAcked(id):
		// The next answers say who has the key then.
		c.takenBy = jobid.ID{}
		c.sure = 0
		k.postpone(now, c)
	case !taken && c.answers.More, taken && s.Table.MayBeDone(now, c.told), taken && justChanged:
		k.postpone(now, c)
	case taken:
		if id != c.takenBy {
			c.takenBy = id
			c.sure = 0
		}
		quiet := c.answers.Quiet && now-c.began < unique.RecentEnd/2
		c.sure = min(c.sure+1, claimSure)
		if c.sure < claimSure && !quiet {
			k.beginRound(now, c, fx)
			return
		}
		switch {
		case k.hasEnoughCopies(now, c, &c.spec):
			k.end(now, c, s.promise(now, id, &c.spec, c.copies[id], fx), fx)
		case c.sure == 1: // provisional copies count only in a round that names their job
			k.beginRound(now, c, fx)
		default:
			k.awaitCopies(now, c, fx)
		}
	case c.spec.SameLinks && !c.linked.In(c.told):
		k.end(now, c, model.ErrLinkLost, fx)
	case c.told.Len()+1 < s.quorum():
		k.postpone(now, c)
	case now-c.began > claimFresh && !c.refreshed: // this node may have been frozen, and its producer gone to another one
		c.refreshed = true
		k.beginRound(now, c, fx)
	default:
		if c.succession != nil {
			k.share(now, c, fx)
		}
		c.phase = claimGranted
		c.due = model.MaxTime
		fx.Claimed = append(fx.Claimed, model.Claimed{ID: c.spec.ID, Size: c.spec.PutSize(), Reserve: c.spec.Reserve})
	}
}

func (k *Claims) wake(c *claim, at unit.Millis) {
	c.due = at
	k.next = min(k.next, at)
}

// postpone lets a claim wait for that of another node.
func (k *Claims) postpone(now unit.Millis, c *claim) {
	c.phase = claimPaused
	if c.succession != nil && c.answers.Busy { // a busy key has a claim after each claim, so waiting longer would not help
		k.wake(c, now+claimPause)
		return
	}
	k.wake(c, now+min(claimAgain, unit.Millis(claimPause)<<min(c.tries, 10)))
	c.tries++
}

// drop forgets a claim. The next one for the key goes on.
func (k *Claims) drop(now unit.Millis, c *claim, fx *model.Effects) {
	s := k.shard
	if k.waits(c) {
		s.Table.AccountOther(-c.cost())
		k.releasePlace(c)
	}
	delete(k.byID, c.spec.ID)
	s.reviewAddition(&c.spec.ID, fx)
	if k.first[c.name] != c {
		return
	}
	delete(k.first, c.name)
	delete(k.byTicket, c.wireID())
	for _, sharer := range c.sharers() {
		sharer.succession.hasShared = true
	}
	yields := c.succession != nil && c.succession.contested // or this node could keep a busy key to itself
	for _, next := range c.next {
		switch {
		case !k.waits(next):
		case yields && k.first[c.name] == nil:
			k.first[c.name] = next
			k.wake(next, now+2*claimPause)
		default:
			k.beginRound(now, next, fx)
		}
	}
}

// end tells the producer how its claim ended. If another job has the key, that is also the answer for those that
// waited for this claim before it asked, unless they need more copies. For later ones it may be too old.
func (k *Claims) end(now unit.Millis, c *claim, err error, fx *model.Effects) {
	k.answerSharers(now, c, err, fx)
	ended := []*claim{c}
	if _, taken := err.(*model.Taken); taken {
		for ; c.before > 0 && c.next[0].succession == nil && k.hasEnoughCopies(now, c, &c.next[0].spec); c.before-- {
			ended = append(ended, c.next[0])
			c.next = c.next[1:]
		}
	}
	for _, c := range ended {
		if k.waits(c) && c.spec.Adder != nil {
			fx.Added = append(fx.Added, model.Added{Adder: c.spec.Adder, Err: err})
		}
		k.drop(now, c, fx)
	}
}

// AddJob adds a job whose key is free, or goes on with its REPLACE. refused is why that is not possible; nil: it is.
func (k *Claims) AddJob(now unit.Millis, id *jobid.ID, refused error, fx *model.Effects) {
	s := k.shard
	c := k.byID[*id]
	if c != nil && c.phase == claimAdded {
		k.beginDisplacing(now, c, refused != nil, fx)
		return
	}
	if c == nil || c.phase != claimGranted {
		return // the producer has given up
	}
	if refused == nil && s.Table.Handle(id) != 0 { // no node sends a job that it did not get
		refused = model.ErrRemoved
	}
	waits := false
	if refused == nil {
		if c.succession != nil {
			k.inherit(now, c)
		}
		if planted.Is(planted.EarlyDisplacement) && c.succession != nil {
			s.displace(now, c.succession.ids(), fx)
		}
		waits, refused = s.addClaimed(now, &c.spec, c.name, fx)
	}
	switch {
	case refused == nil && c.succession != nil:
		c.phase = claimAdds
		if !waits {
			k.copiesEnded(id, nil, fx)
		}
	case waits:
		k.drop(now, c, fx)
	default:
		k.end(now, c, refused, fx)
	}
}

// tick does what is due for the claims.
func (k *Claims) tick(now unit.Millis, fx *model.Effects) {
	if k.next > now {
		return
	}
	k.next = model.MaxTime
	k.repeatRecalls(fx)
	byID := func(a, b *claim) int { return jobid.Compare(a.spec.ID, b.spec.ID) }
	for _, c := range slices.SortedFunc(maps.Values(k.first), byID) { // the same order in each simulation
		switch {
		case !k.waits(c): // it was ended by another one
		case c.due > now:
			k.next = min(k.next, c.due)
		case c.phase == claimAsks:
			k.ask(now, c, fx)
		case c.phase == claimDisplaces:
			k.askToDisplace(now, c, fx)
		default:
			k.beginRound(now, c, fx)
		}
	}
}

// holdPlace keeps the place of a job whose key is being claimed, if its queue is ORDERED. Later jobs of its group wait for it.
func (k *Claims) holdPlace(now unit.Millis, c *claim) {
	s := k.shard
	if !s.Queues.RulesFor(c.spec.Queue).Ordered() {
		return
	}
	c.place = s.Queues.ReservePlace(now, &c.spec)
	c.spec.Place = func(h jobid.Handle) { s.Table.Slot(h).PlaceAt(c.place) }
}

// releasePlace ends holdPlace, after the job was added or refused.
func (k *Claims) releasePlace(c *claim) {
	s := k.shard
	if c.place != 0 {
		s.Queues.FreePlace(&c.spec, c.place)
	}
}

// giveUp ends the claim of a job whose producer no longer waits, unless that is a model.Keeper. silent has the nodes that have not answered.
func (k *Claims) giveUp(now unit.Millis, id *jobid.ID, fx *model.Effects) (silent nodeset.Set, ended bool) {
	c := k.byID[*id]
	if keeps(c.spec.Adder) {
		return silent, false
	}
	k.drop(now, c, fx)
	return c.waiting, true
}

// keepWaiting is Shard.KeepWaiting for a job that waits for its key.
func (k *Claims) keepWaiting(id *jobid.ID) { k.byID[*id].spec.KeepsWaiting = true }

// flush tells all producers that their jobs are removed. The caller replaces the Claims next.
func (k *Claims) flush(fx *model.Effects) {
	for _, id := range slices.SortedFunc(maps.Keys(k.byID), jobid.Compare) {
		c := k.byID[id]
		k.shard.Table.AccountOther(-c.cost())
		if c.spec.Adder != nil {
			fx.Added = append(fx.Added, model.Added{Adder: c.spec.Adder, Err: model.ErrRemoved})
		}
	}
}
