package session

import (
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/forward/message"
	"github.com/disqo/disqo/server/route"
	"github.com/disqo/disqo/store/wire"
)

// A client becomes a worker with its first GETJOB or blocking pop. If the leader runs that command, both nodes have a
// broker.Worker with the same identity: the client's node knows its queues, and the leader its leases.

// asks notes that the client wants jobs from queues.
func (s *Session) asks(queues [][]byte) {
	if s.worker == nil {
		s.worker = s.newWorker()
		s.worker.Serve(s.Client)
	}
	s.worker.Asks(queues)
}

func (s *Session) newWorker() *broker.Worker {
	switch {
	case s.guest != nil:
		return s.Workers.Add(s.guest.origin)
	case s.SharedWorker != nil:
		return s.SharedWorker()
	}
	return s.Workers.Add(broker.WorkerID{ID: s.Client.ID, Addr: s.Client.Addr, Joined: s.Client.Joined})
}

// asksLeader is asks for the commands of a request that is forwarded.
func (s *Session) asksLeader(r *request) {
	if r.tx != nil {
		for cmd, args := range s.commandsOf(r.tx) {
			if cmd.asksForJobs() {
				s.asksWith(cmd, args)
			}
		}
	} else if r.cmd.asksForJobs() {
		s.asksWith(r.cmd, fullNamesIn(s.database, r.cmd, s.wordsOf(r), s.Config.Get()))
	}
}

// asksForJobs reports whether a command is GETJOB or a blocking pop. The names of these begin with a B.
func (c *Command) asksForJobs() bool {
	blockingPop := c.Lists != route.NoLists && c.Name[0] == 'b'
	return c.ActsAs == "getjob" || blockingPop
}

// asksWith is asks for the queues from which a command takes jobs. args have the full names of queues.
func (s *Session) asksWith(cmd *Command, args [][]byte) {
	queues, err := cmd.QueuesIn(args, s.Config.Get())
	if err != nil { // the command itself reports it
		return
	}
	if cmd.Lists == route.MovesToList {
		queues = queues[:1]
	}
	s.asks(queues)
}

// got notes that the client has got the jobs of a GETJOB. retry is that of the last one.
func (s *Session) got(jobs []Delivery, retry uint32) {
	since := jobs[len(jobs)-1].lease - int64(retry)*1000 // cheaper than reading the clock
	if retry == 0 {
		since = s.Node.Clock.Now()
	}
	for i := range jobs {
		s.worker.Got(&jobs[i].id, jobs[i].turn, since)
	}
}

// acked notes that the client has acknowledged all of these jobs.
func (s *Session) acked(jobs []wire.Target) {
	if s.worker != nil {
		for i := range jobs {
			s.worker.Acked(&jobs[i].ID)
		}
	}
}

// closeWorker is called when the session ends.
func (s *Session) closeWorker() {
	switch {
	case s.worker == nil:
	case s.SharedWorker != nil:
		s.worker.Serve(nil)
	default:
		s.worker.Close()
	}
	s.worker = nil
}

func (s *Session) workerBytes() int {
	if s.worker == nil {
		return 0
	}
	return s.worker.Memory()
}

// workerName returns what the last failure of a job says about the client.
func (s *Session) workerName() string {
	addr := s.Client.Addr
	if s.guest != nil {
		addr = s.guest.origin.Addr
	}
	if name := s.Client.ShownName(); name != "" {
		addr = wire.CutText(name, wire.MaxWorker/2) + " (" + addr + ")"
	}
	return wire.CutText(addr, wire.MaxWorker)
}

// appendIdentity appends what the leader must know to say who has a job.
func (s *Session) appendIdentity(b []byte) []byte {
	id := broker.WorkerID{ID: s.Client.ID, Addr: s.Client.Addr, Joined: s.Client.Joined}
	if s.worker != nil {
		id = s.worker.WorkerID
	}
	for _, text := range [...]string{s.Node.Self.ID(), id.Addr, s.Client.ShownName()} {
		b = message.AppendText(b, []byte(text))
	}
	return message.AppendNumbers(b, uint64(id.ID), uint64(id.Joined.UnixMilli()))
}

// readIdentity reads what appendIdentity has written.
func readIdentity(f *message.Reader) (id broker.WorkerID, name string) {
	id.Node, id.Addr, name = string(f.Text()), string(f.Text()), string(f.Text())
	id.ID, id.Joined = int64(f.Number()), time.UnixMilli(int64(f.Number()))
	return id, name
}
