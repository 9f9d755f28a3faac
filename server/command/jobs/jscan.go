package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/command/scan"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/internal/glob"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/search"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/similar"
	"github.com/disqo/disqo/store/wire"
)

// replyForm is the value of the option REPLY.
type replyForm uint8

const (
	replyID replyForm = iota
	replyAll
	replyFull
	replyReasons
)

var replyForms = map[string]replyForm{"id": replyID, "all": replyAll, "full": replyFull, "reasons": replyReasons}

// reasonsCount is the default of COUNT with REPLY reasons. The reply is short however many jobs it covers.
const reasonsCount = 10_000

// jScanArgs has the arguments of JSCAN.
type jScanArgs struct {
	scan.Options
	filter  model.Filter
	pattern []byte       // nil: any body
	text    []byte       // of SEARCH, or nil
	order   search.Order // 0: any
	reply   replyForm

	retrying, scheduled bool // a STATE selects such delayed jobs
}

func parseJScan(s *session.Session, args [][]byte) (a jScanArgs, err error) {
	err = a.Parse("JSCAN", args, func(word []byte, rest [][]byte) (int, error) {
		switch {
		case arg.Is(word, "LATEST"):
			return scan.NoValue, a.setOrder(search.Latest)
		case arg.Is(word, "SOONEST"):
			return scan.NoValue, a.setOrder(search.Soonest)
		case len(rest) == 0:
			return 0, nil
		}
		return a.parseOption(s, word, rest[0])
	})
	a.filter.NotRetrying = a.scheduled && !a.retrying
	a.filter.NotScheduled = a.retrying && !a.scheduled
	needsAnyOrder := a.pattern != nil || a.text != nil || a.reply == replyReasons
	switch states := &a.filter.States; {
	case err != nil:
	case a.pattern != nil && a.text != nil:
		err = fault.Reply("ERR give either MATCH or SEARCH")
	case a.order == search.Latest && needsAnyOrder:
		err = fault.Reply("ERR LATEST sorts all jobs for each page, so it does not go with MATCH, SEARCH or REPLY reasons")
	case a.order == search.Soonest && needsAnyOrder:
		err = fault.Reply("ERR SOONEST sorts all jobs for each page, so it does not go with MATCH, SEARCH or REPLY reasons")
	case a.order == search.Soonest && *states&^model.Delayed.Of() != 0:
		err = fault.Reply("ERR SOONEST lists delayed jobs only; use STATE retrying or scheduled, or leave STATE out")
	case a.order == search.Soonest:
		*states = model.Delayed.Of()
	case a.reply == replyReasons && *states&^model.Dead.Of() != 0:
		err = fault.Reply("ERR REPLY reasons counts dead jobs only; leave STATE out")
	case a.reply == replyReasons:
		*states = model.Dead.Of()
		if !a.Counted {
			a.Count = reasonsCount
		}
	case *states == 0 && a.AsksAll(): // an acknowledged job has ended, and waits only until its holders know
		*states = model.AllStates &^ model.Acked.Of()
	case *states == 0:
		*states = model.AllStates
	}
	return a, err
}

func (a *jScanArgs) setOrder(o search.Order) error {
	if a.order != 0 && a.order != o {
		return fault.Reply("ERR give either LATEST or SOONEST")
	}
	a.order = o
	return nil
}

// parseOption returns 1 if a word is an option that only JSCAN has, else 0.
func (a *jScanArgs) parseOption(s *session.Session, word, value []byte) (int, error) {
	var once *[]byte
	switch {
	case arg.Is(word, "QUEUE"):
		a.filter.Queue = append([]byte{}, s.Access.FullName(value)...)
	case arg.Is(word, "STATE"):
		state, ok := model.ParseState(arg.Lower(value))
		delayed := arg.Is(value, model.Delayed.String())
		retrying := delayed || arg.Is(value, "retrying")
		scheduled := delayed || arg.Is(value, "scheduled")
		if retrying || scheduled {
			state = model.Delayed
			ok = true
			a.retrying = a.retrying || retrying
			a.scheduled = a.scheduled || scheduled
		}
		if !ok {
			return 0, fault.WithAdvice("ERR Invalid job state name", value, "try queued, active, delayed, dead, finished, acked or wait-repl")
		}
		a.filter.States |= state.Of()
	case arg.Is(word, "REPLY"):
		var ok bool
		if a.reply, ok = replyForms[arg.Lower(value)]; !ok {
			return 0, fault.Reply("ERR Invalid REPLY type, try ID or ALL, or FULL or REASONS")
		}
	case arg.Is(word, "MATCH") && len(value) > glob.MaxPattern:
		return 0, fault.Reply(fmt.Sprintf("ERR a pattern of %d bytes exceeds %d; search for a part of the text", len(value), glob.MaxPattern))
	case arg.Is(word, "MATCH"):
		once = &a.pattern
	case arg.Is(word, "SEARCH") && (len(value) == 0 || len(value) > search.MaxText):
		return 0, fault.Reply(fmt.Sprintf("ERR SEARCH takes a text of 1 to %d bytes", search.MaxText))
	case arg.Is(word, "SEARCH"):
		once = &a.text
	case arg.Is(word, "UNIQUE") && len(value) == 0:
		return 0, fault.Reply("ERR UNIQUE needs a key that is not empty")
	case arg.Is(word, "UNIQUE"):
		once = &a.filter.Key
	case arg.Is(word, "REASON"):
		once = &a.filter.Reason
	case arg.Is(word, "SIMILAR"):
		once = &a.filter.Similar
		value = similar.Pattern(value)
	case arg.Is(word, "SAMECAUSE"):
		once = &a.filter.Cause
		value = similar.Cause(value)
	default:
		return 0, nil
	}
	if once != nil {
		if *once != nil {
			return 0, fault.Reply("ERR " + string(word) + " may be given only once")
		}
		*once = append([]byte{}, value...)
	}
	return 1, nil
}

// search returns a search for the jobs that the arguments select and the user may see.
func (a *jScanArgs) search(s *session.Session) *search.Query {
	q := &search.Query{Filter: a.filter, Visible: scan.VisibleTo(s)}
	if a.pattern != nil {
		q.Body = glob.NewMatcher(string(a.pattern))
	}
	if a.text != nil {
		q.Text = search.NewText(a.text)
	}
	return q
}

// JSCAN shows the jobs in the queues that the user may access.
//
// JSCAN [cursor] [COUNT n] [BUSYLOOP] [QUEUE q] [STATE s]... [MATCH pattern | SEARCH text] [UNIQUE key] [REASON text] [SIMILAR text]
// [SAMECAUSE text] [LATEST|SOONEST] [REPLY id|all|full|reasons] [CLUSTER|LOCAL]
func JScan(s *session.Session, args [][]byte) {
	a, err := parseJScan(s, args)
	if err == nil && s.Scope(a.Scope) == arg.ScopeUnified {
		a, err = a.unified(s)
	} else if err == nil && a.AsksAll() && a.findsByKey() { // applications ask this, also while a node is down
		a.Concern = &absence.Concern{Queue: a.filter.Queue}
	}
	switch {
	case err != nil:
		s.Fail(err)
	case a.AsksAll(), a.order != 0:
		jScanCluster(s, &a, a.Words)
	case a.reply == replyReasons:
		scanReasons(s, &a)
	default:
		q := a.search(s)
		scan.Reply(s, &a.Options, func(cursor uint64, steps int, more func() bool) uint64 {
			return s.Node.Searcher.ScanJobs(q, cursor, steps, !a.Busyloop, func(j *model.Job) bool {
				switch a.reply {
				case replyAll:
					showJob(s, j, true, showPlain)
				case replyFull:
					showFull(s, j)
				default:
					session.WriteIDStatus(&s.Reply, &j.ID)
				}
				return more()
			})
		})
	}
}

// scanReasons is JSCAN ... REPLY reasons at this node.
func scanReasons(s *session.Session, a *jScanArgs) {
	var reasons reasonCounts
	steps, enough := a.Steps()
	limit := s.Out.ReplyLimit()
	next := s.Node.Searcher.ScanJobs(a.search(s), a.Cursor, steps, !a.Busyloop, func(j *model.Job) bool {
		reasons.add(j.Reason())
		enough--
		return enough != 0 && reasons.bytes < limit
	})
	if a.Busyloop && reasons.bytes >= limit {
		s.Fail(reply.TooLarge(s, scan.AdviceForBusyloop))
		return
	}
	from := len(s.Reply.B)
	scan.InsertHead(s, from, next, reasons.write(s))
}

// reasonCounts counts dead jobs by the first line of their reason. The zero value is empty.
type reasonCounts struct {
	jobs  map[string]*int64
	bytes int // at most the size of the elements that write writes
}

func (c *reasonCounts) add(reason []byte) {
	reason = wire.FirstLine(reason)
	n := c.jobs[string(reason)]
	if n == nil {
		if c.jobs == nil {
			c.jobs = map[string]*int64{}
		}
		n = new(int64)
		c.jobs[string(reason)] = n
		c.bytes = c.bytes + len(reason) + len("$0\r\n\r\n:1\r\n")
	}
	*n++
}

// write writes each reason and its count, the most frequent one first, and returns the number of elements.
func (c *reasonCounts) write(s *session.Session) (elements int) {
	byCount := func(a, b string) int { return cmp.Or(cmp.Compare(*c.jobs[b], *c.jobs[a]), cmp.Compare(a, b)) }
	for _, reason := range slices.SortedFunc(maps.Keys(c.jobs), byCount) {
		s.Reply.BulkString(reason)
		s.Reply.Int(*c.jobs[reason])
	}
	return 2 * len(c.jobs)
}
