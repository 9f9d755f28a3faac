package session

import (
	"iter"
	"slices"

	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/resp"
)

// This file decides which node runs a command. It is the only place that does.

// route says where a command runs.
type route uint8

const (
	local         route = iota // at the client's node
	asksNodes                  // at the client's node, which is a follower: it reads queues that seem to be no lists; see surveys.go
	prefersLeader              // at the leader, or here if there is none: it is about the jobs of a list, or of a queue with limits
	needsLeader
	awaitsRules // not decided: the node has just started, and may not have the settings of queues yet
)

// routeOf returns where a command runs. args have the full names of queues.
func (s *Session) routeOf(cmd *Command, args [][]byte) route {
	switch {
	case cmd.Lists != NoLists && s.readsOtherQueues(cmd, args):
		return asksNodes
	case cmd.Lists != NoLists:
		return needsLeader
	case cmd.isExec:
		return s.routeOfExec(s.tx)
	case cmd.StaysHere || !s.Node.HasLists() && !s.Node.HasFetched():
	case cmd.AtOwner && !s.Node.LeaderIsOutdated(): // a leader of version 0.3 takes no part in errands
	case cmd.AsksNodes && hasCluster(args):
	case cmd.isAddJob && s.Node.Rules().For(args[1]).Ordered():
		return needsLeader
	case cmd.Flags&catalog.NamesQueue != 0 && s.Node.IsList(args[1]),
		cmd.Flags&catalog.NamesJobs != 0 && s.namesJobsOfLists(args),
		cmd.isGetJob && s.getsFromLeader(cmd, args):
		return prefersLeader
	}
	return local
}

// readsOtherQueues reports whether a follower can try to answer a list command without the leader. WATCH needs one place for all
// versions. Behind forwarded commands, the leader answers sooner.
func (s *Session) readsOtherQueues(cmd *Command, args [][]byte) bool {
	if cmd.Reads == nil || cmd.isWatch || s.guest != nil || s.requests.sent > 0 || s.Node.Leads() {
		return false
	}
	queues, _ := cmd.queuesIn(args, s.Config.Get())
	return !slices.ContainsFunc(queues, s.Node.IsList) && s.Node.SurveysAsFollower()
}

// mayNeedRules reports whether a command that seems local must wait for the settings of queues.
func (s *Session) mayNeedRules(cmd *Command) bool {
	return (cmd.isAddJob || cmd.isExec && s.tx != nil) && s.Node.AwaitsRulesUntil() != 0
}

// decideRoute goes on with the first request, whose route is awaitsRules. It returns false if the request must wait.
func (s *Session) decideRoute(r *request) bool {
	if s.requests.until = s.Node.AwaitsRulesUntil(); s.requests.until != 0 && !s.stopped {
		return false
	}
	if r.cmd.isExec {
		r.route = s.routeOfExec(r.tx)
	} else {
		r.route = s.routeOf(r.cmd, fullNamesIn(s.database, r.cmd, s.wordsOf(r), s.Config.Get()))
	}
	if r.route == local {
		s.runRequest(r)
	}
	return true
}

func hasCluster(args [][]byte) bool {
	_, found := CutCluster(args)
	return found
}

// namesJobsOfLists reports whether the leader knows the jobs of a command at least as well as this node. Apart from SHOW, it is
// needed only for a leader of version 0.3.
func (s *Session) namesJobsOfLists(args [][]byte) (some bool) {
	for _, arg := range args[1:] {
		id, _, valid, err := ParseDelivery(arg)
		if err != nil {
			break // this is an option
		}
		known, listed := s.Node.InList(&id)
		if known && !listed {
			return false
		}
		some = some || listed || valid && s.Node.HasFetched()
	}
	return some
}

// routeOfExec returns where a transaction runs, which may be nil.
func (s *Session) routeOfExec(t *transaction) (r route) {
	switch {
	case t == nil || t.aborted:
		return local
	case len(t.watched)+len(s.watched) > 0:
		return needsLeader
	}
	for cmd, args := range s.commandsOf(t) {
		own := s.routeOf(cmd, args)
		if min(r, own) == asksNodes && max(r, own) == prefersLeader {
			own = needsLeader // only then the leader makes a survey
		}
		if r = max(r, own); r == needsLeader {
			break
		}
	}
	return r
}

// changesLists reports whether a transaction has a list write, or is conditional. A program that uses a queue in such a transaction
// relies on the order of all its commands, so the leader runs them.
func (s *Session) changesLists(t *transaction) bool {
	if len(t.watched)+len(s.watched) > 0 {
		return true
	}
	for _, args := range t.commands() {
		if cmd := s.find(args[0]); cmd.Lists != NoLists && cmd.Flags&catalog.Write != 0 {
			return true
		}
	}
	return false
}

// routeInExec reports whether a command of a transaction with the route r runs at the leader. ordered is the result of changesLists.
// Without it, a command that depends on this node's jobs stays here, because the leader does not gather them.
func (s *Session) routeInExec(r route, ordered bool, cmd *Command, args [][]byte) bool {
	sameAnywhere := cmd.Reads != nil || cmd.isAddJob || cmd.AsksNodes && hasCluster(args)
	withLists := cmd.usesQueues() && (ordered || sameAnywhere)
	if cmd.AtOwner && !s.Node.LeaderIsOutdated() { // the leader finds the owners as well, and keeps the order
		return true
	}
	return r == needsLeader && withLists || s.routeOf(cmd, args) != local
}

// usesQueues reports whether a command names queues whose jobs it reads or changes.
func (c *Command) usesQueues() bool {
	return c.Lists != NoLists || c.isGetJob || c.Flags&catalog.NamesQueue != 0 && !c.StaysHere
}

// commandsOf returns the commands of a transaction that is about to run, with the full names of queues.
func (s *Session) commandsOf(t *transaction) iter.Seq2[*Command, [][]byte] {
	return func(yield func(*Command, [][]byte) bool) {
		database, cfg := s.database, s.Config.Get()
		for _, args := range t.commands() {
			cmd := s.find(args[0])
			if !yield(cmd, fullNamesIn(database, cmd, args, cfg)) {
				return
			}
			database = s.databaseAfter(database, cmd, args)
		}
	}
}

// needs is what a node must have from the others before it runs a command. Only writes gather.
type needs struct {
	queues  [][]byte    // that the leader must gather
	reads   []node.Read // that a survey must answer
	census  bool        // the names of all queues with jobs
	flushes bool        // and these queues
}

// add adds what a command needs at the leader, apart from what that has already. ordered is as in routeInExec.
func (w *needs) add(s *Session, ordered bool, cmd *Command, args [][]byte) {
	switch {
	case cmd.Lists == ScansLists:
		w.census = w.census || string(args[1]) == "0"
	case cmd.Lists == ReadsAllLists || cmd.Lists == DeletesAllLists:
		w.census, w.flushes = true, w.flushes || cmd.Lists == DeletesAllLists
	case cmd.Reads != nil:
		queues, _ := cmd.queuesIn(args, s.Config.Get())
		surveyed := false
		for _, name := range queues {
			surveyed = w.addRead(s.Node, name) || surveyed
		}
		if surveyed {
			w.reads = append(w.reads, cmd.Reads(args)...)
		}
	case cmd.Lists != NoLists, ordered && cmd.changesQueuedJobs():
		queues, _ := cmd.queuesIn(args, s.Config.Get())
		for _, name := range queues {
			w.addQueue(s.Node, name)
		}
	}
}

// changesQueuedJobs reports whether a command for jobs changes those that its queues have already.
func (c *Command) changesQueuedJobs() bool {
	return c.usesQueues() && c.Flags&catalog.Write != 0 && !c.isAddJob
}

func (w *needs) addQueue(n *node.Node, name []byte) {
	if !n.Gathered(name) {
		w.queues = append(w.queues, name)
	}
}

// addRead is addQueue if a queue is a list. Otherwise it reports that a survey must read it.
func (w *needs) addRead(n *node.Node, name []byte) (surveyed bool) {
	list, gather := n.ReadsAsList(name)
	if gather {
		w.addQueue(n, name)
	}
	return !list
}

// needsOf returns what is missing for a command with the route asksNodes or needsLeader. t is the transaction of EXEC.
func (s *Session) needsOf(r route, cmd *Command, args [][]byte, t *transaction) (w needs) {
	switch {
	case cmd.isExec:
		return s.needsOfExec(r, t)
	case r == asksNodes:
		w.reads = cmd.Reads(args)
	default:
		w.add(s, false, cmd, args)
	}
	return w
}

func (s *Session) needsOfExec(r route, t *transaction) (w needs) {
	ordered := s.changesLists(t)
	for cmd, args := range s.commandsOf(t) {
		if r != asksNodes {
			w.add(s, ordered, cmd, args)
		} else if cmd.Reads != nil {
			w.reads = append(w.reads, cmd.Reads(args)...)
		}
	}
	for _, watched := range [...][]watch{t.watched, s.watched} {
		for i := range watched {
			if w.addRead(s.Node, watched[i].list) || watched[i].version.NeedsSurvey() {
				w.reads = append(w.reads, node.Read{Queue: string(watched[i].list)})
			}
		}
	}
	return w
}

// lookAhead is how many of the next commands of a pipeline are looked at, so that one round gathers their lists too.
const lookAhead = 512

// addUpcoming adds the lists of the writes that the client has sent already.
func (w *needs) addUpcoming(s *Session) {
	if s.Upcoming == nil {
		return
	}
	cfg, u, left := s.Config.Get(), s.User(), lookAhead
	s.Upcoming(func(args [][]byte) bool {
		if cmd := s.find(args[0]); cmd != nil && cmd.Lists != NoLists && cmd.Reads == nil && cmd.validArgCount(args) {
			queues, _ := cmd.queuesIn(args, cfg)
			for _, name := range queues {
				name = s.FullName(name)
				if repeated := string(name) == string(w.queues[len(w.queues)-1]); !repeated && u.Queue(string(name)) {
					w.addQueue(s.Node, name)
				}
			}
		}
		left--
		return left > 0
	})
}

// waitsInVain reports whether a GETJOB waits here for a queue with limits, whose jobs only the leader delivers. The limits are new,
// or there was no leader when it began.
func (s *Session) waitsInVain(w *waiter) bool {
	book := s.Node.Rules()
	if !book.HasLimits() || w.pop != nil || s.guest != nil || !s.Node.Forwards() {
		return false
	}
	args, _, _ := resp.CutCommand(w.words, nil)
	queues, _ := w.cmd.queuesIn(args, s.Config.Get())
	return slices.ContainsFunc(queues, func(name []byte) bool { return book.For(s.FullName(name)).Limited() })
}
