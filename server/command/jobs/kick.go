package jobs

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/similar"
	"github.com/disqo/disqo/store/wire"
)

// kickArgs has the arguments of KICK.
type kickArgs struct {
	queue   []byte
	count   int
	reason  []byte // nil: any
	similar []byte // the pattern of the reason; nil: any
	cause   []byte // see similar.Cause; nil: any
	scope   arg.Scope
}

func parseKick(args [][]byte) (a kickArgs, err error) {
	a.queue = args[1]
	a.count = math.MaxInt32
	counted := false
	for i := 2; i < len(args); i++ {
		word := args[i]
		hasValue := i+1 < len(args)
		switch {
		case a.scope == arg.ScopeUnset && a.scope.Take(word):
		case arg.Is(word, "COUNT") && hasValue && !counted:
			i++
			n, ok := arg.ParseInt(args[i])
			if !ok || n <= 0 {
				return a, fault.Reply("ERR COUNT must be a number greater than zero")
			}
			a.count = int(min(n, math.MaxInt32))
			counted = true
		case arg.Is(word, "REASON") && hasValue && a.reason == nil:
			i++
			a.reason = append([]byte{}, args[i]...)
		case arg.Is(word, "SIMILAR") && hasValue && a.similar == nil:
			i++
			a.similar = similar.Pattern(args[i])
		case arg.Is(word, "SAMECAUSE") && hasValue && a.cause == nil:
			i++
			a.cause = similar.Cause(args[i])
		default:
			return a, arg.UsageError(fault.ErrSyntax, "KICK", args, i)
		}
	}
	return a, nil
}

// KICK queue [COUNT n] [REASON text] [SIMILAR text] [SAMECAUSE text] [CLUSTER|LOCAL]
func Kick(s *session.Session, args [][]byte) {
	a, err := parseKick(args)
	kicked := 0
	switch {
	case err != nil:
	case a.scope == arg.ScopeCluster, s.Scope(a.scope) == arg.ScopeUnified && s.MayFanOut():
		var q *session.FanOut
		if q, err = s.BeginFanOutFor(s.Scope(a.scope), absence.Concern{Queue: a.queue}); err == nil {
			kicked, err = a.kickAt(s, q)
		}
	case a.reason != nil, a.similar != nil, a.cause != nil:
		kicked, err = a.kickAt(s, s.BeginLocalFanOut())
	default:
		kicked, err = s.Node.Queues.Kick(a.queue, a.count, s.Owners.AwaitHolders, &s.Logged)
	}
	if err != nil {
		s.Fail(err)
		return
	}
	s.Owners.ReplyKicked(kicked, func() { s.Reply.Int(int64(kicked)) })
}

// kickAt kicks the dead jobs that some nodes hold, batch by batch and the oldest first. A job that dies again meanwhile is behind the
// next batch, so it is not kicked twice.
func (a *kickArgs) kickAt(s *session.Session, q *session.FanOut) (kicked int, err error) {
	for page := (deadPage{Created: math.MinInt64, More: true}); page.More && kicked < a.count; {
		if s.Stopping() {
			return 0, withProgress(fault.ErrLeaving, kicked, "kicked")
		}
		var ids []jobid.ID
		if ids, page, err = a.nextDead(q, page.Place, a.batchSize(kicked)); err != nil {
			return 0, withProgress(err, kicked, "kicked")
		}
		n, err := a.kickBatch(s, q, ids, a.count-kicked)
		kicked += n
		if err != nil {
			return 0, withProgress(err, kicked, "kicked")
		}
	}
	if !q.Complete() {
		return 0, q.Incomplete(fmt.Sprintf("%d jobs are known to be kicked", kicked))
	}
	return kicked, nil
}

// batchSize returns how many dead jobs to list next. The holders do not apply SIMILAR or SAMECAUSE, so few of them may match.
func (a *kickArgs) batchSize(kicked int) int {
	if a.similar != nil || a.cause != nil {
		return fanout.Batch
	}
	return min(a.count-kicked, fanout.Batch)
}

// deadPage is the record that says up to which place a list of dead jobs is complete.
type deadPage struct {
	model.Place
	More bool // there may be jobs after it
}

// nextDead returns up to limit jobs after a place that are dead at some node, the oldest first.
func (a *kickArgs) nextDead(q *session.FanOut, after model.Place, limit int) (ids []jobid.ID, page deadPage, err error) {
	args := [][]byte{a.queue, fanout.Pack(after), fanout.Pack(uint32(limit))}
	if a.reason != nil {
		args = append(args, a.reason)
	}
	answers, err := q.AskAll("dead-jobs", args...)
	if err != nil {
		return nil, page, err
	}
	var places []model.Place
	for _, answer := range answers {
		found, texts, err := fanout.ReadRecords[model.Place](answer, 0, 1)
		if err != nil {
			return nil, page, err
		}
		end, err := fanout.Unpack[deadPage](texts[0], 1)
		stuck := err == nil && end[0].More && end[0].Compare(after) <= 0
		if err != nil || stuck {
			return nil, page, fanout.ErrBadRecords
		}
		places = append(places, found...)
		endsSooner := !page.More || end[0].Compare(page.Place) < 0
		if end[0].More && endsSooner {
			page = end[0]
		}
	}
	slices.SortFunc(places, model.Place.Compare)
	for _, p := range slices.Compact(places) {
		if page.More && p.Compare(page.Place) > 0 {
			break
		}
		ids = append(ids, p.ID)
		if len(ids) == limit {
			return ids, deadPage{p, true}, nil
		}
	}
	return ids, page, nil
}

// kickBatch kicks up to limit of some jobs, if they are dead for the given reason. The holder that has listed a job may be behind.
func (a *kickArgs) kickBatch(s *session.Session, q *session.FanOut, ids []jobid.ID, limit int) (kicked int, err error) {
	jobs, err := fanout.Locate(q, ids)
	if err != nil {
		return 0, err
	}
	wanted := model.Filter{States: model.Dead.Of(), Reason: a.reason, Similar: a.similar, Cause: a.cause}
	jobs = slices.DeleteFunc(jobs, func(j fanout.Job) bool { return !j.Matches(&wanted) })
	kicked, _, err = runAtOwners(q, wire.Command{Op: wire.OpKick}, jobs[:min(len(jobs), limit)])
	return kicked, err
}

// DeadJobs is the part "dead-jobs queue after limit [reason]". The records are places, and the text is a deadPage.
func DeadJobs(s *session.Session, args [][]byte) {
	after, err := fanout.Unpack[model.Place](args[2], 1)
	limit, badLimit := fanout.Unpack[uint32](args[3], 1)
	if err = cmp.Or(err, badLimit); err != nil {
		s.Fail(err)
		return
	}
	var reason []byte
	if len(args) > 4 {
		reason = append([]byte{}, args[4]...)
	}
	found, until, more := s.Node.Searcher.DeadJobs(args[1], reason, after[0], int(min(limit[0], fanout.Batch)))
	fanout.ReplyRecords(s, found, fanout.Pack(deadPage{until, more}))
}
