package session

import (
	"slices"
	"strings"

	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/route"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/keyspace"
)

// A list command that needs several steps, and the list commands of an EXEC, run in a node.Hold. Meanwhile Session.Node
// is the node of that hold, so every change that the session makes belongs to it.

// Atomically runs do as one step for all other clients. do may use the given lists, or all if there are none. writes says
// that it changes them. If the AOF has no space, do is not called, and the reply is an error.
func (s *Session) Atomically(lists [][]byte, writes bool, do func()) {
	if !s.holds() {
		if err := s.beginHold(lists, writes, queueing.Growth{}); err != nil {
			s.Fail(err)
			return
		}
		defer s.endHold()
	}
	do()
}

// RefuseList replies that a list command cannot be done for a reason that Redis does not have, such as a limit. The errors that
// Redis has too do not stop an EXEC.
func (s *Session) RefuseList(err error) {
	if err == store.ErrWrongType || err == store.ErrNotANumber {
		s.Fail(err)
		return
	}
	s.listRefused = true
	s.Refuse(err)
}

// holds reports whether the hold has begun.
func (s *Session) holds() bool { return s.Node.Shards.Held() }

func (s *Session) beginHold(lists [][]byte, writes bool, g queueing.Growth) error {
	if s.hold == nil {
		s.hold = s.Node.NewHold()
	}
	if len(lists) == 0 {
		s.hold.IncludeAll()
	}
	for _, name := range lists {
		s.hold.Include(name)
	}
	held, err := s.hold.Begin(writes, g)
	if err == nil {
		s.Node = held.With(s.replacement)
	}
	return err
}

// endHold ends the hold, if it has begun.
func (s *Session) endHold() {
	if s.holds() {
		s.Node = s.Broker.Node.With(s.replacement)
		s.hold.End(&s.Logged)
	}
}

// replacesJobs reports whether a transaction may both add and remove jobs.
func (s *Session) replacesJobs(t *transaction) bool {
	adds, removes := false, false
	for _, args := range t.commands() {
		cmd := s.find(args[0])
		onlyAdds := cmd.IsAddJob || cmd.Lists.Pushes()
		adds = adds || onlyAdds || cmd.Lists == route.EditsList || cmd.Lists == route.MovesToList
		mayRemove := !onlyAdds && cmd.Flags&catalog.Write != 0
		removes = removes || mayRemove
	}
	return adds && removes
}

// beginReplacement makes other nodes hear of the session's removals only when its additions are safe.
func (s *Session) beginReplacement() {
	s.replacement = s.Node.Shards.BeginReplacement()
	s.Node = s.Node.With(s.replacement)
}

// endReplacement must be called after the end of the hold.
func (s *Session) endReplacement() {
	s.Node = s.Broker.Node
	s.Node.Shards.EndReplacement(s.replacement)
	s.replacement = nil
}

// listSpan is the part of a transaction from its first list command to its last one.
type listSpan struct {
	first, last int      // the numbers of these commands; -1: there is none
	lists       [][]byte // the full names that they use
	wide        bool     // the span may use other queues, too
	writes      bool
	denyOOM     bool // a command is refused when memory is full
	growth      queueing.Growth
	targets     [][]byte              // the full names of the lists that get elements
	sets        []setTarget           // those of them that get members
	mayRemove   bool                  // a command so far may remove members
	loads       map[string]store.Load // what those with settings get
	largest     int                   // the size of the largest reply so far

	err       error // why no list command is executed
	postponed []postponed
	onlyLists bool // all further commands about jobs are postponed
}

// setTarget is a sorted set that a command of a transaction adds to.
type setTarget struct {
	name    []byte
	members [][]byte // those that need no room in a quota if the set has them when the transaction begins
}

// runsInHold reports whether a command between two list commands is executed in its place. These commands use queues, so
// their order matters. All others are postponed to the end of the span, because they may wait for locks whose owners wait
// for the hold.
func runsInHold(cmd *Command) bool {
	switch cmd.Name {
	case "select", "getjob", "qscan", "jscan":
		return true
	}
	return cmd.Lists != route.NoLists || cmd.Flags&(catalog.NamesQueue|catalog.NamesJobs) != 0
}

// mustPostpone reports whether a command in the hold is executed at the end of the span. So is one for a job whose owner has yet to
// get an earlier command, and then each further command about jobs, so that they keep their order.
func (s *Session) mustPostpone(span *listSpan, cmd *Command, args [][]byte) bool {
	if cmd.Lists != route.NoLists || cmd.Name == "select" {
		return false
	}
	if cmd.AtOwner && s.awaitsOwnerOf(args[1:]) {
		span.onlyLists = true
	}
	return span.onlyLists || !runsInHold(cmd)
}

// findListSpan finds out what the list commands of a transaction need.
func (s *Session) findListSpan(t *transaction) listSpan {
	span, cfg := listSpan{first: -1, last: -1}, s.Config.Get()
	wide := false // that of the span, if another list command follows
	database := s.database
	for i := range t.watched { // they are checked before the first command
		span.first, span.lists = 0, append(span.lists, t.watched[i].list)
	}
	for i, args := range t.commands() {
		cmd := s.find(args[0])
		if cmd.Flags&catalog.Write != 0 && !cmd.Lists.Pushes() {
			span.mayRemove = true
		}
		if cmd.Lists == route.NoLists {
			usesQueuesInSpan := span.first >= 0 && cmd.Name != "select" && runsInHold(cmd)
			wide = wide || usesQueuesInSpan
			database = s.databaseAfter(database, cmd, args)
			continue
		}
		if span.last = i; span.first < 0 {
			span.first = i
		}
		names, _ := cmd.QueuesIn(args, cfg)
		if span.wide = span.wide || wide || len(names) == 0; !span.wide {
			for _, name := range names {
				span.lists = append(span.lists, keyspace.FullName(database, name))
			}
		}
		span.writes = span.writes || cmd.Flags&catalog.Write != 0
		span.denyOOM = span.denyOOM || s.needsMemory(cmd)
		if cmd.Lists.Adds() || cmd.Lists == route.MovesToList {
			span.addTarget(s.Node, keyspace.FullName(database, names[len(names)-1]), cmd, args)
		}
		switch cmd.Lists {
		case route.PushesToList:
			s.Node.Queues.AddGrowth(&span.growth, args[1], args[2:])
		case route.AddsMembers:
			span.addSet(keyspace.FullName(database, args[1]), cmd.Members(args))
			s.Node.Queues.AddMemberGrowth(&span.growth, args[1], cmd.Members(args))
		case route.EditsList:
			s.Node.Queues.AddGrowth(&span.growth, args[1], args[len(args)-1:])
		}
	}
	if span.wide {
		span.lists = nil
	}
	return span
}

// addTarget notes that a command adds to a list.
func (span *listSpan) addTarget(n *node.Node, list []byte, cmd *Command, args [][]byte) {
	if span.targets = append(span.targets, list); n.Rules.Book().For(list) == nil {
		return
	}
	load := span.loads[string(list)]
	switch {
	case cmd.Lists == route.PushesToList:
		for _, body := range args[2:] {
			load = load.Plus(store.Load{Jobs: 1, Bytes: int64(len(body))})
		}
	case cmd.Lists == route.AddsMembers:
		for _, member := range cmd.Members(args) {
			load = load.Plus(store.Load{Jobs: 1, Bytes: int64(len(member))})
		}
	case cmd.Name == "linsert":
		load = load.Plus(store.Load{Jobs: 1, Bytes: int64(len(args[4]))})
	case cmd.Lists == route.MovesToList && !strings.HasPrefix(cmd.Name, "rename") && string(args[1]) != string(args[2]):
		load.Jobs++
	}
	if span.loads == nil {
		span.loads = map[string]store.Load{}
	}
	span.loads[string(list)] = load
}

// addSet notes that a command adds members.
func (span *listSpan) addSet(name []byte, members [][]byte) {
	if _, counted := span.loads[string(name)]; !counted || span.mayRemove {
		members = nil
	}
	span.sets = append(span.sets, setTarget{name, slices.Clone(members)}) // the next command reuses the slice
}

// discountKnown takes the members that only get a new score out of the loads. It needs the hold.
func (span *listSpan) discountKnown(n *node.Node, t setTarget) {
	for _, member := range t.members {
		_ = n.Shards.ReadSet(t.name, func(set *store.SortedSet) { // the command itself reports a wrong type
			if _, known := set.Score(member); known {
				span.loads[string(t.name)] = span.loads[string(t.name)].Plus(store.Load{Jobs: -1, Bytes: -int64(len(member))})
			}
		})
	}
}

// hasMemoryFor reports whether the list commands of a transaction may run. As in Redis, this is decided once for all.
func (s *Session) hasMemoryFor(span *listSpan) bool {
	if span.denyOOM && s.memoryFull() {
		return false
	}
	return span.growth == queueing.Growth{} || s.Node.Queues.HasMemory(span.growth)
}

// beginListSpan begins the hold. If a list cannot take its elements, no list command is executed: a program that takes an
// element from one list and pushes it to another one must not lose it.
func (s *Session) beginListSpan(span *listSpan) {
	span.err = s.beginHold(span.lists, span.writes, span.growth)
	for i := 0; i < len(span.sets) && span.err == nil; i++ {
		span.discountKnown(s.Node, span.sets[i])
	}
	for i := 0; i < len(span.targets) && span.err == nil; i++ {
		if span.err = arg.CheckQueueName(span.targets[i], s.Config.Get()); span.err == nil {
			span.err = s.Node.Queues.PreparePush(span.targets[i], span.growth != queueing.Growth{}, span.loads[string(span.targets[i])])
		}
	}
	for i := 0; i < len(span.sets) && span.err == nil; i++ {
		span.err = s.Node.Queues.PrepareMembers(span.sets[i].name)
	}
}

// runBesideLists runs a command of an EXEC that has list commands. If a limit refuses a command about jobs, the later list
// commands are not executed.
func (s *Session) runBesideLists(span *listSpan, cmd *Command, args [][]byte) {
	from := len(s.Reply.B)
	if amplifiers[cmd.Name] && from > largeReply {
		// A client that is evicted later would never see what the next commands remove.
		if err := s.ReserveReply(min(span.largest, int(s.Config.Get().MaxJobSize)+elementHead)); err != nil {
			s.RefuseList(err)
			return
		}
	}
	s.hitLimit = false
	s.run(cmd, args)
	span.largest = max(span.largest, len(s.Reply.B)-from)
	if s.hitLimit && runsInHold(cmd) {
		s.listRefused = true
	}
}

// postponed is a command that is executed at the end of a list span.
type postponed struct {
	cmd      *Command
	args     [][]byte
	database int
	at       replyMark // where its reply belongs
}

// replyMark is a place among the replies: the lengths of Reply.B, sent and pendingAdds when it was the end.
type replyMark struct{ bytes, sent, adds int }

func (s *Session) mark() replyMark { return replyMark{len(s.Reply.B), len(s.sent), len(s.pendingAdds)} }

func (s *Session) postpone(span *listSpan, cmd *Command, args [][]byte) {
	span.postponed = append(span.postponed, postponed{cmd, slices.Clone(args), int(s.Client.Database.Load()), s.mark()})
}

// endListSpan ends the hold, and executes the postponed commands. Their replies are put in their places: the replies after
// the first such place are taken out, and come back piece by piece.
func (s *Session) endListSpan(span *listSpan, limit int) {
	s.endHold()
	if s.finishErrands(); len(span.postponed) == 0 {
		return
	}
	base, end, database := span.postponed[0].at, s.mark(), int(s.Client.Database.Load())
	replies, sent, adds := slices.Clone(s.Reply.B[base.bytes:]), slices.Clone(s.sent[base.sent:]), slices.Clone(s.pendingAdds[base.adds:])
	s.Reply.B, s.sent, s.pendingAdds = s.Reply.B[:base.bytes], s.sent[:base.sent], s.pendingAdds[:base.adds]
	for i, p := range span.postponed {
		if s.SelectDatabase(p.database); len(s.Reply.B) < limit {
			s.run(p.cmd, p.args)
		} else {
			s.Reply.Error(fault.Refusal(p.cmd.Name, errExecFull))
		}
		from, to := p.at, end
		if i+1 < len(span.postponed) {
			to = span.postponed[i+1].at
		}
		moved := len(s.Reply.B) - from.bytes
		s.Reply.B = append(s.Reply.B, replies[from.bytes-base.bytes:to.bytes-base.bytes]...)
		for _, d := range sent[from.sent-base.sent : to.sent-base.sent] {
			d.start, d.end = d.start+uint64(moved), d.end+uint64(moved)
			s.sent = append(s.sent, d)
		}
		for _, a := range adds[from.adds-base.adds : to.adds-base.adds] {
			a.at += moved // the reply to EXEC still begins where it did
			s.pendingAdds = append(s.pendingAdds, a)
		}
	}
	s.SelectDatabase(database)
}
