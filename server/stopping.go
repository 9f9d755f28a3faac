package server

import (
	"context"
	"slices"
	"time"

	"github.com/disqo/disqo/server/command/admin"
	"github.com/disqo/disqo/server/conn"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/model"
)

// ReasonToDelayStop returns why this node had better not stop now, or nil. It may take some seconds, and is safe for concurrent use.
func (s *Server) ReasonToDelayStop() error {
	if !s.beginRequest() {
		return nil
	}
	defer s.conns.Done()
	return conn.InOwnSession(s.Broker, s.commands, admin.ReasonToDelayStop)
}

// waitForStop returns when the server must stop. This is at once if a client sends SHUTDOWN, and shutdown-delay after
// the end of ctx. It returns an error if the append-only file fails.
func (s *Server) waitForStop(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-s.Ending().Done():
		return nil
	case err := <-s.Failed():
		return err
	}
	delay := time.Duration(s.Config.Get().ShutdownDelay) * time.Second
	if delay == 0 {
		return nil
	}
	s.delaying.Store(true)
	s.Node.Leader.BeginResigning()
	s.Log.Info("told to stop; clients are served and accepted until shutdown-delay is over", "delay", delay)
	select {
	case <-time.After(delay):
		return nil
	case <-s.Ending().Done():
		return nil
	case err := <-s.Failed():
		return err
	}
}

// logStopped logs the end of the server, and first how many jobs are lost. kept says that the AOF has them.
func (s *Server) logStopped(kept bool) {
	jobs := s.Node.Shards.Jobs() - s.Node.Shards.Counts().Jobs[model.ClassAcked]
	switch {
	case jobs == 0:
	case s.Node.Peers.Size() > 1:
		s.logJobsOnlyHere(kept)
	case !kept:
		s.Log.Warn("all jobs are lost, as they were kept in memory only; appendonly yes keeps them on disk", "jobs", jobs)
	}
	s.Log.Info("stopped", "jobs", s.Node.Shards.Jobs())
}

// logJobsOnlyHere logs how many jobs a node of a cluster takes along.
func (s *Server) logJobsOnlyHere(kept bool) {
	switch jobs := s.Node.Departure.JobsOnlyHere(); {
	case jobs == 0:
	case kept:
		s.Log.Warn("no running node holds these jobs, so they wait in the log until this node is back; "+
			"to remove it for good, start it again, send CLUSTER LEAVING yes, and stop it when it has no jobs", "jobs", jobs)
	default:
		s.Log.Warn("jobs that no other node holds are lost, as they were kept in memory only; appendonly yes keeps them on disk", "jobs", jobs)
	}
}

// abortMax is how long an aborted server waits for its connections to end.
const abortMax = 500 * time.Millisecond

// abort closes everything at once. Clients get no more replies.
func (s *Server) abort() error {
	s.beginStop()
	s.killAll()
	closed := make(chan struct{})
	go func() {
		s.WaitTasks()
		s.conns.Wait()
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(abortMax):
	}
	return s.Close()
}

func (s *Server) killAll() {
	for _, c := range s.Clients.All() {
		c.Kill()
	}
}

// beginStop refuses new connections and new HTTP requests from now on.
func (s *Server) beginStop() {
	s.stopMu.Lock()
	s.BeginStopping()
	s.stopMu.Unlock()
	s.Shutdown()
	for _, l := range slices.Concat(s.listeners, s.beanstalkListeners) {
		_ = l.Close()
	}
}

// beginRequest registers a request that has no connection of a client, so that stop waits for it until conns.Done is called. It returns false if the
// server is already stopping.
func (s *Server) beginRequest() bool {
	s.stopMu.RLock()
	defer s.stopMu.RUnlock()
	if s.Stopping() {
		return false
	}
	s.conns.Add(1)
	return true
}

// handOverMin is the minimum time for other nodes to take over jobs. It applies if closing the clients has used up
// shutdown-timeout.
const handOverMin = time.Second

func (s *Server) stop() error {
	defer s.Audit.Flush()
	longWorkEnd := s.Node.Waits.DeadlineIn(longWorkMax)
	s.awaitLongWork(longWorkEnd) // no other node could take the lists over before, and until then this one serves them
	s.awaitReleaseFromVote()
	maxWait := time.Duration(s.Config.Get().ShutdownTimeout) * time.Second
	until := time.Now().Add(maxWait)
	s.resign(until)
	s.beginStop()
	maxWait = max(time.Until(until), min(maxWait, handOverMin))
	s.WaitTasks()
	s.Clients.WakeAll()
	closed := make(chan struct{})
	go func() {
		s.conns.Wait()
		close(closed)
	}()
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()
	select {
	case <-closed:
	case <-timeout.C:
		s.Log.Warn("clients did not take their replies within shutdown-timeout; raise it if they need more time", "clients", s.Clients.Len())
		s.killAll()
		s.closeHTTP()
		select {
		case <-closed:
		case <-time.After(abortMax):
			s.Log.Warn("requests are still being executed; what they did is not answered; raise shutdown-timeout")
		}
	}
	s.awaitLongWork(longWorkEnd)
	if maxWait > 0 {
		s.handOver(max(time.Until(until), handOverMin))
	}
	return s.Close()
}

// longWorkMax is how long a stop waits in all for commands that go in steps, such as RENAME of a very long list. The files
// for systemd, Kubernetes and Compose allow for it.
const longWorkMax = 10 * time.Minute

// awaitLongWork keeps a clean stop from leaving half of a command behind.
func (s *Server) awaitLongWork(end clock.Deadline) {
	done := func() bool { return !s.Node.Shards.HasLongWork() && !s.Node.Shards.IsRemoving() }
	if !done() {
		s.Log.Info("waiting for a command on a very long list to finish before stopping")
		end.Poll(done)
	}
}

// awaitReleaseFromVote keeps a leaving node running until the nodes that stay are a majority. An empty node may be stopped right after
// CLUSTER LEAVING yes, and so may several.
func (s *Server) awaitReleaseFromVote() {
	s.Node.Waits.DeadlineIn(peers.ChangeTime).Poll(func() bool { return !s.Node.Departure.MustStayToVote() })
}

// resign leaves the lists to another node, if this one leads.
func (s *Server) resign(until time.Time) {
	ctx, cancel := context.WithDeadline(context.Background(), until)
	defer cancel()
	s.Node.Leader.Resign(ctx)
}

// handOver hands the jobs of this node over to other nodes.
func (s *Server) handOver(maxWait time.Duration) {
	if s.Node.Peers.Size() == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	s.Cluster.Retire()
	s.Node.Departure.Retire()
	switch left := s.Node.Departure.HandOver(ctx); {
	case left == 0:
	case s.Node.AOF.KeepsJobs():
		s.Log.Warn("peers did not take over all jobs in time: those come when their RETRY is over, or when this node is back; raise shutdown-timeout",
			"jobs", left)
	default:
		s.Log.Warn("peers did not take over all jobs in time: those that no other node holds are lost, as this one keeps no log; "+
			"raise shutdown-timeout, or set appendonly yes", "jobs", left)
	}
}
