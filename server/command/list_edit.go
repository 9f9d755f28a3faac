package command

import (
	"math"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// The commands of Redis that change the middle of a list.

const (
	errNoKey session.Fault = "ERR no such key"
	errIndex session.Fault = "ERR index out of range"
)

// newElement returns the push of an element to a list. If there is no space for it, it replies with an error.
func newElement(s *session.Session, list, body []byte) (p *node.Push, ok bool) {
	p = &node.Push{Bodies: [][]byte{body}}
	describeElements(&p.Spec, s.Node, list, node.Right)
	err := checkJobSize(body, s.Config.Get())
	if err == nil {
		err = s.CheckMemoryFor(p)
	}
	if err != nil {
		s.RefuseList(err)
	}
	return p, err == nil
}

// LINSERT list BEFORE|AFTER pivot element
func lInsert(s *session.Session, args [][]byte) {
	gap := node.Gap{At: -1, Side: node.Left}
	if session.Is(args[2], "AFTER") {
		gap.Side = node.Right
	} else if !session.Is(args[2], "BEFORE") {
		s.Fail(session.ErrSyntax)
		return
	}
	p, ok := newElement(s, args[1], args[4])
	if !ok {
		return
	}
	s.Atomically(args[1:2], true, func() {
		s.Node.Find(args[1], args[3], node.Left, math.MaxInt32, func(at int) bool {
			gap.At = at
			return false
		})
		switch length := s.Node.QueueLen(args[1]); {
		case length == 0:
			s.Reply.Int(0)
		case gap.At < 0:
			s.Reply.Int(-1)
		default:
			s.AddElements(p, func() (waiting int, err error) {
				if waiting, err = s.Node.Insert(p, gap); err == nil {
					s.Reply.Int(int64(length + 1))
				}
				return waiting, err
			})
		}
	})
}

// LSET list position element
func lSet(s *session.Session, args [][]byte) {
	p, ok := newElement(s, args[1], args[3])
	if !ok {
		return
	}
	s.Atomically(args[1:2], true, func() {
		length := int64(s.Node.QueueLen(args[1]))
		at, ok := session.StrictInt(args[2])
		if at < 0 {
			at += length
		}
		switch {
		case length == 0:
			s.Fail(errNoKey)
		case !ok:
			s.Fail(session.ErrNotInteger)
		case at < 0 || at >= length:
			s.Fail(errIndex)
		default:
			s.AddElements(p, func() (waiting int, err error) {
				if waiting, err = s.Node.Set(p, int(at)); err == nil {
					s.Reply.Status("OK")
				}
				return waiting, err
			})
		}
	})
}

// rename returns the function of RENAME or RENAMENX.
//
// RENAME list name
func rename(onlyNew bool) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		if !validNames(s, args[2:]) {
			return
		}
		s.Atomically(args[1:], true, func() {
			if s.Node.QueueLen(args[1]) == 0 {
				s.Fail(errNoKey)
				return
			}
			stays := string(args[1]) == string(args[2]) || onlyNew && s.Node.QueueLen(args[2]) > 0
			if !stays {
				if err := s.Node.Rename(args[1], args[2]); err != nil {
					s.RefuseList(err)
					return
				}
			}
			if onlyNew {
				replyBool(s, !stays)
			} else {
				s.Reply.Status("OK")
			}
		})
	}
}

func replyBool(s *session.Session, yes bool) {
	if yes {
		s.Reply.Int(1)
	} else {
		s.Reply.Int(0)
	}
}
