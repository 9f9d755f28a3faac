package sortedsets

import (
	"bytes"

	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/queuequery"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
)

const errByMember fault.Reply = "ERR Disqo has no ranges by member (BYLEX); select members by score or rank, see docs/reference/sorted-sets.md"

// Selection says how a command selects members.
type Selection struct{ ByScore, Reverse bool }

// span is a range of members, by rank or by score.
type span struct {
	Selection
	first, last int64
	low, high   bound
}

// bound is an end of a range of scores.
type bound struct {
	score float64
	open  bool // the score itself is outside
}

// parse reads a bound. Unlike in a score, Redis accepts spaces before it, nothing for 0, and anything after a zero byte.
func (b *bound) parse(word []byte) (ok bool) {
	word, b.open = bytes.CutPrefix(word, []byte("("))
	word, _, _ = bytes.Cut(word, []byte{0})
	b.score, _, ok = arg.Float(bytes.TrimLeft(word, " \t\n\v\f\r"))
	return ok || len(word) == 0
}

// parse reads the ends of the range.
func (r *span) parse(start, stop []byte) error {
	if !r.ByScore {
		first, validFirst := arg.StrictInt(start)
		last, validLast := arg.StrictInt(stop)
		r.first = first
		r.last = last
		if !validFirst || !validLast {
			return fault.ErrNotInteger
		}
		return nil
	}
	if r.Reverse {
		start, stop = stop, start
	}
	if !r.low.parse(start) || !r.high.parse(stop) {
		return fault.Reply("ERR min or max is not a float")
	}
	return nil
}

// ranks returns where the range begins, counted from the end from which it is read, and its length.
func (r *span) ranks(set *store.SortedSet) (from, n int) {
	if !r.ByScore {
		return queuequery.Within(r.first, r.last, set.Len())
	}
	before := set.Below
	within := set.UpTo
	if r.low.open {
		before = set.UpTo
	}
	if r.high.open {
		within = set.Below
	}
	from = before(r.low.score)
	end := within(r.high.score)
	n = max(0, end-from)
	if r.Reverse {
		from = set.Len() - end
	}
	return from, n
}

// withRanks calls do with the ranks of the range args[2] to args[3] in the set args[1], in one step with finding them.
func withRanks(s *session.Session, args [][]byte, sel Selection, writes bool, do func(from, n int)) {
	r := span{Selection: sel}
	if err := r.parse(args[2], args[3]); err != nil {
		s.Fail(err)
		return
	}
	s.Atomically(args[1:2], writes, func() {
		var from, n int
		if read(s, args[1], func(set *store.SortedSet) { from, n = r.ranks(set) }) {
			do(from, n)
		}
	})
}

// ZCOUNT set min max
func ZCount(s *session.Session, args [][]byte) {
	withRanks(s, args, Selection{ByScore: true}, session.ForReading, func(_, n int) { s.Reply.Int(int64(n)) })
}

// RemoveRange returns the function of ZREMRANGEBYRANK or ZREMRANGEBYSCORE.
//
// ZREMRANGEBYRANK set start stop
func RemoveRange(sel Selection) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		withRanks(s, args, sel, session.ForWriting, func(from, n int) { reply.Removed(s, n, s.Node.Queues.RemoveRanks(args[1], from, n)) })
	}
}

// listing has the options of ZRANGE.
type listing struct {
	Selection
	withScores    bool
	offset, count int64 // a negative count is no limit
}

// parse reads the options. free says that they may choose the Selection.
func (l *listing) parse(words [][]byte, free bool) error {
	for l.count = -1; len(words) > 0; words = words[1:] {
		switch word := words[0]; {
		case arg.Is(word, "WITHSCORES"):
			l.withScores = true
		case arg.Is(word, "LIMIT") && len(words) > 2:
			offset, validOffset := arg.StrictInt(words[1])
			count, validCount := arg.StrictInt(words[2])
			l.offset = offset
			l.count = count
			words = words[2:]
			if !validOffset || !validCount {
				return fault.ErrNotInteger
			}
		case free && !l.Reverse && arg.Is(word, "REV"):
			l.Reverse = true
		case free && !l.ByScore && arg.Is(word, "BYSCORE"):
			l.ByScore = true
		case free && !l.ByScore && arg.Is(word, "BYLEX"):
			return errByMember
		default:
			return fault.ErrSyntax
		}
	}
	if l.count != -1 && !l.ByScore {
		return fault.Reply("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	}
	return nil
}

// limit applies LIMIT to a range of ranks.
func (l *listing) limit(from, n int) (int, int) {
	switch {
	case !l.ByScore:
		return from, n
	case l.offset < 0 || l.offset >= int64(n):
		return from, 0
	case l.count >= 0:
		return from + int(l.offset), int(min(l.count, int64(n)-l.offset))
	}
	return from + int(l.offset), n - int(l.offset)
}

// Range returns the function of ZREVRANGE, ZRANGEBYSCORE or ZREVRANGEBYSCORE, or for the zero Selection that of ZRANGE.
//
// ZRANGE set start stop [BYSCORE] [REV] [LIMIT offset count] [WITHSCORES]
func Range(sel Selection) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		l := listing{Selection: sel}
		switch err := l.parse(args[4:], sel == Selection{}); err {
		case nil:
			withRanks(s, args, l.Selection, session.ForReading, func(from, n int) { l.reply(s, args[1], from, n) })
		case errByMember:
			s.RefuseList(err)
		default:
			s.Fail(err)
		}
	}
}

// reply writes the members of a range.
func (l *listing) reply(s *session.Session, set []byte, from, n int) {
	side := model.Lowest
	pairs := l.withScores && s.Reply.Proto == 3
	begin := len(s.Reply.B)
	if l.Reverse {
		side = model.Highest
	}
	from, n = l.limit(from, n)
	if l.withScores && !pairs {
		s.Reply.Array(2 * n)
	} else {
		s.Reply.Array(n)
	}
	err := reply.Range(s, "ask for fewer members", func(more func() bool) {
		s.Node.Queues.Members(set, side, from, n, func(member []byte, score float64) bool {
			if pairs {
				s.Reply.Array(2)
			}
			s.Reply.Bulk(member)
			if l.withScores {
				s.Reply.Double(score)
			}
			return more()
		})
	})
	if err != nil {
		s.Out.Truncate(begin)
		s.RefuseList(err)
	}
}
