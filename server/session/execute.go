package session

import (
	"fmt"
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/access"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/server/session/table"
	"github.com/disqo/disqo/store/unit"
)

// BeginBatch must be called before the commands of one read. now is the current time.
func (s *Session) BeginBatch(now time.Time) { s.lastTick = unit.Millis(now.Sub(s.Started)) }

// Execute executes one command. args belong to the caller.
func (s *Session) Execute(args [][]byte) {
	s.AddPushes()
	from := s.Out.BeginReply()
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
		s.tx.queue(s, cmd, args)
		s.tx.database = s.Access.DatabaseAfter(s.tx.database, &cmd.Traits, args)
	case s.WaitsForCopies() && !s.mayOvertake(cmd, full, s.tx):
		s.park(args)
		return
	case s.Requests.isEmpty() && s.forwarded == nil && s.Node.Peers.Standalone():
		s.runHere(cmd, args, full)
	case !s.Requests.dispatch(cmd, args, full):
		s.park(args)
		return
	}
	s.Out.EndReply(from)
	if s.Subscriber.Tracks() && fault == "" {
		s.Subscriber.InvalidateReply(&cmd.Traits, args, s.tx != nil, s.tx != nil && s.tx.isAborted())
	}
	if !s.Requests.isEmpty() {
		s.Requests.deferReplies(from)
		s.Requests.advance()
	}
}

// admit finds a command and checks whether the client may run it now. The checks have the same order as in Disque.
// full are the arguments with the full names of queues. fault is the text of an error reply, or "".
func (s *Session) admit(args [][]byte) (cmd *Command, full [][]byte, refusal string) {
	cmd = s.find(args[0])
	if cmd == nil {
		return nil, nil, s.refuseUnknown(args)
	}
	if !table.ValidArgCount(cmd.Command, args) {
		return cmd, nil, table.ArgCountError(cmd.Command, args)
	}
	cfg := s.Config.Get()
	if database := s.nextDatabase(); database != "" {
		args = access.FullNamesIn(database, &cmd.Traits, args, cfg)
	}
	if cmd.Flags&catalog.BeforeAuth == 0 {
		u := s.Access.Refresh(cfg)
		if u == nil {
			return cmd, nil, string(fault.ErrNoAuth)
		}
		if !u.Unlimited() {
			if refusal := s.Access.Check(u, &cmd.Traits, cmd.ActsAs, args); refusal != "" {
				return cmd, nil, refusal
			}
		}
	}
	if s.Reply.Proto == 2 && s.Client.Subscribed() && cmd.Flags&catalog.Subscribed == 0 && !s.Exec.IsRunning() {
		return cmd, nil, "ERR Can't execute '" + table.FullName(cmd.Command, args) + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
	}
	if cmd.Flags&catalog.Loading == 0 && s.Loading() {
		return cmd, nil, "LOADING Disqo is loading the dataset in memory"
	}
	if sick := s.Sickness(); sick != nil && s.forwarded == nil && cmd.Flags&(catalog.Write|catalog.Immediate) == catalog.Write { // EXEC must end its MULTI
		return cmd, nil, s.sickError(sick)
	}
	if s.HearsStop && cmd.IsAddJob && s.Stopping() && s.tx == nil && !s.Exec.IsRunning() {
		return cmd, nil, errStopping
	}
	if s.Consumer.IsSentAway() && cmd.Flags&catalog.Write != 0 {
		s.Consumer.Stayed()
	}
	if s.tx != nil && cmd.Flags&catalog.NotInMulti != 0 {
		return cmd, nil, "ERR " + cmd.Name + " is not allowed in MULTI"
	}
	return cmd, args, ""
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

// changesQueue are the flags of ADDJOB, QPURGE and the like.
const changesQueue = catalog.NamesQueue | catalog.Write

// run executes an admitted command.
func (s *Session) run(cmd *Command, args [][]byte) {
	s.Client.Command.Store(&cmd.Name)
	if !s.Node.Shards.StaysAmple(0) {
		if err := s.askAdmission(cmd); err != nil {
			s.Fail(err)
			return
		}
	}
	if s.Node.Shards.HasLongWork() && cmd.Flags&changesQueue == changesQueue { // list commands see to that themselves
		s.Node.Shards.AwaitQueue(args[1])
	}
	secret := cmd.Flags&catalog.Secret != 0
	if s.Monitors.Any() && !secret && !s.attempt.counted {
		s.Monitors.Send(s.Client, args)
	}
	if cmd.audit == nil || cmd.OtherPort { // such a command only refuses, and its arguments are unchecked
		cmd.Run(s, args)
	} else {
		s.runAudited(cmd, args)
	}
	now := s.Ticks()
	took := time.Duration(now - s.lastTick)
	s.lastTick = now
	if !s.attempt.counted {
		cmd.Count(s.stripe, took, s.Commands.Timed)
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

// askAdmission returns why the node has no memory for a command that adds no job. The others ask when they know their growth.
func (s *Session) askAdmission(cmd *Command) error {
	changesHeldJobs := cmd.Flags&(catalog.NamesJobs|catalog.NamesQueue) != 0 // like NACK and KICK, which do not grow
	decidedByExec := s.Exec.IsRunning() && cmd.Lists != route.NoLists
	switch {
	case decidedByExec, cmd.IsAddJob, cmd.Lists.Adds():
	case cmd.Lists == route.MovesToList:
		return s.Node.Admission.Admit(nil, 0, admission.FollowUp)
	case cmd.Flags&catalog.DenyOOM != 0 && !changesHeldJobs:
		return s.Node.Admission.Admit(nil, 0, admission.Control)
	default:
		s.Node.Shards.EvictDelivered()
	}
	return nil
}

// Fail replies with an error.
func (s *Session) Fail(err error) {
	refusal := fault.Of(err)
	if s.Exec.noteFailure(refusal) || s.attempt.history.mayHavePushed() {
		s.Refuse(refusal)
	} else {
		s.Reply.Error(refusal.Error())
	}
}

// Refuse replies to the current command with an error that Redis does not have; see fault.Refusal.
func (s *Session) Refuse(err error) {
	s.Reply.Error(fault.Refusal(s.Client.LastCommand(), s.unlessPushed(fault.Text(err))))
}

// Errorf replies with an error. The text must begin with the error code.
func (s *Session) Errorf(format string, a ...any) { s.Reply.Error(fmt.Sprintf(format, a...)) }

// keepIDs is the number of job IDs for which a session keeps memory between commands.
const keepIDs = 64

// sickError is the error of a node that cannot work. It has the code for which clients go to another node.
func (s *Session) sickError(sick *broker.Sickness) string {
	s.Consumer.SendAway()
	return "LEAVING This node cannot work, please connect to a different one: " + sick.String()
}

// nextDatabase returns the prefix of the database that the next command uses. In MULTI, a queued SELECT has changed it already.
func (s *Session) nextDatabase() string {
	if s.tx != nil {
		return s.tx.database
	}
	return s.Access.Database()
}

// runHere runs a command that may use lists. If it waits for an element, it can begin again at another leader.
func (s *Session) runHere(cmd *Command, args, full [][]byte) {
	epoch := uint64(0)
	followsLeader := cmd.Lists != route.NoLists || cmd.IsExec || s.forwarded != nil
	if followsLeader {
		epoch = s.Node.Leader.Epoch()
		s.Node.Queues.ExpireLists()
	}
	t := s.tx
	if cmd.Flags&catalog.Overtakes == 0 && s.WaitsForCopies() {
		s.runAhead(cmd, full)
	} else {
		s.run(cmd, full)
	}
	if s.Out.Wanted() > 0 {
		s.Requests.waitForLoan(cmd, args, t)
	}
	if w := s.waiter(); w != nil {
		w.cmd = cmd
		w.epoch = epoch
		w.followsLeader = followsLeader
		w.words = resp.AppendArgs(w.words[:0], cmd.Name, args[1:])
	}
}
