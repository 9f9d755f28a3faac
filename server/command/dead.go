package command

import (
	"fmt"
	"math"

	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/wire"
)

// NACK id[:token] [id[:token] ...] [DELAY s] [FREE] [GROUP] [REASON text]
func nack(s *session.Session, args [][]byte) {
	ids, how, err := splitNackOptions("NACK", args)
	if err == nil && how != nil && how.Group && how.Delay <= 0 {
		err = session.Fault("ERR GROUP lets the group of the job rest for the time of DELAY: add DELAY s")
	}
	if err != nil {
		s.Fail(err)
		return
	}
	c := wire.Command{Op: wire.OpNack, Delay: -1}
	if how != nil {
		c.Delay, c.Free, c.Group, c.Text = how.Delay, how.Free, how.Group, how.Reason
	}
	s.Change(&session.Change{Command: c, IDs: ids[1:]})
}

// BURY id[:token] [id[:token] ...] [REASON text] [CLUSTER]
func bury(s *session.Session, args [][]byte) {
	args, cluster := session.CutCluster(args)
	ids, how, err := splitNackOptions("BURY", args)
	if err != nil {
		s.Fail(err)
		return
	}
	c := wire.Command{Op: wire.OpBury}
	if how != nil {
		c.Text = how.Reason
	}
	changeJobs(s, &session.Change{Command: c, IDs: ids[1:], Cluster: cluster}, "bury", args[len(ids):])
}

// splitNackOptions separates the job IDs of NACK or BURY from the options. how is nil if there are no options. It
// shares the memory of the arguments.
func splitNackOptions(name string, args [][]byte) (ids [][]byte, how *node.Refusal, err error) {
	ids = args
	for i := 1; i < len(args); i++ {
		isNack, isReason := name == "NACK", session.Is(args[i], "REASON")
		isDelay, isFree := isNack && session.Is(args[i], "DELAY"), isNack && session.Is(args[i], "FREE")
		isGroup := isNack && session.Is(args[i], "GROUP")
		isOption := isDelay || isFree || isGroup || isReason
		switch {
		case !isOption && how == nil:
			if looksLikeOption(args[i]) {
				return nil, nil, session.UsageError(session.ErrBadID, name, args, i)
			}
			continue // this is an ID
		case !isOption, !isFree && !isGroup && i+1 == len(args):
			return nil, nil, session.UsageError(session.ErrSyntax, name, args, i)
		case how == nil:
			ids, how = args[:i], &node.Refusal{Delay: -1}
		}
		if isFree || isGroup {
			how.Free, how.Group = how.Free || isFree, how.Group || isGroup
			continue
		}
		i++
		if isReason {
			if how.Reason = args[i]; len(how.Reason) > node.MaxReason {
				return nil, nil, session.Fault(fmt.Sprintf("ERR REASON of %d bytes exceeds %d", len(how.Reason), node.MaxReason))
			}
			continue
		}
		how.Delay, err = option(args[i], 0, maxSeconds, "ERR DELAY time must be a non negative number", "DELAY")
		if err != nil {
			return nil, nil, err
		}
	}
	return ids, how, nil
}

// looksLikeOption reports whether a word in the place of an ID is an option of ADDJOB or NACK, or is spelled almost
// like one.
func looksLikeOption(word []byte) bool {
	if len(word) > len("WITHCOUNTERS") {
		return false // IDs are longer
	}
	for _, name := range [...]string{"ADDJOB", "NACK"} {
		if _, options := catalog.UsageOf(name); config.Nearest(string(word), options) != "" {
			return true
		}
	}
	return false
}

// singleOption returns the value of the only option that a command may have after its first argument.
func singleOption(name, option string, args [][]byte) (value []byte, given bool, err error) {
	switch {
	case len(args) == 2:
		return nil, false, nil
	case len(args) == 3 || !session.Is(args[2], option):
		return nil, false, session.UsageError(session.ErrSyntax, name, args, 2)
	case len(args) > 4:
		return nil, false, session.UsageError(session.ErrSyntax, name, args, 4)
	}
	return args[3], true, nil
}

// PROMOTE id [PRIORITY n] [CLUSTER]. Without PRIORITY, the job moves to the front of its queue.
func promote(s *session.Session, args [][]byte) {
	args, cluster := session.CutCluster(args)
	priority := int64(0)
	value, given, err := singleOption("PROMOTE", "PRIORITY", args)
	if given {
		priority, err = option(value, 0, math.MaxUint32, errPriority, "")
	}
	if err != nil {
		s.Fail(err)
		return
	}
	c := wire.Command{Op: wire.OpPromote, Priority: uint32(priority)}
	changeJobs(s, &session.Change{Command: c, IDs: args[1:2], Cluster: cluster}, "promote", args[2:])
}

const errPriority session.Fault = "ERR PRIORITY must be between 0 and 4294967295; 0 is the most urgent"

// QPURGE queue [STATE s]... [bcast]
func qPurge(s *session.Session, args [][]byte) {
	var classes node.Classes
	bcast := false
	for i := 2; i < len(args); i++ {
		switch {
		case session.Is(args[i], "BCAST"):
			bcast = true
		case session.Is(args[i], "STATE") && i+1 < len(args):
			i++
			c, ok := purgeable[session.Lower(args[i])]
			if !ok {
				s.Fail(session.Fault("ERR STATE must be queued, active, delayed, wait-repl or dead"))
				return
			}
			classes |= c
		default:
			s.Fail(session.UsageError(session.ErrSyntax, "QPURGE", args, i))
			return
		}
	}
	if classes == 0 {
		classes = node.Purgeable
	}
	deleted, err := s.Node.Purge(args[1], classes, bcast, &s.Logged)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(deleted))
}

// purgeable maps the states in QPURGE to classes of jobs.
var purgeable = map[string]node.Classes{
	"queued":    node.ClassQueued.Of(),
	"active":    node.ClassActive.Of() | node.ClassDelayed.Of(),
	"delayed":   node.ClassDelayed.Of(),
	"wait-repl": node.ClassWaiting.Of(),
	"dead":      node.ClassDead.Of(),
}
