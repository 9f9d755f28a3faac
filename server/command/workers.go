package command

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/session"
)

// workerJobsMax is how many jobs WORKERS lists for one worker, the oldest first.
const workerJobsMax = 100

// WORKERS [QUEUE q] [CLUSTER]
func workers(s *session.Session, args [][]byte) {
	var queue []byte
	for i := 1; i < len(args); i++ {
		switch {
		case session.Is(args[i], "QUEUE") && i+1 < len(args):
			i++
			queue = s.FullName(args[i])
		case session.Is(args[i], "CLUSTER") && s.Node.Size() == 1:
		default:
			s.Fail(session.UsageError(session.ErrSyntax, "WORKERS", args, i))
			return
		}
	}
	u := s.User()
	if queue != nil && !u.Queue(string(queue)) {
		s.Reply.Error(s.RefuseQueue(u, "the queue", queue))
		return
	}
	hidden := func(name string) bool { return !s.Sees(name) || !u.Queue(name) || queue != nil && name != string(queue) }
	var list []broker.WorkerState
	for _, w := range s.Workers.List() {
		w.Queues = slices.DeleteFunc(w.Queues, hidden)
		w.Jobs = slices.DeleteFunc(w.Jobs, func(j broker.WorkerJob) bool { return hidden(j.Queue) })
		if w.Node == "" && len(w.Queues)+len(w.Jobs) > 0 {
			list = append(list, w)
		}
	}
	slices.SortFunc(list, func(a, b broker.WorkerState) int { return cmp.Compare(a.ID, b.ID) })
	s.Reply.Array(len(list))
	for i := range list {
		writeWorker(s, &list[i])
	}
}

// writeWorker writes a worker as names and values.
func writeWorker(s *session.Session, w *broker.WorkerState) {
	r := &s.Reply
	r.Array(18)
	r.BulkString("node")
	r.BulkString(cmp.Or(w.Node, s.Node.ID()))
	r.BulkString("id")
	r.Int(w.ID)
	r.BulkString("name")
	r.BulkString(w.Name)
	r.BulkString("addr")
	r.BulkString(w.Addr)
	r.BulkString("queues")
	r.Array(len(w.Queues))
	for _, name := range w.Queues {
		r.BulkString(s.ShownName(name))
	}
	r.BulkString("waiting")
	r.Int(int64(bit(w.Waiting)))
	r.BulkString("connected-at")
	r.Int(w.Joined.UnixMilli())
	r.BulkString("job-count")
	r.Int(int64(len(w.Jobs)))
	r.BulkString("jobs")
	jobs := w.Jobs[:min(len(w.Jobs), workerJobsMax)]
	r.Array(len(jobs))
	for i := range jobs {
		r.Array(3)
		session.WriteID(r, &jobs[i].ID)
		r.BulkString(s.ShownName(jobs[i].Queue))
		r.Int(jobs[i].Since)
	}
}
