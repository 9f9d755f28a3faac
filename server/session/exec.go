package session

import (
	"fmt"
	"strings"
	"time"

	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/route"
)

// BeginBatch must be called before the commands of one read. now is the current time.
func (s *Session) BeginBatch(now time.Time) { s.lastTick = int64(now.Sub(s.Started)) }

// Execute executes one command. args belong to the caller.
func (s *Session) Execute(args [][]byte) {
	s.AddPushes()
	from := s.beginReply()
	cmd, full, fault := s.admit(args)
	switch {
	case fault != "":
		if s.tx != nil {
			s.tx.abort()
		}
		s.Reply.Error(fault)
	case s.tx != nil && cmd.IsWatch:
		s.Reply.Error("ERR WATCH inside MULTI is not allowed")
	case s.tx != nil && cmd.Flags&catalog.Immediate == 0:
		s.queue(cmd, args)
		s.tx.database = s.databaseAfter(s.tx.database, cmd, args)
	case s.WaitsForCopies() && !s.mayOvertake(cmd, full, s.tx):
		s.park(args)
		return
	case len(s.requests.line) == 0 && s.guest == nil && s.Node.Peers.Standalone():
		s.runHere(cmd, args, full)
	case !s.dispatch(cmd, args, full):
		s.park(args)
		return
	}
	if s.endReply(from); s.tracking != nil && fault == "" {
		s.invalidateReply(cmd, args)
	}
	if len(s.requests.line) > 0 {
		s.deferReplies(from)
		s.advance()
	}
}

// admit finds a command and checks whether the client may run it now. The checks have the same order as in Disque.
// full are the arguments with the full names of queues. fault is the text of an error reply, or "".
func (s *Session) admit(args [][]byte) (cmd *Command, full [][]byte, refusal string) {
	if cmd = s.find(args[0]); cmd == nil {
		return nil, nil, s.refuseUnknown(args)
	}
	if !cmd.validArgCount(args) {
		return cmd, nil, cmd.argCountError(args)
	}
	cfg := s.Config.Get()
	args = s.withFullNames(cmd, args, cfg)
	if cmd.Flags&catalog.BeforeAuth == 0 {
		u := s.user(cfg)
		if u == nil {
			return cmd, nil, string(fault.ErrNoAuth)
		}
		if !u.Unlimited() {
			if refusal := s.permits(u, cmd, args); refusal != "" {
				return cmd, nil, refusal
			}
		}
	}
	if s.Reply.Proto == 2 && s.Client.Subscribed() && cmd.Flags&catalog.Subscribed == 0 && !s.InExec {
		return cmd, nil, "ERR Can't execute '" + fullName(cmd, args) + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
	}
	if cmd.Flags&catalog.Loading == 0 && s.Loading() {
		return cmd, nil, "LOADING Disqo is loading the dataset in memory"
	}
	if sick := s.Sickness(); sick != nil && s.guest == nil && cmd.Flags&(catalog.Write|catalog.Immediate) == catalog.Write { // EXEC must end its MULTI
		return cmd, nil, s.sickError(sick)
	}
	if s.sentAway && cmd.Flags&catalog.Write != 0 { // the client has stayed
		s.sentAway = s.Node.Self.Leaving()
	}
	if s.tx != nil && cmd.Flags&catalog.NotInMulti != 0 {
		return cmd, nil, "ERR " + cmd.Name + " is not allowed in MULTI"
	}
	return cmd, args, ""
}

// recentCommand is a command with its name as the client has written it.
type recentCommand struct {
	name []byte
	cmd  *Command
}

// find is Commands.Find. It remembers some commands, because a worker repeats few: GETJOB, WORKING, ACKJOB and perhaps ADDJOB.
func (s *Session) find(name []byte) *Command {
	for i := range s.recent {
		if r := &s.recent[i]; string(r.name) == string(name) {
			return r.cmd
		}
	}
	cmd := s.Commands.Find(name)
	if s.guest != nil || s.translated { // nodes may rename commands differently
		cmd = s.Commands.original[string(name)]
	}
	if cmd != nil {
		oldest := s.recent[len(s.recent)-1].name
		copy(s.recent[1:], s.recent[:])
		s.recent[0] = recentCommand{append(oldest[:0], name...), cmd}
	}
	return cmd
}

// Check returns the text of the error with which Execute would refuse a command before it runs it, or "".
func (s *Session) Check(args [][]byte) (refusal string) {
	cmd, _, refusal := s.admit(args)
	if refusal == "" {
		if _, err := cmd.QueuesIn(args, s.Config.Get()); err != nil {
			return fault.Text(err)
		}
	}
	return refusal
}

// fullName returns the name of a command, with its subcommand if it has one: "client|list".
func fullName(cmd *Command, args [][]byte) string {
	if len(args) > 1 {
		sub := arg.Lower(args[1][:min(len(args[1]), longestName)])
		if line, _ := catalog.UsageOf(strings.ToUpper(cmd.Name + " " + sub)); line != "" {
			return cmd.Name + "|" + sub
		}
	}
	return cmd.Name
}

// run executes an admitted command.
func (s *Session) run(cmd *Command, args [][]byte) {
	s.Client.Command.Store(&cmd.Name)
	checked := s.InExec && cmd.Lists != route.NoLists // EXEC has decided for all its list commands
	if !checked && s.memoryFull() && s.needsMemory(cmd) {
		s.Fail(fault.ErrOOM)
		return
	}
	secret := cmd.Flags&catalog.Secret != 0
	if s.Monitors.Any() && !secret && !s.quiet {
		s.Monitors.Send(s.Client, args)
	}
	cmd.Run(s, args)
	now := s.Ticks()
	took := time.Duration(now - s.lastTick)
	s.lastTick = now
	if !s.quiet {
		cmd.count(s.stripe, took, s.Commands.Timed)
	}
	cfg := s.Config.Get()
	if !secret {
		s.Slowlog.Note(cfg, args, took)
	}
	event := "command"
	if cmd.Flags&catalog.Fast != 0 {
		event = "fast-command"
	}
	s.Latency.Note(cfg.LatencyMonitorThreshold, event, took)
}

// memoryFull reports whether memory is full, although everything that may go was evicted.
func (s *Session) memoryFull() bool {
	return s.Node.Shards.MemoryLevel() >= 2 && !s.Node.Shards.EvictDelivered()
}

// needsMemory reports whether a command is refused when memory is full. Unlike in Redis, moves between lists go on,
// because consumers empty a list with them.
func (s *Session) needsMemory(cmd *Command) bool {
	if cmd.Lists == route.MovesToList {
		return s.Node.Shards.MemoryLevel() >= 2 && !s.Node.Queues.MovesWhenFull()
	}
	return cmd.Flags&catalog.DenyOOM != 0 && !cmd.AtOwner // otherwise the owner decides
}

// Fail replies with an error.
func (s *Session) Fail(err error) {
	refusal := fault.Of(err)
	if _, s.hitLimit = refusal.(fault.Limit); s.hitLimit || s.history.mayHavePushed() {
		s.Refuse(refusal)
	} else {
		s.Reply.Error(refusal.Error())
	}
}

// Refuse replies to the current command with an error that Redis does not have; see Refusal.
func (s *Session) Refuse(err error) {
	s.Reply.Error(fault.Refusal(s.Client.LastCommand(), s.unlessPushed(fault.Text(err))))
}

// Errorf replies with an error. The text must begin with the error code.
func (s *Session) Errorf(format string, a ...any) { s.Reply.Error(fmt.Sprintf(format, a...)) }

// keepIDs is the number of job IDs for which a session keeps memory between commands.
const keepIDs = 64

// sickError is the error of a node that cannot work. It has the code for which clients go to another node.
func (s *Session) sickError(sick *broker.Sickness) string {
	s.SendAway()
	return "LEAVING This node cannot work, please connect to a different one: " + sick.Reason
}
