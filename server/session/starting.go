package session

import (
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store/unit"
)

// A node that has just started may lack the settings of queues, which decide where a job is added and whether it is delivered.
// So commands that depend on them wait, with the route route.Undecided. All commands about jobs do so while a vote is under way, as after
// a start or a freeze.

// rulesGrace is how long a node that can reach its peers may need to get the settings, in milliseconds. A shorter timeout does not
// end a command before.
const rulesGrace = 500

const errNoRules = "NOREPL Timeout reached while this node waits for the other nodes after its start, so the job was not added; try another node"

// mayNeedRules reports whether a command that seems local must wait for the settings of queues.
func (q *requests) mayNeedRules(cmd *Command) bool {
	s := q.s
	return usesRules(cmd, s.tx) && s.Node.Leader.AwaitsRulesUntil() != 0
}

// usesRules reports whether a command depends on the settings of queues. tx is the transaction that EXEC would run.
func usesRules(cmd *Command, tx *transaction) bool {
	return cmd.IsAddJob || cmd.IsGetJob || cmd.IsExec && tx != nil
}

// Times in milliseconds.
const (
	voteStep  = 100  // between two looks at a vote
	voteGrace = 1300 // how long after its timeout a command still waits for a vote
	voteMax   = 6000 // a vote takes longer only if the links are too slow for the majority rule
)

const errNoVote = "LEAVING This node still waits for a majority, so the command was not executed"

// awaitsVote reports whether a new command must wait until a majority backs this node.
func (q *requests) awaitsVote(cmd *Command) bool {
	const aboutJobs = catalog.Write | catalog.NamesQueue | catalog.NamesJobs | catalog.AllQueues
	usesJobs := cmd.Flags&aboutJobs != 0 || cmd.Lists != route.NoLists || cmd.AsksNodes
	return usesJobs && cmd.Flags&catalog.Admin == 0 && q.s.forwarded == nil && q.s.Node.Peers.AwaitsMajority()
}

// waitForVote lets the first request wait if a vote is under way, and reports whether it does.
func (q *requests) waitForVote(r *request) bool {
	longest := unit.Millis(voteMax)
	if r.timeout != 0 {
		longest = min(longest, r.timeout+voteGrace)
	}
	now := q.s.Node.Clock.Now()
	if now >= r.began+longest || !q.awaitsVote(r.cmd) {
		return false
	}
	q.until = now + voteStep
	return true
}

// decideRoute goes on with the first request, whose route is route.Undecided. It returns false if the request must wait.
func (q *requests) decideRoute(r *request) bool {
	s := q.s
	writes := r.cmd.Flags&catalog.Write != 0
	switch sick := s.Sickness(); {
	case sick != nil && writes:
		q.failFirst(s.sickError(sick))
		return true
	case !s.stopped && q.waitForVote(r):
		return false
	case writes && q.awaitsVote(r.cmd):
		q.giveUpOnVote(r)
		return true
	}
	mustRun := s.stopped && !r.cmd.IsGetJob
	q.until = s.Node.Leader.AwaitsRulesUntil()
	if q.until != 0 && usesRules(r.cmd, r.tx) && !mustRun {
		return q.giveUpOnRules(r)
	}
	if r.cmd.IsExec {
		r.route = s.routeOfExec(r.tx)
	} else {
		r.route = s.routeOf(r.cmd, q.fullWordsOf(r))
	}
	if r.route == route.Local {
		r.route = route.PrefersLeader // if a GETJOB waits, and must begin again because its queue gets limits
		q.run(r)
	}
	return true
}

// giveUpOnVote ends the first request. A consumer whose timeout has passed gets no error.
func (q *requests) giveUpOnVote(r *request) {
	s := q.s
	timedOut := r.timeout != 0 && s.Node.Clock.Now() >= r.began+r.timeout
	if r.cmd.IsAddJob || !timedOut {
		s.Consumer.SendAway()
		q.failFirst(s.Node.Peers.WithMissingNodes(errNoVote))
		return
	}
	q.endEmpty(r)
}

// giveUpOnRules ends the first request if its timeout has passed and the settings are not about to come. It reports whether it has.
func (q *requests) giveUpOnRules(r *request) bool {
	s := q.s
	noHang := r.cmd.IsGetJob && q.getOf(r).NoHang
	deadline := r.began + max(r.timeout, rulesGrace)
	if noHang {
		deadline = r.began + rulesGrace
	}
	switch now := s.Node.Clock.Now(); {
	case s.stopped:
	case r.timeout == 0 && !noHang, q.until <= now+rulesGrace:
		return false
	case now < deadline:
		q.until = min(q.until, deadline)
		return false
	case r.cmd.IsAddJob:
		q.failFirst(errNoRules)
		return true
	}
	q.endEmpty(r)
	return true
}

// endEmpty tells a consumer that it gets no job.
func (q *requests) endEmpty(r *request) {
	if !r.silent {
		q.s.Reply.NullArray()
	}
	q.endFirst()
}
