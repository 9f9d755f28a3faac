package session

import (
	"slices"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/lookup"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/session/forecast"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/keyspace"
	"github.com/disqo/disqo/store/replacement"
)

// A list command that needs several steps, and the list commands of an EXEC, run in a node.TxLock. Meanwhile Session.Node
// is the node of that transaction lock, so every change that the session makes belongs to it.

// atomicState is the state of the EXEC or the multi-step list command that runs.
type atomicState struct {
	lock        *node.TxLock              // nil until it is needed, then reused
	replacement *replacement.Replacement  // withholds its removals until its additions are safe; nil: it needs none
	exchange    uint64                    // see search.Searcher.BeginExchange
	additions   additions                 // whether they are admitted
	deletions   deletions                 // the removals that it cannot withhold
	found       map[jobid.ID]lookup.Found // the queues of the jobs that the EXEC names; see findJobsOfExec
	entered     shards.ThawMark           // when this node admitted the command as the leader, or 0
	interrupted bool                      // other nodes may have taken over the lists of the EXEC; see stalls.go
	listRefused bool                      // the node has refused a list command of the EXEC
	hitLimit    bool                      // the last error of Fail was a fault.Limit
}

// CurrentNode implements access.Session.
func (s *Session) CurrentNode() *node.Node { return s.Node }

// Atomically runs do as one step for all other clients. do may use the given lists, or all if there are none. writes says
// that it changes them. If the AOF has no space, do is not called, and the reply is an error.
func (s *Session) Atomically(lists [][]byte, writes bool, do func()) {
	if !s.inTxLock() {
		scope := shards.NamedQueues
		if len(lists) == 0 {
			scope = shards.AllListsFirst
		}
		if err := s.beginTxLock(lists, scope, writes); err != nil {
			s.Fail(err)
			return
		}
		defer s.endTxLock()
		if s.hasLostLists() {
			s.Fail(queueing.ErrStalled)
			return
		}
	}
	at := len(s.Reply.B)
	do()
	s.awaitRemovals(at)
}

// AtomicallyAmong is Atomically for a command that finds its lists itself. It must use only those for whose full names uses is true.
func (s *Session) AtomicallyAmong(uses func(full string) bool, writes bool, do func()) {
	if !s.inTxLock() {
		s.txLock().UseOnly(uses)
	}
	s.Atomically(nil, writes, do)
}

// RefuseList replies that a list command cannot be done for a reason that Redis does not have, such as a limit. The errors that
// Redis has too do not stop an EXEC.
func (s *Session) RefuseList(err error) {
	if err == store.ErrWrongType || err == store.ErrNotANumber {
		s.Fail(err)
		return
	}
	if err == queueing.ErrInterrupted {
		s.atomic.interrupted = true
	} else {
		s.atomic.listRefused = true
	}
	s.Refuse(err)
}

// inTxLock reports whether the transaction lock has begun.
func (s *Session) inTxLock() bool { return s.Node.Shards.InTxLock() }

// txLock returns the session's transaction lock, which need not have begun.
func (s *Session) txLock() *node.TxLock {
	if s.atomic.lock == nil {
		s.atomic.lock = s.Node.NewTxLock()
	}
	return s.atomic.lock
}

func (s *Session) beginTxLock(lists [][]byte, scope shards.Scope, writes bool) error {
	s.txLock().Widen(scope)
	for _, name := range lists {
		s.atomic.lock.Include(name)
	}
	held, err := s.atomic.lock.Begin(writes)
	if err == nil {
		s.Node = held.With(s.atomic.replacement).InExchange(s.atomic.exchange)
	}
	return err
}

// endTxLock ends the transaction lock, if it has begun.
func (s *Session) endTxLock() {
	if s.inTxLock() {
		s.Node = s.Broker.Node.With(s.atomic.replacement).InExchange(s.atomic.exchange)
		s.atomic.lock.End(&s.Logged)
	}
}

// replacesJobs reports whether a transaction may both add and remove jobs.
func (s *Session) replacesJobs(t *transaction) bool {
	adds, removes := false, false
	for _, args := range t.commands() {
		cmd := s.find(args[0])
		onlyAdds := cmd.IsAddJob || cmd.Lists.Pushes()
		adds = adds || addsJobs(cmd)
		mayRemove := !onlyAdds && cmd.Flags&catalog.Write != 0
		removes = removes || mayRemove
	}
	return adds && removes
}

// beginReplacement makes other nodes hear of the session's removals only when its additions are safe.
func (s *Session) beginReplacement() {
	s.atomic.replacement = s.Node.Shards.BeginReplacement()
	s.Node = s.Node.With(s.atomic.replacement)
}

// endReplacement must be called after the end of the transaction lock.
func (s *Session) endReplacement() {
	s.Node = s.Broker.Node
	s.Node.Shards.FinishReplacement(s.atomic.replacement)
	s.atomic.replacement = nil
}

// beginExchange lets exports follow an EXEC that both adds and removes jobs.
func (s *Session) beginExchange() {
	s.atomic.exchange = s.Node.Searcher.BeginExchange()
	s.Node = s.Node.InExchange(s.atomic.exchange)
}

// endExchange must be called after the end of the transaction lock.
func (s *Session) endExchange() {
	s.Node.Searcher.EndExchange(s.atomic.exchange)
	if s.atomic.exchange != 0 {
		s.atomic.exchange = 0
		s.Node = s.Broker.Node.With(s.atomic.replacement)
	}
}

// listSpan is the part of a transaction from its first list command to its last one. includeJobs may extend it.
type listSpan struct {
	first, last int      // the numbers of these commands; -1: there is none
	lists       [][]byte // the full names that they use
	allLists    bool     // one of them names no list, like KEYS
	allLater    bool     // and it is not the first list command
	others      [][]byte // the full names that other commands use after the span has begun
	wide        bool     // the span may use other queues, too
	writes      bool
	byPosition  bool // one of them is Command.ByPosition
	hasRules    bool // one of the targets has settings
	growth      queueing.Growth
	targets     [][]byte // the full names of the lists that get elements
	sets        [][]byte // those of them that get members
	largest     int      // the size of the largest reply so far

	err       error // why no list command is executed
	postponed postponedList
	onlyLists bool // all further commands about jobs are postponed
}

// runsInTxLock reports whether a command between two list commands is executed in its place. These commands use queues, so
// their order matters. All others are postponed to the end of the span, because they may wait for locks whose owners wait
// for the transaction lock.
func runsInTxLock(cmd *Command) bool {
	switch cmd.Name {
	case "select", "getjob", "qscan", "jscan":
		return true
	}
	return cmd.Lists != route.NoLists || cmd.Flags&(catalog.NamesQueue|catalog.NamesJobs) != 0
}

// mustPostpone reports whether a command in the transaction lock is executed at the end of the span. So is one for a job whose owner has yet to
// get an earlier command, and then each further command about jobs, so that they keep their order.
func (s *Session) mustPostpone(span *listSpan, cmd *Command, args [][]byte) bool {
	if cmd.Lists != route.NoLists || cmd.Name == "select" {
		return false
	}
	if cmd.AtOwner && s.awaitsOwnerOf(args[1:]) {
		span.onlyLists = true
	}
	if s.readsAllNodes(cmd, args) || s.changesAllNodes(span, cmd, args) {
		span.onlyLists = true
	}
	return span.onlyLists || !runsInTxLock(cmd)
}

// findListSpan finds out what the list commands of a transaction need.
func (s *Session) findListSpan(t *transaction) listSpan {
	span, cfg := listSpan{first: -1, last: -1}, s.Config.Get()
	wide := false // that of the span, if another list command follows
	database, hasOthers := s.Access.Database(), false
	for i := range t.watched { // they are checked before the first command
		span.first, span.lists = 0, append(span.lists, t.watched[i].list)
	}
	for i, args := range t.commands() {
		cmd := s.find(args[0])
		s.atomic.additions.note(cmd)
		if cmd.Lists == route.NoLists {
			hasOthers = true
			usesQueuesInSpan := span.first >= 0 && cmd.Name != "select" && runsInTxLock(cmd)
			wide = wide || usesQueuesInSpan
			if usesQueuesInSpan {
				names, _ := cmd.QueuesIn(args, cfg)
				span.others = appendFullNames(span.others, database, names)
			}
			database = s.Access.DatabaseAfter(database, &cmd.Traits, args)
			continue
		}
		names, _ := cmd.QueuesIn(args, cfg)
		if len(names) == 0 {
			span.allLists, span.allLater = true, span.last >= 0
		}
		span.last = i
		if span.first < 0 {
			span.first = i
		}
		span.wide = span.wide || wide || span.allLists
		span.lists = appendFullNames(span.lists, database, names)
		span.byPosition = span.byPosition || cmd.ByPosition
		span.writes = span.writes || cmd.Flags&catalog.Write != 0
		if cmd.Lists.Adds() || cmd.Lists == route.MovesToList {
			target := span.lists[len(span.lists)-1]
			span.targets = append(span.targets, target)
			span.hasRules = span.hasRules || s.Node.Rules.Book().For(target) != nil
		}
		switch cmd.Lists {
		case route.PushesToList:
			s.Node.Queues.AddGrowth(&span.growth, args[1], args[2:])
		case route.AddsMembers:
			span.sets = append(span.sets, keyspace.FullName(database, args[1]))
			s.Node.Queues.AddMemberGrowth(&span.growth, args[1], cmd.Members(args))
		case route.EditsList:
			s.Node.Queues.AddGrowth(&span.growth, args[1], args[len(args)-1:])
		}
	}
	if a := &s.atomic.additions; hasOthers && a.removes && !a.opaque {
		s.includeJobs(t, &span)
	}
	return span
}

func appendFullNames(full [][]byte, database string, names [][]byte) [][]byte {
	for _, name := range names {
		full = append(full, keyspace.FullName(database, name))
	}
	return full
}

// uses reports whether the list commands may use the queue with a full name.
func (span *listSpan) uses(name []byte) bool {
	return span.allLists || slices.ContainsFunc(span.lists, func(list []byte) bool { return string(list) == string(name) })
}

// lockSpan begins the transaction lock, or sets span.err.
func (s *Session) lockSpan(span *listSpan) {
	queues, scope := s.atomic.additions.queues, shards.NamedQueues
	named := append(slices.Clip(span.lists), queues...)
	switch {
	case span.allLater:
		scope = shards.AllListsThroughout
	case span.allLists:
		scope = shards.AllListsFirst
	case span.wide, len(named) == 0:
		scope = shards.AnyJobs
	}
	if span.wide {
		named = append(named, span.others...)
	}
	span.err = s.beginTxLock(named, scope, span.writes || len(queues) > 0)
}

// prepareExec admits the additions of a transaction, and returns the error of admitExec. If the span begins with the first command, the
// transaction lock stays.
func (s *Session) prepareExec(t *transaction, span *listSpan) (abort error) {
	a := &s.atomic.additions
	adds := len(span.targets)+len(a.queues) > 0
	relaxed := !adds || s.Node.Admission.Relaxed(span.growth.Memory+a.jobMemory)
	needsRights, needsCredit := span.first >= 0 && !s.Access.User().Every(), a.removes && !relaxed
	if needsRights || needsCredit {
		s.findJobsOfExec(t)
	}
	if replaces := adds && a.removes; span.first != 0 && relaxed && !replaces {
		return nil
	}
	s.lockSpan(span)
	if adds && span.err == nil {
		abort = s.admitExec(t, span, relaxed)
		if span.err != nil {
			abort = s.admitDuplicates(t, span, relaxed)
		}
	}
	if adds {
		a.err = span.err
	}
	if span.first != 0 {
		s.endTxLock()
	}
	return abort
}

// beginLateSpan begins the transaction lock after other commands, which may have changed what the lists take.
func (s *Session) beginLateSpan(t *transaction, span *listSpan) {
	s.lockSpan(span)
	if len(span.targets) == 0 {
		return
	}
	if span.err == nil {
		var f *forecast.Forecast
		if slices.ContainsFunc(span.targets, func(list []byte) bool { return s.Node.Rules.Book().For(list) != nil }) {
			f = s.forecastFrom(t, span.first)
		}
		span.err = s.checkTargets(span, f)
	}
	if span.err != nil {
		s.atomic.additions.err = span.err
	}
}

// runBesideLists runs a command of an EXEC that has list commands. If a limit refuses a command about jobs, the later list
// commands are not executed.
func (s *Session) runBesideLists(span *listSpan, cmd *Command, args [][]byte) {
	s.atomic.interrupted = s.atomic.interrupted || s.hasLostLists()
	if s.atomic.interrupted && needsWholeLists(cmd, args) {
		s.Fail(queueing.ErrStalled)
		return
	}
	from := len(s.Reply.B)
	if amplifiers[cmd.Name] && from > output.LargeReply {
		// A client that is evicted later would never see what the next commands remove.
		if err := s.Out.MakeRoom(min(span.largest, int(s.Config.Get().MaxJobSize)+output.ElementHead)); err != nil {
			s.RefuseList(err)
			return
		}
	}
	s.atomic.hitLimit = false
	s.runInExec(cmd, args)
	span.largest = max(span.largest, len(s.Reply.B)-from)
	if s.atomic.hitLimit && runsInTxLock(cmd) {
		s.atomic.listRefused = true
	}
}

// postponed is a command that is executed at the end of a list span, or after the additions of its EXEC.
type postponed struct {
	cmd      *Command
	args     [][]byte
	database int
	movesOn  bool            // see moveDeletion
	date     store.PurgeDate // see PurgeDate
}

// postponedList has commands that are executed together.
type postponedList struct {
	commands []postponed
	marks    []output.Mark // where the reply to each of them belongs
}

func (s *Session) postpone(list *postponedList, p postponed) {
	p.args, p.database = slices.Clone(p.args), int(s.Client.Database.Load())
	list.commands, list.marks = append(list.commands, p), append(list.marks, s.Out.Mark())
}

// endListSpan releases the transaction lock and executes the postponed commands.
func (s *Session) endListSpan(span *listSpan, limit int) {
	s.endTxLock()
	s.finishOwnerCalls()
	if len(span.postponed.commands) > 0 {
		s.runPostponed(span, &span.postponed, limit)
	}
}

// runPostponed executes postponed commands. The replies keep the order of the transaction.
func (s *Session) runPostponed(span *listSpan, list *postponedList, limit int) {
	database := int(s.Client.Database.Load())
	s.Out.Interleave(list.marks, func(i int) {
		p, from := list.commands[i], len(s.Reply.B)
		s.Access.SelectDatabase(p.database)
		s.atomic.deletions.date = p.date
		switch {
		case from >= limit:
			s.Reply.Error(fault.Refusal(p.cmd.Name, errExecFull))
		case p.movesOn:
			s.moveDeletion(span, p)
		default:
			s.runInExec(p.cmd, p.args)
		}
		s.noteReply(p.cmd, from)
	})
	s.atomic.deletions.date = store.PurgeDate{}
	s.Access.SelectDatabase(database)
}

// ReplacesJobs reports whether the current command is part of an EXEC that withholds its removals until its additions are safe.
func (s *Session) ReplacesJobs() bool { return s.atomic.replacement != nil }
