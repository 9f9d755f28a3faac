package store

import (
	"math"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/replacement"
)

// These methods do what the commands for sorted sets ask for. queue_sorted_sets.go has those that only read.

// Member is a member with its score.
type Member struct {
	Name  []byte
	Score float64

	// The id of its job if it is new, and if it gets another score. So a second attempt can tell what the first one has done.
	NewID, ChangedID jobid.ID
}

// Scoring has the options of ZADD.
type Scoring struct {
	OnlyNew, OnlyKnown    bool
	OnlyHigher, OnlyLower bool // for known members
	Increment             bool // the score is added to that of the only member
}

// Scored is the result of AddMembers.
type Scored struct {
	Added, Changed int
	Score          float64 // of the last member
	Skipped        bool    // an option has kept the last member from getting its score
	Waiting        int     // how often the Adder will be told
}

var errSetInOrder = refusal("the queue is ORDERED, so it cannot be a sorted set; use another name, or see QGET")

// AddMembers is PushOnce for a sorted set. It overwrites spec, which has what the members have in common, and attributes. It may also
// refuse with ErrNotANumber.
func (s *Shard) AddMembers(now int64, spec *Spec, members []Member, how Scoring, earlier Attempt, fx *Effects) (r Scored, err error) {
	q, err := s.admitMembers(now, spec, members, how)
	if q == nil {
		return Scored{Skipped: true}, err
	}
	spec.firstLeader = earlier.Leader
	for i := 0; i < len(members) && err == nil; i++ {
		done := false
		if members[i].NewID.MayBeSeeded() {
			done, err = s.findAttempt(&members[i], spec.Adder, how, earlier, &r)
		}
		if !done && err == nil {
			err = s.addMember(now, q, spec, &members[i], how, &r, fx)
		}
	}
	s.serveWaiters(now, q, fx)
	return r, err
}

// admitMembers refuses a command before it has changed anything. The queue is nil if there is nothing to do.
func (s *Shard) admitMembers(now int64, spec *Spec, members []Member, how Scoring) (*queue, error) {
	switch q := s.lookup(spec.Queue); {
	case q != nil && q.isSet():
	case q.hasOtherJobs(), s.followersHaveJobs(spec.Queue):
		return nil, ErrWrongType
	case q == nil && how.OnlyKnown:
		return nil, nil
	}
	if err := s.PrepareMembers(now, spec.Queue); err != nil {
		return nil, err
	}
	q := s.lookup(spec.Queue)
	if q.ruled == nil || how.OnlyKnown {
		return q, nil
	}
	var more Load
	for i := range members {
		if q.jobs.set.find(members[i].Name) == 0 {
			more = more.Plus(Load{1, int64(len(members[i].Name))})
		}
	}
	if err := s.PreparePush(now, spec.Queue, more, spec.Unheld); err != nil {
		return nil, err
	}
	return q, nil
}

// PrepareMembers is PreparePush for a sorted set, without its quotas.
func (s *Shard) PrepareMembers(now int64, name []byte) error {
	err := s.PreparePush(now, name, Load{}, Load{})
	if err == nil && s.lookup(name).rules().Ordered() {
		return errSetInOrder
	}
	return err
}

// addMember gives a member its score. A known one is replaced by a new job.
func (s *Shard) addMember(now int64, q *queue, spec *Spec, m *Member, how Scoring, r *Scored, fx *Effects) error {
	old := q.jobs.set.find(m.Name)
	spec.ID, r.Score, r.Skipped = m.NewID, m.Score, how.OnlyKnown
	if old != 0 {
		was, _ := s.slots.score(old)
		if how.Increment && !how.OnlyNew {
			r.Score += was
		}
		if math.IsNaN(r.Score) {
			return ErrNotANumber
		}
		tooLow, tooHigh := how.OnlyHigher && r.Score <= was, how.OnlyLower && r.Score >= was
		if spec.ID, r.Skipped = m.ChangedID, how.OnlyNew || tooLow || tooHigh; r.Skipped || r.Score == was {
			r.Waiting += s.joinAdders([]jobid.ID{s.slots.get(old).id}, spec.Adder) // the reply says that the member is there
			return nil
		}
		s.lastCtime = max(s.lastCtime, s.slots.get(old).ctime) // an earlier leader may have had a clock that is ahead
	}
	if r.Skipped {
		return nil
	}
	if spec.Body, spec.Attributes.Score, spec.Attributes.Scored = m.Name, r.Score, true; r.Score == 0 {
		spec.Attributes.Score = 0 // without a sign, as in the small sets of Redis
	}
	if spec.FollowUp, spec.ByConsumer = true, true; s.observer != nil { // admitMembers has checked the quotas
		s.observer.Adds(*spec)
	}
	_, waits, err := s.add(now, spec, fx)
	switch {
	case err != nil:
		return err
	case old == 0:
		r.Added++
	default:
		r.Changed++
		s.dropSuperseded(now, 1, fx)
	}
	if waits {
		r.Waiting++
	}
	return nil
}

// findAttempt reports whether another attempt at the command has given a member its score, and adds that to the result.
func (s *Shard) findAttempt(m *Member, adder Adder, how Scoring, earlier Attempt, r *Scored) (found bool, err error) {
	id, count := m.NewID, &r.Added
	found, sure := s.wasPushed(&id, earlier)
	if !found && sure {
		id, count = m.ChangedID, &r.Changed
		found, sure = s.wasPushed(&id, earlier)
	}
	switch sumIsGone := found && how.Increment && !s.lives(&id); {
	case !sure, sumIsGone:
		return false, ErrInDoubt
	case !found:
		return false, nil
	case how.Increment:
		r.Score, _ = s.slots.score(s.index.Find(&id))
	}
	*count++
	r.Waiting += s.joinAdders([]jobid.ID{id}, adder)
	return true, nil
}

// dropSuperseded deletes up to n superseded members, the latest first, and reports whether more are left.
func (s *Shard) dropSuperseded(now int64, n int, fx *Effects) (more bool) {
	for ; len(s.superseded) > 0 && n > 0; n-- {
		h := s.superseded[len(s.superseded)-1]
		s.superseded = s.superseded[:len(s.superseded)-1]
		if !s.slots.has(h) || s.slots.get(h).state != stateQueued || !s.slots.isMember(h) {
			continue
		}
		set := s.queues[s.slots.get(h).queue].jobs.set
		switch later := set.find(set.memberOf(h)); later {
		case h: // another job has got the slot
		case 0:
			s.discard(now, h, fx)
		default:
			s.replaceMember(now, h, later, fx)
		}
	}
	return len(s.superseded) > 0
}

// replaceMember deletes the earlier of two jobs with one member.
//
// Invariant: its other holders and its producer hear of that only when the later job has its copies.
func (s *Shard) replaceMember(now int64, h, later uint32, fx *Effects) {
	if first, second := s.adders[h], s.adders[later]; first != nil && second != nil {
		delete(s.adders, h)
		s.adders[later] = twoAdders{first, second}
	}
	if fx.Replacement != nil || s.slots.copies(h) == nil { // that Replacement has added the later job
		s.discard(now, h, fx)
		return
	}
	r := replacement.New()
	s.awaitCopies(&s.slots.get(later).id, r, fx)
	fx.Replacement = r
	s.discard(now, h, fx)
	if fx.Replacement = nil; r.Close() {
		fx.Safe = append(fx.Safe, r)
	}
}

// RemoveMembers deletes members of a sorted set, and returns how many it had. It refuses with ErrWrongType.
func (s *Shard) RemoveMembers(now int64, name []byte, members [][]byte, fx *Effects) (removed int, err error) {
	set, err := s.SortedSet(name)
	for i := 0; i < len(members) && err == nil; i++ {
		if h := set.find(members[i]); h != 0 {
			s.removeJob(now, s.lookup(name), h, len(members), fx)
			removed++
		}
	}
	return removed, err
}

// popMembers is Fetch if the queue or the command is for a sorted set.
func (s *Shard) popMembers(now int64, q *queue, how Taking, n int, fx *Effects, yield func(*Job) bool) (got int, err error) {
	err = q.checkType(how.Side.OfSet())
	for more := err == nil; more && got < n && q.offers(how.Side) && s.deliverable(now, q); got++ {
		more = yield(s.pop(now, q, how, fx))
	}
	return got, err
}
