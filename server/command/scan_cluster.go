package command

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// The cursor of a scan of the cluster is a position, which means the same at all nodes; see node.PositionOf. In each step, all
// nodes search from there, and say how far they have got. The step ends where the slowest one has.

// scanStep is the record that asks for a step.
type scanStep struct {
	From  uint64
	Limit uint32
}

func (s scanStep) limit() int { return int(min(max(s.Limit, 1), locateBatch)) }

// earlierEnd returns the earlier of two ends of a step that began at from. The second one is the record of a node.
func earlierEnd(from, end uint64, record []byte) (uint64, error) {
	other, err := unpack[uint64](record, 1)
	if err != nil || other[0] <= from {
		return 0, errBadRecords
	}
	return min(end, other[0]), nil
}

// page is the reply to a scan of the cluster while it is written.
type page struct {
	s        *session.Session
	inquiry  *session.Inquiry
	busyloop bool
	deadline node.Deadline
	from     int // where it begins in the replies
	elements int
	missing  int // how many more jobs or queues COUNT asks for
}

// add counts elements that were written.
func (p *page) add(n int) { p.elements, p.missing = p.elements+n, p.missing-n }

func (p *page) tooLarge() bool { return len(p.s.Reply.B)-p.from >= p.s.ReplyLimit() }

func (p *page) full() bool { return p.missing <= 0 || p.tooLarge() }

// pageTime is the time after which a scan begins no further step for its reply.
const pageTime = 120 * time.Millisecond

// late reports whether the client should get what was found so far.
func (p *page) late() bool { return !p.busyloop && p.deadline.Passed() }

// scanCluster replies to a scan. step writes the elements from a position on, and returns the next position. finish may be nil; it
// writes the last elements.
func scanCluster(s *session.Session, a *scanArgs, step func(p *page, from uint64) (uint64, error), finish func(p *page)) {
	q, err := s.Inquire()
	p := &page{s: s, inquiry: q, busyloop: a.busyloop, deadline: s.Node.DeadlineIn(pageTime), from: len(s.Reply.B), missing: math.MaxInt}
	if _, enough := a.steps(); enough >= 0 {
		p.missing = enough
	}
	next := a.cursor
	for more := true; more && err == nil && next < node.EndPosition; more = !p.full() && !p.late() {
		if next, err = step(p, next); err == nil && a.busyloop && (s.Stopping() || s.Client.Killed.Load()) {
			err = session.ErrLeaving
		}
	}
	if err == nil && finish != nil {
		finish(p)
	}
	if err == nil && a.busyloop && p.tooLarge() {
		err = errReplyTooLarge(s, adviceForBusyloop)
	}
	if err != nil {
		s.Reply.B = s.Reply.B[:p.from]
		s.Fail(err)
		return
	}
	if next >= node.EndPosition {
		next = 0
	}
	insertScanHead(s, p.from, next, p.elements)
	q.MarkIncomplete(p.from)
}

// findJobs is the part "find-jobs scanStep [argument of JSCAN]...". The records are ids, and the text is the position to go on from.
func findJobs(s *session.Session, args [][]byte) {
	step, err := unpack[scanStep](args[1], 1)
	a, badArgs := parseJScan(s, args[1:])
	if err = cmp.Or(err, badArgs); err != nil {
		s.Fail(err)
		return
	}
	ids, next := s.Node.FindJobs(a.search(s), step[0].From, step[0].limit())
	replyRecords(s, ids, pack(next))
}

// jScanCluster is JSCAN ... CLUSTER. Each holder names the jobs that match as far as it knows, so a job that moves is not missed. Then
// their speakers decide.
func jScanCluster(s *session.Session, a *jScanArgs, args [][]byte) {
	var reasons reasonCounts
	scanCluster(s, &a.scanArgs, func(p *page, from uint64) (uint64, error) {
		jobs, next, err := a.nextJobs(p, from, args)
		switch {
		case err != nil:
			return 0, err
		case a.reply == replyID:
			for i := range jobs {
				session.WriteIDStatus(&s.Reply, &jobs[i].id)
			}
			p.add(len(jobs))
		case a.reply == replyReasons:
			for i := range jobs {
				reasons.add(jobs[i].reason)
			}
			if p.missing -= len(jobs); reasons.bytes >= s.ReplyLimit() {
				p.missing = 0
			}
		default:
			return a.showPage(p, jobs, next)
		}
		return next, nil
	}, func(p *page) { p.elements += reasons.write(s) })
}

// nextJobs returns the jobs that match, from one position to just before next, in order.
func (a *jScanArgs) nextJobs(p *page, from uint64, args [][]byte) (jobs []located, next uint64, err error) {
	limit := min(p.missing, locateBatch)
	answers, err := p.inquiry.AskAll("find-jobs", append([][]byte{pack(scanStep{from, uint32(limit)})}, args[1:]...)...)
	if err != nil {
		return nil, 0, err
	}
	var ids []node.ID
	next = node.EndPosition
	for _, answer := range answers {
		found, texts, err := readRecords[node.ID](answer, 0, 1)
		if err == nil {
			next, err = earlierEnd(from, next, texts[0])
		}
		if err != nil {
			return nil, 0, err
		}
		ids = append(ids, found...)
	}
	ids, next = firstJobs(ids, next, limit)
	jobs, err = locate(p.inquiry, ids)
	return slices.DeleteFunc(jobs, func(j located) bool {
		otherReason := a.filter.Reason != nil && string(j.reason) != string(a.filter.Reason)
		return j.speaker == "" || j.Foreign || !a.filter.States.Has(j.State) || otherReason
	}), next, err
}

// firstJobs returns about limit different jobs before the position end, in order, and the position after them.
func firstJobs(ids []node.ID, end uint64, limit int) ([]node.ID, uint64) {
	slices.SortFunc(ids, func(a, b node.ID) int {
		if c := cmp.Compare(node.PositionOf(&a), node.PositionOf(&b)); c != 0 {
			return c
		}
		return slices.Compare(a[:], b[:])
	})
	ids = slices.Compact(ids)
	for i := range ids {
		if at := node.PositionOf(&ids[i]); at >= end || i >= limit && at != node.PositionOf(&ids[i-1]) {
			return ids[:i], min(at, end)
		}
	}
	return ids, end
}

// fetchBytes is the size of the jobs that are fetched with one request.
const fetchBytes = 2 << 20

// showPage writes jobs, and returns next. If the page has no space or time for all, it returns the position of the first one that is left.
func (a *jScanArgs) showPage(p *page, jobs []located, next uint64) (uint64, error) {
	for len(jobs) > 0 {
		n, space := 1, min(fetchBytes, p.s.ReplyLimit()-(len(p.s.Reply.B)-p.from))-int(jobs[0].Size)
		for ; n < len(jobs) && (space > 0 || node.PositionOf(&jobs[n].id) == node.PositionOf(&jobs[n-1].id)); n++ {
			space -= int(jobs[n].Size)
		}
		replies, err := fetchShown(p.inquiry, jobs[:n], showing{a.reply == replyFull, a.filter.States})
		if err == nil {
			err = addReplies(p.s, replies)
		}
		if err != nil {
			return 0, err
		}
		p.add(len(replies))
		if jobs = jobs[n:]; len(jobs) > 0 && (p.tooLarge() || p.late()) {
			return node.PositionOf(&jobs[0].id), nil
		}
	}
	return next, nil
}
