package jobs

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/command/scan"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/node/search"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/similar"
)

// FindJobs is the part "find-jobs scan.Step [argument of JSCAN]...". The records are ids, and the text is the position to go on from.
func FindJobs(s *session.Session, args [][]byte) {
	step, err := fanout.Unpack[scan.Step](args[1], 1)
	a, badArgs := parseJScan(s, args[1:])
	if err = cmp.Or(err, badArgs); err != nil {
		s.Fail(err)
		return
	}
	ids, next := s.Node.Searcher.FindJobs(a.search(s), step[0].From, step[0].BatchSize())
	fanout.ReplyRecords(s, ids, fanout.Pack(next))
}

// LatestPart is the name of LatestJobs.
const LatestPart = "latest-jobs"

// LatestJobs replies with this node's part of a JSCAN with LATEST. The records are search.Ranked.
func LatestJobs(s *session.Session, args [][]byte) {
	step, err := fanout.Unpack[scan.Step](args[1], 1)
	a, badArgs := parseJScan(s, args[1:])
	if err = cmp.Or(err, badArgs); err != nil {
		s.Fail(err)
		return
	}
	jobs, next := s.Node.Searcher.LatestJobs(a.search(s), step[0].From, step[0].BatchSize())
	fanout.ReplyRecords(s, jobs, fanout.Pack(next))
}

// jScanCluster is JSCAN with CLUSTER or LATEST. Each holder names the jobs that match as far as it knows, so a job that moves is not missed. Then
// their owners decide.
func jScanCluster(s *session.Session, a *jScanArgs, args [][]byte) {
	var reasons reasonCounts
	scan.Cluster(s, &a.Options, a.end(), func(p *scan.Page, from uint64) (uint64, error) {
		jobs, cursors, next, err := a.nextJobs(p, from, args)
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
			p.Missing -= len(jobs)
			if reasons.bytes >= s.Out.ReplyLimit() {
				p.Missing = 0
			}
		default:
			return a.showPage(p, jobs, cursors, next)
		}
		return next, nil
	}, func(p *scan.Page) { p.Elements += reasons.write(s) })
}

// unified returns the arguments of the CLUSTER form that finds the same jobs as a does at a single node. There a delayed job is also
// active, except with LATEST.
func (a *jScanArgs) unified(s *session.Session) (jScanArgs, error) {
	words := append(slices.Clone(a.Words), []byte("CLUSTER"))
	if states := a.filter.States; states != store.AllStates && states.Has(store.Active) && !a.latest {
		words = append(words, []byte("STATE"), []byte("delayed"))
	}
	all, err := parseJScan(s, words)
	if !a.latest {
		all.Scope = arg.ScopeUnified
	}
	return all, err
}

// end returns the cursor after all jobs.
func (a *jScanArgs) end() uint64 {
	if a.latest {
		return search.EndRank
	}
	return search.EndPosition
}

// nextJobs returns the jobs that match, from one cursor to just before next, in order, and the cursor of each.
func (a *jScanArgs) nextJobs(p *scan.Page, from uint64, args [][]byte) (jobs []fanout.Job, cursors map[jobid.ID]uint64, next uint64, err error) {
	limit, part := min(p.Missing, fanout.Batch), "find-jobs"
	if a.latest {
		part = LatestPart
	}
	answers, err := a.askHolders(p.FanOut, part, append([][]byte{fanout.Pack(scan.Step{From: from, Limit: uint32(limit)})}, args[1:]...))
	if err != nil {
		return nil, nil, 0, err
	}
	var named []search.Ranked
	cursors, next = map[jobid.ID]uint64{}, a.end()
	for _, answer := range answers {
		found, end, err := a.readFound(answer)
		if err == nil {
			next, err = scan.EarlierEnd(from, next, end)
		}
		if err != nil {
			return nil, nil, 0, err
		}
		for _, j := range found {
			if _, known := cursors[j.ID]; !known {
				named, cursors[j.ID] = append(named, j), j.Rank
			}
		}
	}
	named, next = search.FirstRanked(named, next, limit)
	ids := make([]jobid.ID, len(named))
	for i := range named {
		ids[i] = named[i].ID
	}
	jobs, err = fanout.Locate(p.FanOut, ids)
	return slices.DeleteFunc(jobs, func(j fanout.Job) bool {
		return j.Owner == "" || j.Foreign || !j.Matches(&a.filter)
	}), cursors, next, err
}

// askHolders runs a step at all nodes. Version 0.4 refuses SIMILAR, so then the nodes name jobs with any reason, and the caller selects.
func (a *jScanArgs) askHolders(q *session.FanOut, part string, args [][]byte) ([]session.Answer, error) {
	answers, err := q.AskAll(part, args...)
	if err == nil || a.filter.Similar == nil {
		return answers, err
	}
	for i := range len(args) - 1 {
		if arg.Is(args[i], "SIMILAR") && similar.Matches(args[i+1], a.filter.Similar) {
			return q.AskAll(part, slices.Concat(args[:i], args[i+2:])...)
		}
	}
	return nil, err
}

// readFound returns the jobs in the answer of a node with their cursors, and the record that says how far it has searched.
func (a *jScanArgs) readFound(answer session.Answer) (jobs []search.Ranked, end []byte, err error) {
	var texts [][]byte
	if a.latest {
		jobs, texts, err = fanout.ReadRecords[search.Ranked](answer, 0, 1)
	} else {
		var ids []jobid.ID
		ids, texts, err = fanout.ReadRecords[jobid.ID](answer, 0, 1)
		for _, id := range ids {
			jobs = append(jobs, search.Ranked{Rank: search.PositionOf(&id), ID: id})
		}
	}
	if err != nil {
		return nil, nil, err
	}
	return jobs, texts[0], nil
}

// fetchBytes is the size of the jobs that are fetched with one request.
const fetchBytes = 2 << 20

// showPage writes jobs, and returns next. If the page has no space or time for all, it returns the cursor of the first one that is left.
func (a *jScanArgs) showPage(p *scan.Page, jobs []fanout.Job, cursors map[jobid.ID]uint64, next uint64) (uint64, error) {
	for len(jobs) > 0 {
		n, space := 1, min(fetchBytes, p.S.Out.ReplyLimit()-(len(p.S.Reply.B)-p.From))-int(jobs[0].Size)
		for ; n < len(jobs); n++ {
			if space <= 0 && cursors[jobs[n].ID] != cursors[jobs[n-1].ID] {
				break
			}
			space -= int(jobs[n].Size)
		}
		replies, err := fetchShown(p.FanOut, jobs[:n], showing{a.reply == replyFull, a.filter.States}, a.Scope == arg.ScopeUnified)
		if err == nil {
			err = fanout.AddReplies(p.S, replies)
		}
		if err != nil {
			return 0, err
		}
		p.Add(len(replies))
		jobs = jobs[n:]
		pageEnds := p.TooLarge() || p.Late()
		if len(jobs) > 0 && pageEnds {
			return cursors[jobs[0].ID], nil
		}
	}
	return next, nil
}
