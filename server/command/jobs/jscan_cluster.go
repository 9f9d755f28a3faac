package jobs

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/command/inquiry"
	"github.com/disqo/disqo/server/command/scan"
	"github.com/disqo/disqo/server/node/search"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
)

// FindJobs is the part "find-jobs scan.Step [argument of JSCAN]...". The records are ids, and the text is the position to go on from.
func FindJobs(s *session.Session, args [][]byte) {
	step, err := inquiry.Unpack[scan.Step](args[1], 1)
	a, badArgs := parseJScan(s, args[1:])
	if err = cmp.Or(err, badArgs); err != nil {
		s.Fail(err)
		return
	}
	ids, next := s.Node.Searcher.FindJobs(a.search(s), step[0].From, step[0].BatchSize())
	inquiry.ReplyRecords(s, ids, inquiry.Pack(next))
}

// jScanCluster is JSCAN ... CLUSTER. Each holder names the jobs that match as far as it knows, so a job that moves is not missed. Then
// their owners decide.
func jScanCluster(s *session.Session, a *jScanArgs, args [][]byte) {
	var reasons reasonCounts
	scan.Cluster(s, &a.Options, func(p *scan.Page, from uint64) (uint64, error) {
		jobs, next, err := a.nextJobs(p, from, args)
		switch {
		case err != nil:
			return 0, err
		case a.reply == replyID:
			for i := range jobs {
				session.WriteIDStatus(&s.Reply, &jobs[i].ID)
			}
			p.Add(len(jobs))
		case a.reply == replyReasons:
			for i := range jobs {
				reasons.add(jobs[i].Reason)
			}
			if p.Missing -= len(jobs); reasons.bytes >= s.ReplyLimit() {
				p.Missing = 0
			}
		default:
			return a.showPage(p, jobs, next)
		}
		return next, nil
	}, func(p *scan.Page) { p.Elements += reasons.write(s) })
}

// nextJobs returns the jobs that match, from one position to just before next, in order.
func (a *jScanArgs) nextJobs(p *scan.Page, from uint64, args [][]byte) (jobs []inquiry.Job, next uint64, err error) {
	limit := min(p.Missing, inquiry.Batch)
	answers, err := p.Inquiry.AskAll("find-jobs", append([][]byte{inquiry.Pack(scan.Step{From: from, Limit: uint32(limit)})}, args[1:]...)...)
	if err != nil {
		return nil, 0, err
	}
	var ids []jobid.ID
	next = search.EndPosition
	for _, answer := range answers {
		found, texts, err := inquiry.ReadRecords[jobid.ID](answer, 0, 1)
		if err == nil {
			next, err = scan.EarlierEnd(from, next, texts[0])
		}
		if err != nil {
			return nil, 0, err
		}
		ids = append(ids, found...)
	}
	ids, next = firstJobs(ids, next, limit)
	jobs, err = inquiry.Locate(p.Inquiry, ids)
	return slices.DeleteFunc(jobs, func(j inquiry.Job) bool {
		otherReason := a.filter.Reason != nil && string(j.Reason) != string(a.filter.Reason)
		return j.Owner == "" || j.Foreign || !a.filter.States.Has(j.State) || otherReason
	}), next, err
}

// firstJobs returns about limit different jobs before the position end, in order, and the position after them.
func firstJobs(ids []jobid.ID, end uint64, limit int) ([]jobid.ID, uint64) {
	slices.SortFunc(ids, func(a, b jobid.ID) int {
		if c := cmp.Compare(search.PositionOf(&a), search.PositionOf(&b)); c != 0 {
			return c
		}
		return slices.Compare(a[:], b[:])
	})
	ids = slices.Compact(ids)
	for i := range ids {
		at := search.PositionOf(&ids[i])
		enough := i >= limit && at != search.PositionOf(&ids[i-1])
		if at >= end || enough {
			return ids[:i], min(at, end)
		}
	}
	return ids, end
}

// fetchBytes is the size of the jobs that are fetched with one request.
const fetchBytes = 2 << 20

// showPage writes jobs, and returns next. If the page has no space or time for all, it returns the position of the first one that is left.
func (a *jScanArgs) showPage(p *scan.Page, jobs []inquiry.Job, next uint64) (uint64, error) {
	for len(jobs) > 0 {
		n, space := 1, min(fetchBytes, p.S.ReplyLimit()-(len(p.S.Reply.B)-p.From))-int(jobs[0].Size)
		for ; n < len(jobs); n++ {
			if space <= 0 && search.PositionOf(&jobs[n].ID) != search.PositionOf(&jobs[n-1].ID) {
				break
			}
			space -= int(jobs[n].Size)
		}
		replies, err := fetchShown(p.Inquiry, jobs[:n], showing{a.reply == replyFull, a.filter.States})
		if err == nil {
			err = inquiry.AddReplies(p.S, replies)
		}
		if err != nil {
			return 0, err
		}
		p.Add(len(replies))
		jobs = jobs[n:]
		pageEnds := p.TooLarge() || p.Late()
		if len(jobs) > 0 && pageEnds {
			return search.PositionOf(&jobs[0].ID), nil
		}
	}
	return next, nil
}
