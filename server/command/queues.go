package command

import (
	"math"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// QLEN queue [CLUSTER]
func qLen(s *session.Session, args [][]byte) {
	if len(args) > 2 {
		q, _, _ := s.Node.ClusterStats().Queue(args[1])
		s.Reply.Int(q.Queued)
		return
	}
	s.Reply.Int(int64(s.ListLen(args[1])))
}

// readOfQLen lets QLEN agree with LLEN in a transaction that has list commands.
func readOfQLen(args [][]byte) []node.Read { return session.Lengths(args[:2]) }

// QPEEK queue count [CLUSTER]. A negative count shows the last jobs to be delivered instead of the next ones. The reply ends
// early if it becomes large.
func qPeek(s *session.Session, args [][]byte) {
	n, ok := session.ParseInt(args[2])
	if !ok || n == math.MinInt64 {
		s.Fail(session.ErrNotInteger)
		return
	}
	newest := n < 0
	count := int(min(max(n, -n), math.MaxInt32))
	if len(args) > 3 {
		if err := qPeekCluster(s, args[1], count, newest); err != nil {
			s.Fail(err)
		}
		return
	}
	from := len(s.Reply.B)
	limit := from + s.ReplyLimit()
	// The reply is measured first. So a refusal copies nothing, and the shard is not locked while memory is allocated.
	size := 0
	s.Node.Peek(args[1], count, newest, func(j *node.Job) bool {
		size += len(j.Queue) + len(j.Body) + peekedJobExtra
		return from+size < limit
	})
	if err := s.ReserveReply(size); err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Array(count)
	head := len(s.Reply.B) - from
	got := 0
	s.Node.Peek(args[1], count, newest, func(j *node.Job) bool {
		session.WriteJob(&s.Reply, s.ShownName(j.Queue), j, session.Extras{})
		got++
		return len(s.Reply.B) < limit
	})
	if got != count {
		s.SetArrayLen(from, head, got)
	}
}

// peekedJobExtra is at most what a job has in the reply to QPEEK besides the name of its queue and its body.
const peekedJobExtra = 80

// QSTAT queue [FULL|CLUSTER]
func qStat(s *session.Session, args [][]byte) {
	if len(args) > 2 && session.Is(args[2], "CLUSTER") {
		qStatCluster(s, args[1])
		return
	}
	q, ok := s.Node.QueueStat(args[1])
	if !ok {
		s.Reply.NullArray()
		return
	}
	now := s.Node.Now()
	r := &s.Reply
	const plain, full = 20, 46 // elements
	from := len(r.B)
	if len(args) > 2 {
		r.Array(full)
	} else {
		r.Array(plain)
	}
	r.BulkString("name")
	r.BulkString(s.ShownName(q.Name))
	number := func(name string, n int64) {
		r.BulkString(name)
		r.Int(n)
	}
	number("len", int64(q.Len))
	number("age", (now-q.Created)/1000)
	number("idle", (now-q.Active)/1000)
	number("blocked", int64(q.Blocked))
	r.BulkString("import-from")
	writeNodes(s, q.From)
	number("import-rate", int64(q.Rate))
	number("jobs-in", int64(q.Counts.Events[node.EventQueued]))
	number("jobs-out", int64(q.Counts.Events[node.EventLeft]))
	r.BulkString("pause")
	r.BulkString(q.Pause.String())
	if len(args) == 2 {
		return
	}
	number("active", int64(q.Counts.Jobs[node.ClassActive]))
	number("delayed", int64(q.Counts.Jobs[node.ClassDelayed]))
	number("dead", int64(q.Counts.Jobs[node.ClassDead]))
	oldest := int64(0)
	if q.Oldest > 0 {
		oldest = max(0, now-q.Oldest/1e6) / 1000
	}
	number("oldest-age", oldest)
	for _, e := range events {
		number(e.short, int64(q.Counts.Events[e.event]))
	}
	addSettingsFields(s, from, args[1], q.Groups, q.Obstacle.String())
}

// addSettingsFields adds fields to the reply of QSTAT that begins at from, if the queue has settings.
func addSettingsFields(s *session.Session, from int, name []byte, groups int, waitsFor string) {
	setting, r := s.Node.Rules().Match(name), &s.Reply
	if setting == nil {
		return
	}
	s.ExtendArray(from, 6)
	r.BulkString("settings")
	r.BulkString(s.ShownName(setting.Pattern))
	r.BulkString("groups")
	r.Int(int64(groups))
	r.BulkString("waits-for")
	r.BulkString(waitsFor)
}

// qStatCluster is QSTAT queue CLUSTER. What QSTAT FULL also has, has the same name.
func qStatCluster(s *session.Session, name []byte) {
	q, nodes, ok := s.Node.ClusterStats().Queue(name)
	if !ok {
		s.Reply.NullArray()
		return
	}
	age := int64(0)
	if q.Oldest > 0 {
		age = max(0, s.Node.Now()-q.Oldest) / 1000
	}
	numbers := [...]struct {
		name string
		n    int64
	}{
		{"len", q.Queued}, {"blocked", q.Consumers}, {"jobs-in", q.In}, {"jobs-out", q.Out}, {"in-rate", q.InRate}, {"out-rate", q.OutRate},
		{"active", q.Active}, {"delayed", q.Delayed}, {"dead", q.Dead}, {"oldest-age", age}, {"nodes", int64(nodes)},
	}
	from := len(s.Reply.B)
	s.Reply.Array(2 + 2*len(numbers))
	s.Reply.BulkString("name")
	s.Reply.BulkString(s.ShownName(string(name)))
	for _, f := range numbers {
		s.Reply.BulkString(f.name)
		s.Reply.Int(f.n)
	}
	addSettingsFields(s, from, name, int(q.Groups), q.WaitsFor())
}

// events has the names of the events that QSTAT FULL and INFO count.
var events = [...]struct {
	event       node.Event
	short, long string
}{
	{node.EventDelivered, "delivered", "total_jobs_delivered"},
	{node.EventAcked, "acked", "total_jobs_acked"},
	{node.EventNacked, "nacked", "total_jobs_nacked"},
	{node.EventExpired, "expired", "total_jobs_expired"},
	{node.EventRetried, "retries", "total_jobs_retries"},
	{node.EventDied, "died", "total_jobs_died"},
	{node.EventKicked, "kicked", "total_jobs_kicked"},
	{node.EventPurged, "purged", "total_jobs_purged"},
	{node.EventReturned, "returned", "total_jobs_returned"},
}

// PAUSE queue option [option ...]. The options replace the current state. The option state only shows it.
func pause(s *session.Session, args [][]byte) {
	name := args[1]
	if err := session.CheckQueueName(name, s.Config.Get()); err != nil {
		s.Fail(err)
		return
	}
	pause, set, bcast := node.Pause(0), false, false
	for i, word := range args[2:] {
		switch {
		case session.Is(word, "none"):
			pause, set = 0, true
		case session.Is(word, "in"):
			pause, set = pause|node.PauseIn, true
		case session.Is(word, "out"):
			pause, set = pause|node.PauseOut, true
		case session.Is(word, "all"):
			pause, set = node.PauseIn|node.PauseOut, true
		case session.Is(word, "bcast"):
			bcast = true
		case session.Is(word, "state"):
		default:
			s.Fail(session.UsageError(session.ErrSyntax, "PAUSE", args, i+2))
			return
		}
	}
	if !set {
		pause = s.Node.PauseState(name)
	}
	if set || bcast {
		bcast = bcast || !s.Node.Unled() && s.Node.IsList(name) // a list is the same at all nodes, and so is its pause
		if err := s.Node.SetPause(name, pause, bcast, &s.Logged); err != nil {
			s.Fail(err)
			return
		}
	}
	s.Reply.Status(pause.String())
}
