package command

import (
	"math"
	"strconv"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// scanArgs has the options that QSCAN and JSCAN share.
type scanArgs struct {
	cursor   uint64
	count    int64
	counted  bool // the client has given COUNT
	busyloop bool
	cluster  bool
}

// parse parses the arguments of a command. It first calls own for each word, to handle the options that only this
// command has. own returns how many values the option has, or 0 if the word is not such an option.
func (a *scanArgs) parse(name string, args [][]byte, own func(word []byte, rest [][]byte) (int, error)) error {
	a.count = 100
	cursor := false
	for i := 1; i < len(args); i++ {
		word, rest := args[i], args[i+1:]
		switch took, err := own(word, rest); {
		case err != nil:
			return err
		case took > 0:
			i += took
			continue
		}
		switch {
		case session.Is(word, "BUSYLOOP"):
			a.busyloop = true
		case session.Is(word, "CLUSTER"):
			a.cluster = true
		case session.Is(word, "COUNT") && len(rest) > 0:
			i++
			n, ok := session.ParseInt(rest[0])
			if !ok {
				return session.ErrNotInteger
			}
			a.count, a.counted = n, true
		case cursor:
			return session.UsageError(session.ErrSyntax, name, args, i)
		default:
			var ok bool
			if a.cursor, ok = parseCursor(word); !ok {
				return session.UsageError("ERR invalid cursor or option name", name, args, i)
			}
			cursor = true
		}
	}
	return nil
}

// parseCursor parses a cursor. As in Disque, any number is valid, and so is the empty string.
func parseCursor(b []byte) (uint64, bool) {
	if n, err := strconv.ParseUint(string(b), 10, 64); err == nil {
		return n, true
	}
	n, ok := session.ParseInt(b)
	return uint64(n), ok
}

// steps returns how many positions to visit at most, and after how many matches to stop. Negative values mean no limit.
// A scan visits ten positions for each element that COUNT asks for. With COUNT 0 it visits one.
func (a *scanArgs) steps() (steps, enough int) {
	if a.busyloop || a.count < 0 {
		return -1, -1
	}
	n := int(min(a.count, math.MaxInt32))
	return max(1, n*10), max(1, n)
}

const adviceForBusyloop = "scan with a cursor instead of BUSYLOOP"

// replyScan replies with the next cursor and an array of elements. walk writes the elements. It calls more after each
// element, and stops if the result is false.
func replyScan(s *session.Session, a *scanArgs, walk func(cursor uint64, steps int, more func() bool) uint64) {
	steps, enough := a.steps()
	from, n, next := len(s.Reply.B), 0, uint64(0)
	if a.busyloop {
		var err error
		n, err = writeWhole(s, adviceForBusyloop, func(more func() bool) { walk(a.cursor, steps, more) })
		if err != nil {
			s.Fail(err)
			return
		}
	} else {
		limit, end := from+s.ReplyLimit(), from
		next = walk(a.cursor, steps, func() bool {
			last := len(s.Reply.B) - end
			n, end = n+1, len(s.Reply.B)
			return (enough < 0 || n < enough) && s.ReplyTakesMore(limit, last)
		})
	}
	insertScanHead(s, from, next, n)
}

// insertScanHead inserts the next cursor and the number of elements before the elements that begin at from.
func insertScanHead(s *session.Session, from int, next uint64, n int) {
	insertHead(s, from, func(head *resp.Reply) {
		head.Array(2)
		head.BulkString(strconv.FormatUint(next, 10))
		head.Array(n)
	})
}

// QSCAN shows the queues that the user may access.
//
// QSCAN [cursor] [COUNT n] [BUSYLOOP] [MINLEN n] [MAXLEN n] [IMPORTRATE n] [CLUSTER]
func qScan(s *session.Session, args [][]byte) {
	minLen, maxLen, rate := int64(-1), int64(-1), int64(-1)
	var a scanArgs
	err := a.parse("QSCAN", args, func(word []byte, rest [][]byte) (int, error) {
		var into *int64
		switch {
		case len(rest) == 0:
			return 0, nil
		case session.Is(word, "MINLEN"):
			into = &minLen
		case session.Is(word, "MAXLEN"):
			into = &maxLen
		case session.Is(word, "IMPORTRATE"):
			into = &rate
		default:
			return 0, nil
		}
		n, ok := session.ParseInt(rest[0])
		if !ok {
			return 0, session.ErrNotInteger
		}
		*into = n
		return 1, nil
	})
	if err != nil {
		s.Fail(err)
		return
	}
	wanted := func(length, imported int) bool {
		tooShort, tooLong := minLen >= 0 && int64(length) < minLen, maxLen >= 0 && int64(length) > maxLen
		return !tooShort && !tooLong && int64(imported) >= rate
	}
	if a.cluster {
		qScanCluster(s, &a, wanted)
		return
	}
	visible := visibleTo(s)
	replyScan(s, &a, func(cursor uint64, steps int, more func() bool) uint64 {
		return s.Node.ScanQueues(cursor, steps, false, func(q node.QueueStat) bool {
			if !visible(q.Name) || !wanted(q.Len, q.Rate) {
				return true
			}
			s.Reply.BulkString(s.ShownName(q.Name))
			return more()
		})
	})
}

// visibleTo returns what tells whether a scan shows a queue to a client.
func visibleTo(s *session.Session) func(queue string) bool {
	u := s.User()
	return func(queue string) bool { return u.Queue(queue) && s.Sees(queue) }
}
