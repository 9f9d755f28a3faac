package reply

import (
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
)

func Bit(on bool) int {
	if on {
		return 1
	}
	return 0
}

// Bool replies with 1 or 0.
func Bool(s *session.Session, yes bool) { s.Reply.Int(int64(Bit(yes))) }

// Nodes writes the ids of nodes.
func Nodes(s *session.Session, set nodeset.Set) {
	names := s.Node.Peers.Names(set)
	s.Reply.Array(len(names))
	for _, name := range names {
		s.Reply.BulkString(name)
	}
}

// Events has the names of the events that QSTAT FULL and INFO count.
var Events = [...]struct {
	Event       store.Event
	Short, Long string
}{
	{store.EventDelivered, "delivered", "total_jobs_delivered"},
	{store.EventAcked, "acked", "total_jobs_acked"},
	{store.EventNacked, "nacked", "total_jobs_nacked"},
	{store.EventExpired, "expired", "total_jobs_expired"},
	{store.EventRetried, "retries", "total_jobs_retries"},
	{store.EventDied, "died", "total_jobs_died"},
	{store.EventKicked, "kicked", "total_jobs_kicked"},
	{store.EventPurged, "purged", "total_jobs_purged"},
	{store.EventReturned, "returned", "total_jobs_returned"},
}

// Removed replies with the result of a command that removes something.
func Removed(s *session.Session, n int, err error) {
	if err != nil {
		s.RefuseList(err)
		return
	}
	s.Reply.Int(int64(n))
}
