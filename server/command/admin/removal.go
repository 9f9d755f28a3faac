package admin

import (
	"github.com/disqo/disqo/cluster"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/session"
)

// Two removals that are each safe may together cost the majority. So the removal of a living node is first announced to all nodes, and
// any of them can refuse it. Two majorities share a node, which sees both announcements.

// The names of the parts AnnounceRemoval and WithdrawRemoval.
const (
	AnnounceRemovalPart = "announce-removal"
	WithdrawRemovalPart = "withdraw-removal"
)

// mayRemove reports whether the majority rule allows the removal of a node. If not, it replies with the reason.
func mayRemove(s *session.Session, id string) bool {
	err := checkRemoval(s, id)
	if err != nil { // an earlier removal may still be under way
		s.Node.Waits.DeadlineIn(peers.ChangeTime).Poll(func() bool { return !s.Node.Peers.ShedsVoters() })
		err = checkRemoval(s, id)
	}
	if err == nil && s.Node.Peers.MayVote(id) {
		err = agreeOnRemoval(s, id)
	}
	if err != nil {
		s.Fail(err)
	}
	return err == nil
}

func checkRemoval(s *session.Session, id string) error {
	if err := s.Node.Peers.CheckRemoval(id); err != nil {
		return fault.Reply("ERR " + err.Error())
	}
	return nil
}

func agreeOnRemoval(s *session.Session, id string) error {
	q, err := s.BeginFanOut()
	if err != nil {
		return err
	}
	if _, err = q.AskAll(AnnounceRemovalPart, []byte(id)); err == nil {
		err = checkRemoval(s, id) // a node that has not answered may have failed
	}
	if err != nil {
		_, _ = q.AskAll(WithdrawRemovalPart, []byte(id)) // where this fails, the announcement expires
	}
	return err
}

// AnnounceRemoval is the part "announce-removal id". It replies with an error if this node refuses the removal.
func AnnounceRemoval(s *session.Session, args [][]byte) {
	id, ok := announcedID(s, args)
	if !ok {
		return
	}
	s.Node.Peers.AnnounceRemoval(id)
	if err := checkRemoval(s, id); err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Status("OK")
}

// WithdrawRemoval is the part "withdraw-removal id".
func WithdrawRemoval(s *session.Session, args [][]byte) {
	if id, ok := announcedID(s, args); ok {
		s.Node.Peers.WithdrawRemoval(id)
		s.Reply.Status("OK")
	}
}

// announcedID returns the node that a peer has named. If that is no ID, it replies with an error.
func announcedID(s *session.Session, args [][]byte) (id string, ok bool) {
	id = string(args[1])
	if !cluster.ValidID(id) {
		s.Reply.Error("ERR Invalid node identifier")
		return "", false
	}
	return id, true
}
