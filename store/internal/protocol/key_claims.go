package protocol

import (
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// A node that gets an ADDJOB with a key claims the key: it asks all nodes with a link whether they have a job with it.
// If nobody has, it adds the job. Nodes without a link are not asked, so each side of a partition may add one. Both run.
// Under the majority rule, a majority must answer.
//
// Two nodes may claim the same key at the same time. Each hears of the other's claim before it can have all answers, and
// the one with the lower id goes first. The other one waits, and asks again.
//
// A node may not have heard yet that a job is done or deleted. So those that know say so, and their word counts. That report
// may pass from the node that got it to a holder, which tells the others and then forgets the job. So if such a report may be
// on its way (unique.RecentEnds), a node asks three times: each time it can be missed only on one of these ways.

// Taken is the error of Add for a job whose key belongs to another job. That job has its copies (reconfirm.go), and its origin cannot
// withdraw it any more (recall.go).
type Taken struct{ ID jobid.ID }

func (*Taken) Error() string { return "store: another job has the key" }

// ErrLinkLost ends a claim with Spec.SameLinks. The node behind the link may be claiming the key too.
var ErrLinkLost = errors.New("store: a link was lost while the key was claimed")

// claim is an ADDJOB that waits until its key is known to be free.
type claim struct {
	spec    model.Spec // owns its memory
	name    unique.Name
	linked  nodeset.Set // nodes that could be asked at the beginning
	told    nodeset.Set // nodes that have answered
	waiting nodeset.Set // nodes that have not
	answers unique.Answers
	stage   claimStage
	round   uint8
	tries   uint8
	owner   jobid.ID // the job that has the key, as far as known
	sure    uint8    // how often that was the answer
	place   int64    // the creation time that an ORDERED queue keeps for the job; 0: none
	began   int64    // when this round began, in milliseconds
	due     int64    // when to ask again, in milliseconds
	next    []*claim // claims of this node for the same key, which wait for this one
	before  int      // how many of these came before the answers

	copies    map[jobid.ID]copyCount // of the jobs that the answers of this round have counted
	giveUpAt  int64                  // when the wait for the copies of owner ends; 0: it has not begun
	refreshed bool                   // a round was repeated because of claimFresh; only once, since the links may be that slow
}

// question returns the message of the present round.
func (c *claim) question() *wire.Claim {
	return &wire.Claim{ID: c.spec.ID, Round: c.round, Queue: c.spec.Queue, Key: c.name.Text, Owner: c.owner}
}

// cost returns what Used counts for a claim.
func (c *claim) cost() int64 {
	return 596 + 2*memory.StringCost(len(c.name.Queue)) + memory.StringCost(len(c.name.Text)) + memory.StringCost(len(c.spec.Body))
}

// claimStage is how far a claim is.
type claimStage uint8

const (
	claimPaused  claimStage = iota // another claim goes first
	claimAsks                      // it waits for answers
	claimGranted                   // the key is free, and AddClaimed is about to be called
)

// claims are the claims of this node.
type claims struct {
	byID  map[jobid.ID]*claim
	first map[unique.Name]*claim // the first one for each key
	next  int64                  // when one has something to do, at the earliest
}

const (
	claimAgain = 200  // milliseconds until a node is asked again that has not answered
	claimPause = 5    // milliseconds until a claim is tried again that was not the first; doubles up to claimAgain
	claimTries = 5    // so often it is tried again if the key was free a moment ago
	claimFresh = 1000 // milliseconds for which the answer "free" counts
	claimSure  = 3    // so often the other nodes must say that another job has the key, unless it is quiet
)

func newClaims() claims {
	return claims{byID: map[jobid.ID]*claim{}, first: map[unique.Name]*claim{}, next: model.MaxTime}
}

// keyState returns what this node knows about a key, without the job but.
func (s *Shard) keyState(now int64, name unique.Name, but jobid.ID) (k unique.Answers) {
	var latest int64
	for o := s.Keys().Named(name); o != nil; o = o.Next() {
		switch {
		case o.ID == but, o.Over && o.Until <= now && s.Handle(&o.ID) == 0:
		case o.Over && o.Until <= now, s.HasRemovals() && s.IsDetached(s.Handle(&o.ID)):
			k.Done = append(k.Done, o.ID)
		case o.HandedOver && o.Over:
			k.Busy = true
		case s.Is(&o.ID, table.StateWaitRepl): // if its producer gives up, the job is removed
			k.Busy = true
		case o.Until > now:
			if k.Kept == nil || o.Added > latest { // this node may not know that the earlier one was deleted
				k.Kept, latest = []jobid.ID{o.ID}, o.Added
			}
			if s.Lives(&o.ID) { // it has the key also if the latest one turns out to be deleted
				k.Taken = append(k.Taken, o.ID)
			}
		case s.Lives(&o.ID) && s.diedOfExpiry(s.Handle(&o.ID)): // only FOR has kept the key beyond the TTL
		case s.Lives(&o.ID) && s.HandedOver(s.Handle(&o.ID)): // its receiver may have done it, and does not tell this node
			k.Busy = true
		default:
			k.Taken = append(k.Taken, o.ID)
		}
	}
	k.Quiet = len(k.Done) == 0 && len(s.orphanAcks) == 0 && s.recentEnds.IsQuiet(now, name.Text)
	return k
}

// addUnique adds a job with a key, once the nodes that answer agree that the key is free. If the key belongs to another job, the
// error is *Taken.
func (s *Shard) addUnique(now int64, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	name := unique.Name{Queue: string(spec.Queue), Text: string(spec.Unique)}
	s.freeDetachedKey(now, name, fx)
	alone := s.View().Responsive().Empty() && s.quorum() == 1
	asksNobody := alone || planted.Is(planted.OneSidedKey)
	if asksNobody && s.claims.first[name] == nil {
		known := s.keyState(now, name, jobid.ID{})
		switch id, taken := known.Owner(); {
		case taken && !s.MayBeDone(now, nodeset.Set{}) && spec.Sync <= 1:
			if s.holdingOf(&id).HasCopy || !s.Lives(&id) {
				return false, s.promise(id)
			}
		case !taken && !known.Busy:
			return s.addClaimed(now, spec, name, fx)
		}
	}
	c := &claim{spec: *spec, name: name, linked: s.View().Responsive()}
	c.spec.Queue, c.spec.Body = slices.Clone(spec.Queue), slices.Clone(spec.Body)
	if spec.Attributes != nil {
		c.spec.Attributes = new(*spec.Attributes)
		c.spec.Attributes.Group = slices.Clone(spec.Attributes.Group)
	}
	s.claims.byID[spec.ID] = c
	s.awaitCopies(&spec.ID, fx.Replacement, fx)
	s.holdPlace(now, c)
	s.AccountOther(c.cost())
	s.claimKey(now, c, fx)
	return true, nil
}

// addClaimed adds a job whose key is free.
func (s *Shard) addClaimed(now int64, spec *model.Spec, name unique.Name, fx *model.Effects) (waits bool, err error) {
	if spec.OnlyAsks {
		return false, nil
	}
	until := int64(0)
	if planted.Is(planted.KeptKey) {
		spec.For = 120
	}
	if spec.For > 0 {
		until = now + int64(spec.For)*1000
	}
	s.SetKey(&spec.ID, name, s.ToClusterTime(now), until, fx) // the copies of the job need it
	if spec.Restored != nil {
		waits, err = s.addRestored(now, spec, fx)
	} else {
		waits, err = s.addPlain(now, spec, fx)
	}
	if err != nil {
		s.FreeKey(&spec.ID, fx)
	}
	return waits, err
}

// claimKey asks the other nodes whether a key is free, unless another claim of this node does.
func (s *Shard) claimKey(now int64, c *claim, fx *model.Effects) {
	if first := s.claims.first[c.name]; first != nil && first != c {
		first.next = append(first.next, c)
		c.due = model.MaxTime
		return
	}
	s.claims.first[c.name] = c
	if c.sure == 0 {
		c.before = len(c.next)
	}
	c.round = c.round%math.MaxUint8 + 1 // never 0; see wire.Claim
	// A deletion is final, and only the round that asks about the job hears of it.
	freed := c.answers.Freed
	c.stage, c.told, c.waiting, c.answers = claimAsks, nodeset.Set{}, s.View().Responsive(), s.keyState(now, c.name, jobid.ID{})
	c.began, c.answers.Freed = now, freed
	if s.deleted(&c.owner) {
		c.answers.NoteFreed(c.owner)
	}
	clear(c.copies)
	s.askClaim(now, c, fx)
}

// askClaim asks the nodes that have not answered. If there is none, it decides.
func (s *Shard) askClaim(now int64, c *claim, fx *model.Effects) {
	c.waiting = c.waiting.And(s.View().Responsive())
	if !c.waiting.Empty() {
		s.send(c.waiting, c.question(), fx)
		s.wakeClaim(c, now+claimAgain)
		return
	}
	for _, id := range c.answers.Taken {
		if s.orphanAcks[id] != nil && !s.mayBeAcked(id) { // its holders have not heard of that yet
			c.answers.Done = append(c.answers.Done, id)
		}
	}
	id, taken := c.answers.Owner()
	kept := slices.Contains(c.answers.Kept, id)
	justChanged := !kept && len(c.answers.Done) > 0 && c.tries < claimTries // its new owner may be done by now, too
	switch {
	case c.answers.Busy, taken && s.mayBeAcked(id):
		c.owner, c.sure = jobid.ID{}, 0 // the next answers say who has the key then
		s.postponeClaim(now, c)
	case !taken && c.answers.More, taken && s.MayBeDone(now, c.told), taken && justChanged:
		s.postponeClaim(now, c)
	case taken:
		if id != c.owner {
			c.owner, c.sure = id, 0
		}
		quiet := c.answers.Quiet && now-c.began < unique.RecentEnd/2
		c.sure = min(c.sure+1, claimSure)
		if c.sure < claimSure && !quiet {
			s.claimKey(now, c, fx)
			return
		}
		if !s.ownerHasCopies(c, &c.spec) {
			s.awaitOwnersCopies(now, c, fx)
			return
		}
		s.endClaim(now, c, s.promise(id), fx)
	case c.spec.SameLinks && !c.linked.In(c.told):
		s.endClaim(now, c, ErrLinkLost, fx)
	case c.told.Len()+1 < s.quorum():
		s.postponeClaim(now, c)
	case now-c.began > claimFresh && !c.refreshed: // this node may have been frozen, and its producer gone to another one
		c.refreshed = true
		s.claimKey(now, c, fx)
	default:
		c.stage, c.due = claimGranted, model.MaxTime
		fx.Claimed = append(fx.Claimed, model.Claimed{ID: c.spec.ID, Size: c.spec.PutSize(), Reserve: c.spec.Reserve})
	}
}

func (s *Shard) wakeClaim(c *claim, at int64) {
	c.due = at
	s.claims.next = min(s.claims.next, at)
}

// postponeClaim lets a claim wait for that of another node.
func (s *Shard) postponeClaim(now int64, c *claim) {
	c.stage = claimPaused
	s.wakeClaim(c, now+min(claimAgain, int64(claimPause)<<min(c.tries, 10)))
	c.tries++
}

// dropClaim forgets a claim. The next one for the key goes on.
func (s *Shard) dropClaim(now int64, c *claim, fx *model.Effects) {
	if s.claims.byID[c.spec.ID] == c { // not if its producer has given up
		s.AccountOther(-c.cost())
		s.releasePlace(c)
	}
	delete(s.claims.byID, c.spec.ID)
	s.reviewAddition(&c.spec.ID, fx)
	if s.claims.first[c.name] != c {
		return
	}
	delete(s.claims.first, c.name)
	for _, next := range c.next {
		if s.claims.byID[next.spec.ID] != nil {
			s.claimKey(now, next, fx)
		}
	}
}

// endClaim tells the producer how its claim ended. If another job has the key, that is also the answer for those that
// waited for this claim before it asked, unless they need more copies. For later ones it may be too old.
func (s *Shard) endClaim(now int64, c *claim, err error, fx *model.Effects) {
	ended := []*claim{c}
	if _, taken := err.(*Taken); taken {
		for ; c.before > 0 && s.ownerHasCopies(c, &c.next[0].spec); c.before-- {
			ended = append(ended, c.next[0])
			c.next = c.next[1:]
		}
	}
	for _, c := range ended {
		if s.claims.byID[c.spec.ID] != nil && c.spec.Adder != nil {
			fx.Added = append(fx.Added, model.Added{Adder: c.spec.Adder, Err: err})
		}
		s.dropClaim(now, c, fx)
	}
}

// AddClaimed adds a job whose key is free. refused is why that is not possible; nil: it is.
func (s *Shard) AddClaimed(now int64, id *jobid.ID, refused error, fx *model.Effects) {
	c := s.claims.byID[*id]
	if c == nil || c.stage != claimGranted {
		return // the producer has given up
	}
	if refused == nil && s.Handle(id) != 0 { // no node sends a job that it did not get
		refused = model.ErrRemoved
	}
	waits := false
	if refused == nil {
		waits, refused = s.addClaimed(now, &c.spec, c.name, fx)
	}
	if waits {
		s.dropClaim(now, c, fx)
	} else {
		s.endClaim(now, c, refused, fx)
	}
}

// tickClaims does what is due for the claims.
func (s *Shard) tickClaims(now int64, fx *model.Effects) {
	s.DropOldKeys(now)
	if s.claims.next > now {
		return
	}
	s.claims.next = model.MaxTime
	for _, id := range slices.SortedFunc(maps.Keys(s.claims.byID), jobid.Compare) { // the same order in each simulation
		c := s.claims.byID[id]
		switch {
		case c == nil: // it was ended by another one
		case c.due > now:
			s.claims.next = min(s.claims.next, c.due)
		case c.stage == claimAsks:
			s.askClaim(now, c, fx)
		default:
			s.claimKey(now, c, fx)
		}
	}
}

// deleted reports whether this node knows that a job was deleted. Then it has no key any more.
func (s *Shard) deleted(id *jobid.ID) bool {
	return s.Is(id, table.StateAcked) && s.Keys().Of(*id) == nil
}

// mayBeAcked reports whether this node has an acknowledgement with a token for a job that it does not know. Only a holder
// can say whether that token is outdated. One that is withheld counts as valid: no holder hears of it before the new job is added.
func (s *Shard) mayBeAcked(id jobid.ID) bool {
	o := s.orphanAcks[id]
	return o != nil && o.token != 0 && !s.IsWithheld(&id)
}

// onClaim is called when another node asks about a key.
//
// Invariant: of two claims for a key that overlap, at most one gets "free": the other one is told "busy" or is postponed. A copy
// is counted only when the AOF has it.
func (s *Shard) onClaim(now int64, from uint16, m *wire.Claim, fx *model.Effects) {
	if m.Reconfirm > 0 {
		s.reconfirmForPeer(now, &m.Owner, m.Reconfirm)
		return
	}
	name, answer := unique.Name{Queue: string(m.Queue), Text: m.Key}, &wire.Claimed{ID: m.ID, Round: m.Round}
	s.freeDetachedKey(now, name, fx)
	known, own := s.keyState(now, name, m.ID), s.claims.first[name]
	if id, taken := known.Owner(); taken {
		answer.Owner, answer.Kept = id, slices.Contains(known.Kept, id)
		answer.More = slices.ContainsFunc(known.Taken, func(other jobid.ID) bool { return other != id })
	}
	switch {
	case s.deleted(&m.Owner):
		answer.Ended, answer.Freed = m.Owner, true
	case s.mayBeAcked(m.Owner):
		known.Busy = true
	case s.orphanAcks[m.Owner] != nil:
		answer.Ended = m.Owner
	case len(known.Done) > 0:
		answer.Ended = known.Done[0]
	}
	answer.Quiet, answer.Busy = known.Quiet, known.Busy || own.goesBefore(m.ID)
	if !answer.Busy && own != nil && own.stage == claimAsks {
		s.postponeClaim(now, own)
	}
	counted := wire.CountedJob(m.Owner, answer.Owner)
	if !counted.IsZero() {
		answer.Holding = s.holdingOf(&counted)
	}
	if answer.HasCopy {
		s.makeFirm(s.Handle(&counted))
		s.sendAfterAOF(nodeset.Of(from), answer, fx)
	} else {
		s.send(nodeset.Of(from), answer, fx)
	}
}

// goesBefore reports whether a claim of this node, which may be nil, gets the key before that of another node.
func (c *claim) goesBefore(other jobid.ID) bool {
	if c == nil || c.stage == claimPaused {
		return false
	}
	return c.stage == claimGranted || jobid.Compare(c.spec.ID, other) < 0
}

// onClaimed is called when another node has answered.
//
// Invariant: a claim is decided only by the answers of one round, one from each linked node.
func (s *Shard) onClaimed(now int64, from uint16, m *wire.Claimed, fx *model.Effects) {
	c := s.claims.byID[m.ID]
	if c == nil || c.stage != claimAsks || c.round != m.Round || !c.waiting.Has(from) {
		return
	}
	switch {
	case m.Kept:
		c.answers.Kept = append(c.answers.Kept, m.Owner)
	case m.Owner != jobid.ID{}:
		c.answers.Taken = append(c.answers.Taken, m.Owner)
	}
	if m.Ended != (jobid.ID{}) {
		c.answers.Done = append(c.answers.Done, m.Ended)
	}
	if m.Freed {
		c.answers.NoteFreed(m.Ended)
	}
	c.answers.Quiet, c.answers.Busy, c.answers.More = c.answers.Quiet && m.Quiet, c.answers.Busy || m.Busy, c.answers.More || m.More
	c.countCopy(from, m)
	c.told, c.waiting = c.told.With(from), c.waiting.Without(from)
	if c.waiting.Empty() {
		s.askClaim(now, c, fx)
	}
}

// withKey calls take, which handles a copy from another node, and notes the key of its job before. take may deliver the job
// or hand it on at once, and then needs the key.
func (s *Shard) withKey(now int64, m *wire.Copy, fx *model.Effects, take func() error) error {
	name, until, o := unique.Name{Queue: m.Job.Queue, Text: m.Key}, int64(0), s.Keys().Of(m.ID)
	justLeft := o != nil && o.HandedOver
	if m.Key == "" {
		if o == nil {
			return take()
		}
		name = o.Name
	}
	if m.KeyLeft > 0 {
		until = min(now+m.KeyLeft, model.MaxTime-1)
	}
	s.SetKey(&m.ID, name, max(m.Job.Pushed, (m.Job.Created+m.Job.HeadStart)/1e6), until, fx)
	err := take()
	if s.Lives(&m.ID) {
		return err
	}
	refused := s.Handle(&m.ID) == 0
	if refused && o == nil && err != nil { // this node would not hear if the job is deleted
		s.FreeKey(&m.ID, fx)
	}
	if refused && justLeft {
		s.HandOverKey(now, &m.ID)
	}
	s.EndKey(&m.ID, refused)
	return err
}

// noteForgotten is called before this node forgets a job.
func (s *Shard) noteForgotten(now int64, id *jobid.ID) {
	if s.View().Known.Empty() {
		return
	}
	s.notePastElement(now, id)
	if o := s.Keys().Of(*id); o != nil {
		s.recentEnds.Note(now, o.Text)
	}
}

// holdPlace keeps the place of a job whose key is being claimed, if its queue is ORDERED. Later jobs of its group wait for it.
func (s *Shard) holdPlace(now int64, c *claim) {
	if !s.RulesFor(c.spec.Queue).Ordered() {
		return
	}
	c.place = s.ReservePlace(now, &c.spec)
	c.spec.Place = func(h uint32) { s.Slot(h).PlaceAt(c.place) }
}

// releasePlace ends holdPlace, after the job was added or refused.
func (s *Shard) releasePlace(c *claim) {
	if c.place != 0 {
		s.FreePlace(&c.spec, c.place)
	}
}
