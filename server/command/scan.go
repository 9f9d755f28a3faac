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
	busyloop bool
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
		case session.Is(word, "COUNT") && len(rest) > 0:
			i++
			n, ok := session.ParseInt(rest[0])
			if !ok {
				return session.ErrNotInteger
			}
			a.count = n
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

// replyScan replies with the next cursor and an array of elements. walk writes the elements. It calls more after each
// element, and stops if the result is false.
func replyScan(s *session.Session, a *scanArgs, walk func(cursor uint64, steps int, more func() bool) uint64) {
	steps, enough := a.steps()
	from, n, next := len(s.Reply.B), 0, uint64(0)
	if a.busyloop {
		var err error
		n, err = writeWhole(s, "scan with a cursor instead of BUSYLOOP", func(more func() bool) { walk(a.cursor, steps, more) })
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
	insertHead(s, from, func(head *resp.Reply) {
		head.Array(2)
		head.BulkString(strconv.FormatUint(next, 10))
		head.Array(n)
	})
}

// QSCAN shows the queues that the user may access.
//
// QSCAN [cursor] [COUNT n] [BUSYLOOP] [MINLEN n] [MAXLEN n] [IMPORTRATE n]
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
	u := s.User()
	replyScan(s, &a, func(cursor uint64, steps int, more func() bool) uint64 {
		return s.Node.ScanQueues(cursor, steps, false, func(q node.QueueStat) bool {
			if !u.Queue(q.Name) || !s.Sees(q.Name) {
				return true
			}
			tooShort, tooLong := minLen >= 0 && int64(q.Len) < minLen, maxLen >= 0 && int64(q.Len) > maxLen
			if tooShort || tooLong || rate > int64(q.Rate) {
				return true
			}
			s.Reply.BulkString(s.ShownName(q.Name))
			return more()
		})
	})
}

// JSCAN shows the jobs in the queues that the user may access.
//
// JSCAN [cursor] [COUNT n] [BUSYLOOP] [QUEUE q] [STATE s]... [REPLY id|all]
func jScan(s *session.Session, args [][]byte) {
	var queue []byte
	var states [node.NumStates]bool
	anyState, all := true, false
	var a scanArgs
	err := a.parse("JSCAN", args, func(word []byte, rest [][]byte) (int, error) {
		if len(rest) == 0 {
			return 0, nil
		}
		switch {
		case session.Is(word, "QUEUE"):
			queue = rest[0]
			if queue = s.FullName(queue); queue == nil {
				queue = []byte{}
			}
		case session.Is(word, "STATE"):
			st, ok := node.ParseState(session.Lower(rest[0]))
			if !ok {
				return 0, session.WithAdvice("ERR Invalid job state name", rest[0], "try active, queued, acked, wait-repl or dead")
			}
			states[st], anyState = true, false
		case session.Is(word, "REPLY") && session.Is(rest[0], "ALL"):
			all = true
		case session.Is(word, "REPLY") && session.Is(rest[0], "ID"):
			all = false
		case session.Is(word, "REPLY"):
			return 0, session.Fault("ERR Invalid REPLY type, try ID or ALL")
		default:
			return 0, nil
		}
		return 1, nil
	})
	if err != nil {
		s.Fail(err)
		return
	}
	u := s.User()
	replyScan(s, &a, func(cursor uint64, steps int, more func() bool) uint64 {
		return s.Node.ScanJobs(cursor, steps, queue, func(j *node.Job) bool {
			switch {
			case queue != nil && j.Queue != string(queue), !anyState && !states[j.State], !u.Queue(j.Queue), !s.Sees(j.Queue):
				return true
			case all:
				showJob(s, j, true, showPlain)
			default:
				session.WriteIDStatus(&s.Reply, &j.ID)
			}
			return more()
		})
	})
}
