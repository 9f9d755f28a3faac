package queues

import (
	"math"

	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node/survey"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/route"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
)

// QLEN queue [CLUSTER]
func QLen(s *session.Session, args [][]byte) {
	if len(args) > 2 {
		if n, err := clusterLen(s, args[1]); err != nil {
			s.Fail(err)
		} else {
			s.Reply.Int(n)
		}
		return
	}
	s.Reply.Int(int64(s.ListLen(args[1])))
}

const errLenIncomplete = fault.Reply("ERR the totals do not cover this queue, and a node did not answer; try again, or ask each node with QLEN")

// clusterLen returns the number of queued jobs in the cluster. If the totals do not cover the queue, it asks all nodes.
func clusterLen(s *session.Session, name []byte) (int64, error) {
	if !s.Node.Stats.Incomplete(name) {
		total, _, _ := s.Node.Stats.Queue(name)
		return total.Queued, nil
	}
	q, err := s.Inquire()
	if err != nil {
		return 0, err
	}
	queues, _, err := nextQueues(q, store.QueuePosition(string(name)), 1)
	if err == nil && !q.Complete() {
		err = errLenIncomplete
	}
	for _, found := range queues {
		if found.Name == string(name) {
			return int64(found.Len), err
		}
	}
	return 0, err
}

// ReadOfQLen lets QLEN agree with LLEN in a transaction that has list commands.
func ReadOfQLen(args [][]byte) []survey.Read { return route.Lengths(args[:2]) }

// QPEEK queue count [CLUSTER]. A negative count shows the last jobs to be delivered instead of the next ones. The reply ends
// early if it becomes large.
func QPeek(s *session.Session, args [][]byte) {
	n, ok := arg.ParseInt(args[2])
	if !ok || n == math.MinInt64 {
		s.Fail(fault.ErrNotInteger)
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
	s.Node.Shards.Peek(args[1], count, newest, func(j *store.Job) bool {
		size += len(j.Queue) + len(j.Body) + peekedJobExtra
		if isMember(j) {
			size += peekedScore
		}
		return from+size < limit
	})
	if err := s.ReserveReply(size); err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Array(count)
	head := len(s.Reply.B) - from
	got := 0
	s.Node.Shards.Peek(args[1], count, newest, func(j *store.Job) bool {
		writePeeked(s, j)
		got++
		return len(s.Reply.B) < limit
	})
	if got != count {
		s.SetArrayLen(from, head, got)
	}
}

func isMember(j *store.Job) bool { return j.Attributes != nil && j.Attributes.Scored }

// writePeeked writes a job as QPEEK shows it. A member of a sorted set also has its score.
func writePeeked(s *session.Session, j *store.Job) {
	from := len(s.Reply.B)
	session.WriteJob(&s.Reply, s.ShownName(j.Queue), j, session.Extras{})
	if isMember(j) {
		s.ExtendArray(from, 2)
		s.Reply.BulkString("score")
		s.Reply.Bulk(resp.AppendDouble(nil, j.Attributes.Score))
	}
}

// peekedJobExtra is at most what a job has in the reply to QPEEK besides the name of its queue and its body. A score adds
// peekedScore.
const (
	peekedJobExtra = 80
	peekedScore    = 42
)

// QSTAT queue [FULL|CLUSTER]
func QStat(s *session.Session, args [][]byte) {
	if len(args) > 2 && arg.Is(args[2], "CLUSTER") {
		qStatCluster(s, args[1])
		return
	}
	q, ok := s.Node.Shards.QueueStat(args[1])
	if !ok {
		s.Reply.NullArray()
		return
	}
	now := s.Node.Clock.Now()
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
	reply.Nodes(s, q.From)
	number("import-rate", int64(q.Rate))
	number("jobs-in", int64(q.Counts.Events[store.EventQueued]))
	number("jobs-out", int64(q.Counts.Events[store.EventLeft]))
	r.BulkString("pause")
	r.BulkString(q.Pause.String())
	if len(args) == 2 {
		return
	}
	number("active", int64(q.Counts.Jobs[store.ClassActive]))
	number("delayed", int64(q.Counts.Jobs[store.ClassDelayed]))
	number("dead", int64(q.Counts.Jobs[store.ClassDead]))
	oldest := int64(0)
	if q.Oldest > 0 {
		oldest = max(0, s.Node.Time.Now()-q.Oldest/1e6) / 1000
	}
	number("oldest-age", oldest)
	for _, e := range reply.Events {
		number(e.Short, int64(q.Counts.Events[e.Event]))
	}
	addSettingsFields(s, from, args[1], q.Groups, q.Obstacle.String())
	addNumbers(s, from, named{"retrying", int64(q.Retrying)},
		named{"done", int64(q.Counts.Events[store.EventDone])}, named{"failed", int64(q.Counts.Events[store.EventFailed])})
}

// named is a field of QSTAT.
type named struct {
	name string
	n    int64
}

// addNumbers adds fields to the reply of QSTAT that begins at from.
func addNumbers(s *session.Session, from int, fields ...named) {
	s.ExtendArray(from, 2*len(fields))
	for _, f := range fields {
		s.Reply.BulkString(f.name)
		s.Reply.Int(f.n)
	}
}

// addSettingsFields adds fields to the reply of QSTAT that begins at from, if the queue has settings.
func addSettingsFields(s *session.Session, from int, name []byte, groups int, waitsFor string) {
	setting, r := s.Node.Rules.Book().Match(name), &s.Reply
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
	q, nodes, ok := s.Node.Stats.Queue(name)
	incomplete := s.Node.Stats.Incomplete(name)
	if !ok && !incomplete {
		s.Reply.NullArray()
		return
	}
	age := int64(0)
	if q.Oldest > 0 {
		age = max(0, s.Node.Time.Now()-q.Oldest) / 1000
	}
	from := len(s.Reply.B)
	s.Reply.Array(2)
	s.Reply.BulkString("name")
	s.Reply.BulkString(s.ShownName(string(name)))
	addNumbers(s, from, []named{
		{"len", q.Queued}, {"blocked", q.Consumers}, {"jobs-in", q.In}, {"jobs-out", q.Out}, {"in-rate", q.InRate}, {"out-rate", q.OutRate},
		{"active", q.Active}, {"delayed", q.Delayed}, {"dead", q.Dead}, {"oldest-age", age}, {"nodes", int64(nodes)},
	}...)
	addSettingsFields(s, from, name, int(q.Groups), q.WaitsFor())
	addNumbers(s, from, []named{
		{"retrying", q.Retrying}, {"done", q.Done}, {"failed", q.Failed}, {"done-rate", q.DoneRate}, {"failed-rate", q.FailedRate},
		{"failing-since", q.FailingSince(s.Node.Time.Now())},
	}...)
	if q.Obstacle != 0 && s.Node.Rules.Book().Match(name) == nil { // a pause, perhaps at another node
		s.ExtendArray(from, 2)
		s.Reply.BulkString("waits-for")
		s.Reply.BulkString(q.WaitsFor())
	}
	if incomplete {
		addNumbers(s, from, named{"incomplete", 1})
	}
}

// PAUSE queue option [option ...]. The options replace the current state. The option state only shows it.
func Pause(s *session.Session, args [][]byte) {
	name := args[1]
	if err := arg.CheckQueueName(name, s.Config.Get()); err != nil {
		s.Fail(err)
		return
	}
	pause, set, bcast := store.Pause(0), false, false
	for i, word := range args[2:] {
		switch {
		case arg.Is(word, "none"):
			pause, set = 0, true
		case arg.Is(word, "in"):
			pause, set = pause|store.PauseIn, true
		case arg.Is(word, "out"):
			pause, set = pause|store.PauseOut, true
		case arg.Is(word, "all"):
			pause, set = store.PauseIn|store.PauseOut, true
		case arg.Is(word, "bcast"):
			bcast = true
		case arg.Is(word, "state"):
		default:
			s.Fail(arg.UsageError(fault.ErrSyntax, "PAUSE", args, i+2))
			return
		}
	}
	if bcast && !set { // a pause-tube must not become a lasting pause
		pause = s.Node.Queues.OperatorPause(name)
	}
	if set || bcast {
		sharedList := !s.Node.Peers.Standalone() && s.Node.Leader.IsList(name)
		bcast = bcast || sharedList // a list is the same at all nodes, and so is its pause
		if err := s.Node.Queues.SetPause(name, pause, bcast, &s.Logged); err != nil {
			s.Fail(err)
			return
		}
	}
	s.Reply.Status(s.Node.Shards.PauseState(name).String())
}
