package admin

import "github.com/disqo/disqo/server/session"

// clusterRecover makes the surviving nodes the only voters, and removes all others from the cluster.
func clusterRecover(s *session.Session) {
	lost, err := s.Node.Peers.RecoverMajority()
	if err != nil {
		s.Errorf("ERR %s", err)
		return
	}
	for _, id := range lost {
		s.Cluster.Exclude(id)
	}
	s.UpdateMembers()
	s.Log.Warn("CLUSTER RECOVER has made the surviving nodes the only voters; empty the dir of each removed node before it starts again",
		"voters", s.Node.Peers.Voters(), "removed", lost)
	if err := s.Cluster.Save(); err != nil {
		s.Errorf("ERR the majority is recovered, but not saved: fix the disk and send CLUSTER SAVECONFIG: %s", err)
		return
	}
	s.Reply.Status("OK")
}
