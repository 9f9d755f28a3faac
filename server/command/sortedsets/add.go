package sortedsets

import (
	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/model"
)

const errNotFloat fault.Reply = "ERR value is not a valid float"

// adding has the arguments of ZADD.
type adding struct {
	model.Scoring
	countsChanges bool
	pairs         [][]byte // scores and members in turn
}

func (a *adding) parse(args [][]byte) {
	for a.pairs = args[2:]; len(a.pairs) > 0; a.pairs = a.pairs[1:] {
		switch word := a.pairs[0]; {
		case arg.Is(word, "NX"):
			a.OnlyNew = true
		case arg.Is(word, "XX"):
			a.OnlyKnown = true
		case arg.Is(word, "GT"):
			a.OnlyHigher = true
		case arg.Is(word, "LT"):
			a.OnlyLower = true
		case arg.Is(word, "CH"):
			a.countsChanges = true
		case arg.Is(word, "INCR"):
			a.Increment = true
		default:
			return
		}
	}
}

func (a *adding) check() error {
	switch {
	case len(a.pairs) == 0 || len(a.pairs)%2 != 0:
		return fault.ErrSyntax
	case a.OnlyNew && a.OnlyKnown:
		return fault.Reply("ERR XX and NX options at the same time are not compatible")
	case reply.Bit(a.OnlyNew)+reply.Bit(a.OnlyHigher)+reply.Bit(a.OnlyLower) > 1:
		return fault.Reply("ERR GT, LT, and/or NX options at the same time are not compatible")
	case a.Increment && len(a.pairs) > 2:
		return fault.Reply("ERR INCR option supports a single increment-element pair")
	}
	return nil
}

func (a *adding) names() (names [][]byte) {
	if len(a.pairs) == 2 {
		return a.pairs[1:]
	}
	for i := 1; i < len(a.pairs); i += 2 {
		names = append(names, a.pairs[i])
	}
	return names
}

// MembersOfAdd returns the members that a ZADD or ZINCRBY names.
func MembersOfAdd(args [][]byte) [][]byte {
	var a adding
	a.parse(args)
	return a.names()
}

// ZADD set [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]
func ZAdd(s *session.Session, args [][]byte) { add(s, args, &adding{}) }

// ZINCRBY set increment member
func ZIncrBy(s *session.Session, args [][]byte) {
	add(s, args, &adding{Increment: true})
}

func add(s *session.Session, args [][]byte, a *adding) {
	a.parse(args)
	if err := a.check(); err != nil {
		s.Fail(err)
		return
	}
	set := args[1]
	cfg := s.Config.Get()
	members := make([]model.Member, 0, 1) // one fits on the stack
	refused := arg.CheckQueueName(set, cfg)
	if refused == nil {
		refused = checkFramework(set, a.pairs[1])
	}
	for i := 0; i < len(a.pairs); i += 2 {
		score, inRange, _ := arg.Float(a.pairs[i])
		if !inRange {
			s.Fail(errNotFloat)
			return
		}
		members = append(members, model.Member{Name: a.pairs[i+1], Score: score})
		if refused == nil {
			refused = newjob.CheckSize(a.pairs[i+1], cfg)
		}
	}
	if refused != nil {
		s.RefuseList(refused)
		return
	}
	var p queueing.Push
	p.Bodies = a.names()
	p.Mark = s.PushMark()
	newjob.DescribeMembers(&p.Spec, &s.Attributes, set)
	s.AddElements(&p, func() (int, error) {
		r, err := s.Node.Queues.AddMembers(&p, members, a.Scoring, &s.Logged)
		switch {
		case err != nil:
		case !a.Increment:
			s.Reply.Int(int64(r.Added + r.Changed*reply.Bit(a.countsChanges)))
		case r.Skipped:
			s.Reply.Null()
		default:
			s.Reply.Double(r.Score)
		}
		return r.Waiting, err
	})
}
