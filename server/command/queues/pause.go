package queues

import (
	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/model"
)

// pauseArgs has the options of PAUSE.
type pauseArgs struct {
	pause model.Pause
	set   bool // false: the command only shows the state
	scope arg.Scope
}

func parsePause(args [][]byte) (a pauseArgs, err error) {
	asksState := false // as in Disque, BCAST alone passes the state on
	for i, word := range args[2:] {
		switch {
		case arg.Is(word, "none"):
			a.pause = 0
			a.set = true
		case arg.Is(word, "in"):
			a.pause |= model.PauseIn
			a.set = true
		case arg.Is(word, "out"):
			a.pause |= model.PauseOut
			a.set = true
		case arg.Is(word, "all"):
			a.pause = model.PauseIn | model.PauseOut
			a.set = true
		case arg.Is(word, "state"):
			asksState = true
		case a.scope.Take(word):
			asksState = asksState || arg.Is(word, "bcast")
		default:
			return a, arg.UsageError(fault.ErrSyntax, "PAUSE", args, i+2)
		}
	}
	if !a.set && !asksState {
		return a, fault.Reply("ERR PAUSE needs a mode: IN, OUT or ALL pauses the queue, NONE resumes it, and STATE shows its mode")
	}
	return a, nil
}

// PAUSE queue option [option ...]. The options replace the current state. The option state only shows it.
func Pause(s *session.Session, args [][]byte) {
	state, err := runPause(s, args)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Status(state.String())
}

func runPause(s *session.Session, args [][]byte) (model.Pause, error) {
	name := args[1]
	if err := arg.CheckQueueName(name, s.Config.Get()); err != nil {
		return 0, err
	}
	a, err := parsePause(args)
	if err != nil {
		return 0, err
	}
	if endsPause := a.pause == 0 && s.Node.Shards.PauseState(name) != 0; a.set && !endsPause {
		if err := checkNoPattern(s, name); err != nil {
			return 0, err
		}
	}
	if a.scope == arg.ScopeCluster && !a.set && !s.Node.Queues.HasImportHold(name) { // a pause-tube must not become a lasting pause
		a.pause = s.Node.Queues.OperatorPause(name)
		a.set = true
	}
	if a.set {
		sharedList := !s.Node.Peers.Standalone() && s.Node.Leader.IsList(name) // a list is the same at all nodes, and so is its pause
		forAll := a.scope.Resolve(s.Config.Get()) != arg.ScopeLocal            // also without peers, because nodes may join
		if err := s.Node.Queues.SetPause(name, a.pause, forAll || sharedList, &s.Logged); err != nil {
			return 0, err
		}
	}
	state := s.Node.Shards.PauseState(name)
	if s.Scope(a.scope) != arg.ScopeUnified || !s.MayFanOut() {
		return state, nil
	}
	q, err := s.BeginFanOutFor(arg.ScopeUnified, absence.Concern{}) // a node learns of the pause when it returns
	if err != nil {
		return 0, err
	}
	if a.set {
		q.Find(nil) // the question follows the pause over each link, and every version answers it
	} else if state, err = pauseInCluster(q, name); err != nil {
		return 0, err
	}
	if !q.Complete() {
		return 0, q.Incomplete("the pause is '" + state.String() + "' at the nodes that answered")
	}
	return state, nil
}

// PausePart is the name of the part that PauseState runs.
const PausePart = "pause-state"

// pauseInCluster returns the directions in which a queue is paused at some node.
func pauseInCluster(q *session.FanOut, name []byte) (state model.Pause, err error) {
	answers, err := q.AskAll(PausePart, name)
	for _, a := range answers {
		pause, err := fanout.ReadRecord[model.Pause](a)
		if err != nil {
			return 0, err
		}
		state |= pause
	}
	return state, err
}

// PauseState is the part "pause-state queue".
func PauseState(s *session.Session, args [][]byte) {
	fanout.ReplyRecords(s, []model.Pause{s.Node.Shards.PauseState(args[1])})
}
