package protocol

import (
	"math"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/replacement"
)

// These methods do what the commands for sorted sets ask for. queues/sorted_sets.go has those that only read.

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

var errSetInOrder = model.RuleErrorf("the queue is ORDERED, so it cannot be a sorted set; use another name, or see QGET")

// AddMembers adds members to a sorted set, or changes their scores. It skips what an earlier attempt has done, and refuses as
// PushOnce does. It overwrites spec, which has what the members have in common, and attributes. It may also refuse with
// ErrNotANumber.
func (s *Shard) AddMembers(now int64, spec *model.Spec, members []Member, how Scoring, earlier Attempt, fx *model.Effects) (r Scored, err error) {
	q, err := s.admitMembers(now, spec, members, how)
	if q == nil {
		return Scored{Skipped: true}, err
	}
	spec.FirstLeader = earlier.Leader
	for i := 0; i < len(members) && err == nil; i++ {
		done := false
		if members[i].NewID.MayBeSeeded() {
			done, err = s.findAttempt(now, spec, &members[i], how, earlier, &r)
		}
		if !done && err == nil {
			err = s.addMember(now, q, spec, &members[i], how, &r, fx)
		}
	}
	s.serveWaiters(now, q, fx)
	return r, err
}

// admitMembers refuses a command before it has changed anything. The queue is nil if there is nothing to do.
func (s *Shard) admitMembers(now int64, spec *model.Spec, members []Member, how Scoring) (*queues.Queue, error) {
	switch q := s.Lookup(spec.Queue); {
	case q != nil && q.IsSet():
	case q.HasOtherJobs(), s.FollowersHaveJobs(spec.Queue):
		return nil, model.ErrWrongType
	case q == nil && how.OnlyKnown:
		return nil, nil
	}
	if err := s.PrepareMembers(now, spec.Queue); err != nil {
		return nil, err
	}
	q := s.Lookup(spec.Queue)
	if q.Rules() == nil || how.OnlyKnown {
		return q, nil
	}
	var more model.Load
	for i := range members {
		if q.Member(members[i].Name) == 0 {
			more = more.Plus(model.Load{Jobs: 1, Bytes: int64(len(members[i].Name))})
		}
	}
	if err := s.PreparePush(now, spec.Queue, more, spec.Unheld); err != nil {
		return nil, err
	}
	return q, nil
}

// PrepareMembers returns why a sorted set would refuse members, apart from its quotas.
func (s *Shard) PrepareMembers(now int64, name []byte) error {
	err := s.PreparePush(now, name, model.Load{}, model.Load{})
	if err == nil && s.Lookup(name).Rules().Ordered() {
		return errSetInOrder
	}
	return err
}

// addMember gives a member its score. A known one is replaced by a new job.
func (s *Shard) addMember(now int64, q *queues.Queue, spec *model.Spec, m *Member, how Scoring, r *Scored, fx *model.Effects) error {
	q.ExpectScore(m.Score)
	old := q.Member(m.Name)
	spec.ID, r.Score, r.Skipped = m.NewID, m.Score, how.OnlyKnown
	if old != 0 {
		was, _ := s.ScoreOf(old)
		if how.Increment && !how.OnlyNew {
			r.Score += was
		}
		if math.IsNaN(r.Score) {
			return model.ErrNotANumber
		}
		tooLow, tooHigh := how.OnlyHigher && r.Score <= was, how.OnlyLower && r.Score >= was
		spec.ID, r.Skipped = m.ChangedID, how.OnlyNew || tooLow || tooHigh
		if r.Skipped || r.Score == was {
			if s.mayLackCopies(old, spec.Sync) { // the reply says that the member is there
				r.Waiting += s.awaitPushed(now, []jobid.ID{*s.Slot(old).ID()}, spec.Sync, spec.Adder)
			}
			return nil
		}
		s.CreateAfter(s.Slot(old).Created()) // an earlier leader may have had a clock that is ahead
	}
	if r.Skipped {
		return nil
	}
	spec.Body, spec.Attributes.Score, spec.Attributes.Scored = m.Name, r.Score, true
	if r.Score == 0 {
		spec.Attributes.Score = 0 // without a sign, as in the small sets of Redis
	}
	spec.FollowUp, spec.ByConsumer = true, true
	if s.Observer() != nil { // admitMembers has checked the quotas
		s.Observer().Adds(*spec)
	}
	_, waits, err := s.add(now, spec, fx)
	switch {
	case err != nil:
		return err
	case old == 0:
		r.Added++
	default:
		r.Changed++
		s.noteReplaced(now, s.Slot(old).ID(), &spec.ID, spec.Body)
		s.dropSuperseded(now, 1, fx)
	}
	if waits {
		r.Waiting++
	}
	return nil
}

// findAttempt reports whether another attempt at the command has given a member its score, and adds that to the result.
func (s *Shard) findAttempt(now int64, spec *model.Spec, m *Member, how Scoring, earlier Attempt, r *Scored) (found bool, err error) {
	id, count := m.NewID, &r.Added
	found, sure := s.wasPushed(&id, earlier)
	if !found && sure {
		id, count = m.ChangedID, &r.Changed
		found, sure = s.wasPushed(&id, earlier)
	}
	switch sumIsGone := found && how.Increment && !s.Lives(&id); {
	case !sure, sumIsGone:
		return false, ErrInDoubt
	case !found:
		return false, nil
	case how.Increment:
		r.Score, _ = s.ScoreOf(s.Handle(&id))
	}
	*count++
	r.Waiting += s.awaitPushed(now, []jobid.ID{id}, spec.Sync, spec.Adder)
	return true, nil
}

// dropSuperseded deletes up to n superseded members, the latest first, and reports whether more are left.
func (s *Shard) dropSuperseded(now int64, n int, fx *model.Effects) (more bool) {
	for ; s.HasSuperseded() && n > 0; n-- {
		switch h, later := s.TakeSuperseded(); {
		case h == 0:
		case later == 0:
			s.discard(now, h, fx)
		default:
			s.replaceMember(now, h, later, fx)
		}
	}
	return s.HasSuperseded()
}

// replaceMember deletes the earlier of two jobs with one member.
//
// Invariant: its other holders and its producer hear of that only when the later job has its copies.
func (s *Shard) replaceMember(now int64, h, later uint32, fx *model.Effects) {
	if first, second := s.adders[h], s.adders[later]; first != nil && second != nil {
		delete(s.adders, h)
		s.adders[later] = twoAdders{first, second}
	}
	if fx.Replacement != nil || s.Copies(h) == nil { // that Replacement has added the later job
		s.discard(now, h, fx)
		return
	}
	r := replacement.New()
	s.awaitCopies(s.Slot(later).ID(), r, fx)
	fx.Replacement = r
	s.discard(now, h, fx)
	fx.Replacement = nil
	if r.Close() {
		fx.Safe = append(fx.Safe, r)
	}
}

// RemoveMembers deletes members of a sorted set, and returns how many it had. It refuses with ErrWrongType.
func (s *Shard) RemoveMembers(now int64, name []byte, members [][]byte, fx *model.Effects) (removed int, err error) {
	set, err := s.SortedSet(name)
	for i := 0; i < len(members) && err == nil; i++ {
		if h := set.Find(members[i]); h != 0 {
			s.removeJob(now, s.Lookup(name), h, len(members), fx)
			removed++
		}
	}
	return removed, err
}

// popMembers pops up to n members of a sorted set. It fails if the command does not fit the type of the queue.
func (s *Shard) popMembers(now int64, q *queues.Queue, how model.FetchOptions, n int, fx *model.Effects, yield func(*model.Job) bool) (got int, err error) {
	err = q.CheckType(how.Side.OfSet())
	for more := err == nil; more && got < n && q.Offers(how.Side) && s.Deliverable(now, q); got++ {
		more = yield(s.pop(now, q, how, fx))
	}
	return got, err
}
