package server

import (
	"slices"
	"strconv"
	"time"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/unit"
)

// A rolling update stops the next node as soon as this one is ready. So after its start, a node is not ready until it has links to
// all living peers, and these have sent it what it has missed. It waits only while a peer is ready to serve the clients instead, or has
// later bodies of its jobs.

const (
	// joinTimeout is how long a node with the directive join is not ready if it finds no other node. After that it may be
	// the first node of a new cluster.
	joinTimeout = 15 * time.Second

	catchUpPause    = 200 * time.Millisecond // between two questions to the peers
	catchUpPauseMax = 2 * time.Second        // the same, if they need long to count their jobs
	catchUpTimeout  = 10 * time.Second       // without progress
	catchUpMax      = 10 * time.Minute

	// owedPart has two arguments: the id of the node that asks, and for how many milliseconds it has been back. The reply is
	// the result of Recovery.Owed, or null if the node that answers is not ready itself.
	owedPart = "owed"
)

// unready returns why clients should use other nodes, or "" if the node is ready.
func (s *Server) unready() string {
	if reason := s.unable(); reason != "" {
		return reason
	}
	if s.Node.Peers.AwaitsVote() {
		return "it is waiting to become a voter"
	}
	if !s.caughtUp.Load() && !s.Node.Peers.View().Responsive().Empty() {
		return "it is catching up with the other nodes"
	}
	return ""
}

// unable returns why the node cannot serve clients, or "" if it can.
func (s *Server) unable() string {
	outdated := s.Cluster.CheckVersions()
	switch sick := s.Sickness(); {
	case s.Stopping() || s.delaying.Load():
		return "it is stopping"
	case s.Loading():
		return "the append-only file is being loaded"
	case sick != nil:
		return sick.Reason
	case s.Node.Self.Leaving():
		return "it is leaving the cluster"
	case outdated != nil:
		return outdated.Error()
	case s.Unjoined() && time.Since(s.Started) < joinTimeout:
		return "it has not found the nodes that it shall join"
	}
	return s.Node.Peers.Unready()
}

// catchUp sets caughtUp when the node has what it has missed, or when it is no use to wait any longer.
func (s *Server) catchUp() {
	defer s.caughtUp.Store(true)
	for s.unable() != "" {
		if !s.pause(catchUpPause) {
			return
		}
	}
	began := time.Now()
	for last, progressAt := -1, began; ; {
		askedAt := time.Now()
		work, othersServe := s.askOwed(askedAt.Sub(began))
		outdated := s.Node.Recovery.Outdated()
		work += outdated
		done := work == 0 && last == 0 // twice, because messages on their way may bring new work
		if done || !othersServe && outdated == 0 {
			return
		}
		if work < last {
			progressAt = askedAt
		}
		if askedAt.Sub(progressAt) > catchUpTimeout || askedAt.Sub(began) > catchUpMax {
			s.Log.Info("this node reports ready, although not all nodes have confirmed that it has caught up")
			return
		}
		last = work
		if !s.pause(min(catchUpPause+10*time.Since(askedAt), catchUpPauseMax)) {
			return
		}
	}
}

// pause waits for d. It returns false if the broker stops.
func (s *Server) pause(d time.Duration) bool {
	select {
	case <-s.Ending().Done():
		return false
	case <-time.After(d):
		return true
	}
}

// askOwed returns how much work the living peers have left for this node, and whether one of them may be ready.
func (s *Server) askOwed(backFor time.Duration) (work int, othersServe bool) {
	v := s.Node.Peers.View()
	ids := s.Node.Peers.Names(v.Members().Minus(v.Gone))
	linked := s.Node.Peers.Names(v.Responsive())
	replies := session.AskPeers(s.Broker, ids, owedPart, s.Node.Self.ID(), strconv.FormatInt(backFor.Milliseconds(), 10))
	for _, id := range ids {
		switch kind, owed, _, answered := resp.CutHead(replies[id]); {
		case !answered:
			work++
			othersServe = othersServe || slices.Contains(linked, id)
		case kind == ':':
			work += owed
			othersServe = true
		}
	}
	return work, othersServe
}

// answerOwed runs owedPart.
func (s *Server) answerOwed(c *session.Session, args [][]byte) {
	backFor, err := strconv.ParseInt(string(args[2]), 10, 64)
	if err != nil || len(args) > 3 || len(args[1]) != len(s.Node.Self.ID()) || s.unready() != "" {
		c.Reply.Null()
		return
	}
	c.Reply.Int(int64(s.Node.Recovery.Owed(string(args[1]), unit.Millis(backFor))))
}
