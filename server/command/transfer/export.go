package transfer

import (
	"bytes"
	"fmt"

	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/search"
	"github.com/disqo/disqo/server/session"
)

const (
	errExportCursor fault.Reply = "ERR invalid cursor; begin with 0, and then send the cursor of the last reply"
	errExportRight  fault.Reply = "NOPERM this user may not run JSCAN, so it may not export jobs"
)

// Export is EXPORT JOBS|OTHER cursor [MATCH pattern]... [STATE state]..., EXPORT LIMITS and EXPORT DOWN.
func Export(s *session.Session, args [][]byte) {
	switch {
	case len(args) == 2 && arg.Is(args[1], "LIMITS"):
		exportLimits(s)
	case len(args) == 2 && arg.Is(args[1], "DOWN"):
		exportDown(s)
	default:
		if err := export(s, args); err != nil {
			s.Fail(err)
		}
	}
}

// exportDown replies with the ids of the nodes that are down, and that a page does not wait for.
func exportDown(s *session.Session) {
	down := s.Node.Absence.Excuses().Nodes()
	s.Reply.Array(len(down))
	for _, id := range down {
		s.Reply.BulkString(id)
	}
}

// wantedQueues returns a function that reports whether a queue is selected, and the user may access it.
func wantedQueues(s *session.Session, sel *dump.Selector) func(queue string) bool {
	queues := dump.Selector{Patterns: sel.Patterns}
	return func(queue string) bool {
		r := dump.Record{Type: dump.Job}
		r.SetStoreName(queue)
		return s.Access.User().Queue(queue) && queues.Selects(&r)
	}
}

// exportLimits replies with a sentence for each kind of record that the user's rights leave out.
func exportLimits(s *session.Session) {
	var limits []string
	if !s.Access.User().Every() {
		limits = append(limits, "it has only the queues that the user may access")
	}
	if !mayRun(s, "qget") {
		limits = append(limits, "it has no queue settings, which need QGET")
	}
	if !mayRun(s, "schedules") {
		limits = append(limits, "it has no schedules, which need SCHEDULES")
	}
	s.Reply.Array(len(limits))
	for _, limit := range limits {
		s.Reply.BulkString(limit)
	}
}

func export(s *session.Session, args [][]byte) error {
	if len(args) < 3 {
		return fault.ErrSyntax
	}
	sel, err := exportSelector(args[3:])
	if err != nil {
		return err
	}
	q, err := s.BeginFanOutFor(arg.ScopeUnified, absence.Concern{Queues: wantedQueues(s, sel), Ended: true})
	if err != nil {
		return err
	}
	unknown, err := unknownNodes(s, q, string(args[2]))
	if err != nil {
		return err
	}
	var lines []byte
	var next string
	switch {
	case arg.Is(args[1], "JOBS"):
		lines, next, err = exportJobs(s, q, string(args[2]), args[3:])
	case arg.Is(args[1], "OTHER"):
		lines, next, err = exportOther(s, q, sel, string(args[2]))
	default:
		err = fault.ErrSyntax
	}
	if err == nil {
		err = s.Out.MakeRoom(len(lines) + len(next) + 1<<10)
	}
	if err != nil {
		return err
	}
	from := len(s.Reply.B)
	s.Reply.Array(3)
	s.Reply.BulkString(next)
	s.Reply.Int(int64(bytes.Count(lines, []byte("\n"))))
	s.Reply.Bulk(lines)
	q.AddSilent(unknown)
	q.MarkIncomplete(from)
	return nil
}

// exportSelector reads the options MATCH and STATE.
func exportSelector(words [][]byte) (*dump.Selector, error) {
	sel := new(dump.Selector)
	for ; len(words) > 0; words = words[2:] {
		switch {
		case len(words) > 1 && arg.Is(words[0], "MATCH"):
			sel.Patterns = append(sel.Patterns, string(words[1]))
		case len(words) > 1 && arg.Is(words[0], "STATE"):
			sel.States = append(sel.States, string(words[1]))
		default:
			return nil, fault.ErrSyntax
		}
	}
	if err := sel.Check(); err != nil {
		return nil, fault.Reply("ERR " + err.Error())
	}
	return sel, nil
}

// exportCursor is the cursor of EXPORT JOBS. It is valid at any node.
type exportCursor struct {
	position uint64 // see search.PositionOf
	token    uint64 // names the export; see search.Export
	leader   string // the node that led at the first page
}

const exportCursorFormat = "%x-%x-%s"

// exportJobs returns the lines of one page, and the next cursor. selection has the options MATCH and STATE.
func exportJobs(s *session.Session, q *session.FanOut, cursor string, selection [][]byte) (lines []byte, next string, err error) {
	if !mayRun(s, "jscan") {
		return nil, "", errExportRight
	}
	p := exportPage{q: q, selection: selection, bytes: max(1, min(exportPageBytes, s.Out.ReplyLimit()/exportEscapes))}
	if cursor == "0" {
		p.exportCursor = exportCursor{token: s.Node.Self.Rand(), leader: s.Node.Self.ID()}
	} else if _, err := fmt.Sscanf(cursor, exportCursorFormat, &p.position, &p.token, &p.leader); err != nil || p.position >= search.EndPosition {
		return nil, "", errExportCursor
	}
	if err := p.fill(); err != nil {
		if cursor == "0" || err == errExportLost { // the client cannot go on
			_, _ = q.AskAll(ExportEndPart, p.step()) // a node that misses it forgets the export later
		}
		return nil, "", err
	}
	if p.end < search.EndPosition {
		return p.lines, fmt.Sprintf(exportCursorFormat, p.end, p.token, p.leader), nil
	}
	if q.Complete() { // otherwise the client may repeat the page
		_, err = q.AskAll(ExportEndPart, p.step())
		q.IgnoreSilent()
	}
	return p.lines, "0", err
}
