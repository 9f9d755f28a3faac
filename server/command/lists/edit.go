package lists

import (
	"math"

	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
)

// The commands of Redis that change the middle of a list.

const (
	errNoKey fault.Reply = "ERR no such key"
	errIndex fault.Reply = "ERR index out of range"
)

// newElement returns the push of an element to a list. If it is too large, it replies with an error.
func newElement(s *session.Session, list, body []byte) (p *queueing.Push, ok bool) {
	p = &queueing.Push{Bodies: [][]byte{body}}
	newjob.DescribeElements(&p.Spec, s.Node, list, model.Right)
	err := newjob.CheckSize(body, s.Config.Get())
	if err != nil {
		s.RefuseList(err)
	}
	return p, err == nil
}

// admit returns why the node has no memory for an element that takes the place of so many bytes. EXEC has asked for all its commands.
func admit(s *session.Session, p *queueing.Push, freed int64) error {
	if s.Exec.IsRunning() {
		return nil
	}
	growth := store.ElementCost(len(p.Bodies[0])) - freed
	p.Replaces = growth <= 0
	return s.Node.Admission.Admit(p.Queue, growth, admission.ClassOf(&p.Spec))
}

// admitReplacing is admit for an element that replaces another one, whose entry stays while a peer does not answer.
func admitReplacing(s *session.Session, p *queueing.Push, freed int64) error {
	err := admit(s, p, freed)
	if err != nil || s.Exec.IsRunning() || !s.Node.Admission.KeepsLeftovers() {
		return err
	}
	shrinks := max(0, freed-store.ElementCost(len(p.Bodies[0])))
	return s.Node.Admission.AdmitLeftovers(p.Queue, store.ReplacedCost-shrinks, admission.FollowUp)
}

// costAt returns the memory of the element at a position.
func costAt(s *session.Session, list []byte, at int) (bytes int64) {
	s.Node.Queues.List(list, model.Left, at, 1, func(j *model.Job) bool {
		bytes = store.ElementCost(len(j.Body))
		return true
	})
	return bytes
}

// LINSERT list BEFORE|AFTER pivot element
func LInsert(s *session.Session, args [][]byte) {
	gap := model.Gap{At: -1, Side: model.Left}
	if arg.Is(args[2], "AFTER") {
		gap.Side = model.Right
	} else if !arg.Is(args[2], "BEFORE") {
		s.Fail(fault.ErrSyntax)
		return
	}
	p, ok := newElement(s, args[1], args[4])
	if !ok {
		return
	}
	if err := admit(s, p, 0); err != nil {
		s.RefuseList(err)
		return
	}
	withList(s, args, session.ForWriting, func() {
		s.Node.Queues.Find(args[1], args[3], model.Left, math.MaxInt32, func(at int) bool {
			gap.At = at
			return false
		})
		switch length := s.Node.Shards.QueueLen(args[1]); {
		case length == 0:
			s.Reply.Int(0)
		case gap.At < 0:
			s.Reply.Int(-1)
		default:
			s.AddElements(p, func() (waiting int, err error) {
				if waiting, err = s.Node.Queues.Insert(p, gap); err == nil {
					s.Reply.Int(int64(length + 1))
				}
				return waiting, err
			})
		}
	})
}

// LSET list position element
func LSet(s *session.Session, args [][]byte) {
	p, ok := newElement(s, args[1], args[3])
	if !ok {
		return
	}
	withList(s, args, session.ForWriting, func() {
		length := int64(s.Node.Shards.QueueLen(args[1]))
		at, ok := arg.StrictInt(args[2])
		if at < 0 {
			at += length
		}
		switch {
		case length == 0:
			s.Fail(errNoKey)
		case !ok:
			s.Fail(fault.ErrNotInteger)
		case at < 0 || at >= length:
			s.Fail(errIndex)
		default:
			s.AddElements(p, func() (waiting int, err error) {
				if err := admitReplacing(s, p, costAt(s, args[1], int(at))); err != nil {
					return 0, err
				}
				if waiting, err = s.Node.Queues.Set(p, int(at)); err == nil {
					s.Reply.Status("OK")
				}
				return waiting, err
			})
		}
	})
}

// Rename returns the function of RENAME or RENAMENX.
//
// RENAME list name
func Rename(onlyNew bool) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		if !validNames(s, args[2:]) {
			return
		}
		s.Atomically(args[1:], session.ForWriting, func() {
			if s.Node.Shards.QueueLen(args[1]) == 0 {
				s.Fail(errNoKey)
				return
			}
			stays := string(args[1]) == string(args[2]) || onlyNew && s.Node.Shards.QueueLen(args[2]) > 0
			if !stays {
				if err := rename(s, args[1], args[2]); err != nil {
					s.RefuseList(err)
					return
				}
			}
			if onlyNew {
				reply.Bool(s, !stays)
			} else {
				s.Reply.Status("OK")
			}
		})
	}
}

// rename renames a list if nothing is lost, and the nodes have the memory for that. EXEC has asked for the memory of all its commands.
func rename(s *session.Session, from, to []byte) error {
	if err := checkRename(s, from, to); err != nil {
		return err
	}
	if !s.Exec.IsRunning() {
		if err := s.Node.Queues.AdmitRename(from, to); err != nil {
			return err
		}
	}
	return s.Node.Queues.Rename(from, to)
}
