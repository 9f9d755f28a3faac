package lists

import (
	"math"

	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/unit"
)

// The commands of Redis that set or show when a list expires.

// timeForm says how a command has a time.
type timeForm struct {
	unit     int64 // milliseconds
	absolute bool  // since the epoch, not from now
}

var (
	InSeconds      = timeForm{1000, false}
	InMilliseconds = timeForm{1, false}
	AtSecond       = timeForm{1000, true}
	AtMillisecond  = timeForm{1, true}
)

// origin returns the time of the node's clock from which the form counts.
func (f timeForm) origin(s *session.Session) unit.Millis {
	if f.absolute {
		return -s.Node.Time.SystemAhead()
	}
	return s.Node.Clock.Now()
}

// expiryCondition has the options of EXPIRE.
type expiryCondition struct{ nx, xx, gt, lt bool }

func parseExpiryCondition(words [][]byte) (c expiryCondition, err error) {
	for _, word := range words {
		switch {
		case arg.Is(word, "NX"):
			c.nx = true
		case arg.Is(word, "XX"):
			c.xx = true
		case arg.Is(word, "GT"):
			c.gt = true
		case arg.Is(word, "LT"):
			c.lt = true
		default:
			return c, fault.Reply("ERR Unsupported option " + resp.Echo(word))
		}
	}
	excludesNX := c.xx || c.gt || c.lt
	switch {
	case c.nx && excludesNX:
		err = fault.Reply("ERR NX and XX, GT or LT options at the same time are not compatible")
	case c.gt && c.lt:
		err = fault.Reply("ERR GT and LT options at the same time are not compatible")
	}
	return c, err
}

// allows reports whether a time may replace the old one, which is 0 if the list does not expire.
func (c expiryCondition) allows(old, at unit.Millis) bool {
	if old == 0 {
		return !c.xx && !c.gt
	}
	return !c.nx && !(c.gt && at <= old) && !(c.lt && at >= old)
}

// Expire returns the function of EXPIRE, PEXPIRE, EXPIREAT or PEXPIREAT.
//
// EXPIRE list seconds [NX|XX|GT|LT]
func Expire(name string, form timeForm) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		condition, err := parseExpiryCondition(args[3:])
		n, ok := arg.StrictInt(args[2])
		origin := form.origin(s)
		switch {
		case err != nil:
			s.Fail(err)
		case !ok:
			s.Fail(fault.ErrNotInteger)
		case n > int64((math.MaxInt64-max(0, origin))/unit.Millis(form.unit)) || n < math.MinInt64/form.unit:
			s.Errorf("ERR invalid expire time in '%s' command", name)
		default:
			s.Atomically(args[1:2], session.ForWriting, func() { expireAt(s, args[1], unit.Millis(max(n*form.unit, math.MinInt64/2)+int64(origin)), condition) })
		}
	}
}

func expireAt(s *session.Session, list []byte, at unit.Millis, condition expiryCondition) {
	partial := checkOnlyQueued(s, ttlInstead, list)
	switch length := s.Node.Shards.QueueLen(list); {
	case length == 0 || !condition.allows(s.Node.Shards.ExpiresAt(list), at):
		s.Reply.Int(0)
	case partial != nil:
		s.RefuseList(partial)
	case at <= s.Node.Clock.Now():
		reply.Removed(s, 1, s.Node.Queues.Trim(list, length, 0))
	default:
		reply.Removed(s, 1, s.Node.Queues.SetExpiry(list, at))
	}
}

// PERSIST list
func Persist(s *session.Session, args [][]byte) {
	s.Atomically(args[1:], session.ForWriting, func() {
		if s.Node.Shards.ExpiresAt(args[1]) == 0 {
			s.Reply.Int(0)
		} else {
			reply.Removed(s, 1, s.Node.Queues.SetExpiry(args[1], 0))
		}
	})
}

// TTL returns the function of TTL, PTTL, EXPIRETIME or PEXPIRETIME.
//
// TTL list
func TTL(form timeForm) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		s.Atomically(args[1:], session.ForReading, func() {
			switch at := s.Node.Shards.ExpiresAt(args[1]); {
			case s.ListLen(args[1]) == 0:
				s.Reply.Int(-2)
			case at == 0:
				s.Reply.Int(-1)
			default:
				s.Reply.Int(int64((uint64(max(0, at-form.origin(s))) + uint64(form.unit/2)) / uint64(form.unit)))
			}
		})
	}
}
