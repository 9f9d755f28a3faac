package admin

import (
	"errors"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/model"
)

// ObjectionsPart is the name of the part Objections.
const ObjectionsPart = "stop-objections"

const (
	reasonsShown = 12
	shortID      = 8 // digits, as in the ID of a job
)

// clusterCanStop replies OK if the cluster can lose any one node now.
func clusterCanStop(s *session.Session) {
	if err := checkCluster(s); err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Status("OK")
}

// ReasonToDelayStop returns why this node, which must stop anyway, had better do so later. It returns nil if waiting protects nothing.
func ReasonToDelayStop(s *session.Session) error {
	p := s.Node.Peers
	isOutOfService := s.Loading() || s.Stopping() || s.Sickness() != nil // the cluster does without it already
	switch {
	case isOutOfService, len(p.IDs()) == 0:
		return nil
	case !s.Node.Self.Leaving():
		return checkCluster(s)
	case !p.KeepsMajorityWithout(s.Node.Self.NodeID()):
		return errors.New("this node is leaving, but the others have no majority without it")
	case s.Node.Departure.JobsOnlyHere() > 0:
		return errors.New("this node is leaving, but still has jobs that no other node holds")
	}
	return nil
}

// checkCluster returns an error unless the cluster can lose any one node now. It asks all nodes twice, because a message that was on its
// way during the first round may bring new work.
func checkCluster(s *session.Session) error {
	for range 2 {
		reasons, err := collectObjections(s)
		if err == nil && len(reasons) > 0 {
			if len(reasons) > reasonsShown {
				reasons = append(reasons[:reasonsShown], "and more")
			}
			err = fault.Reply("NOTSAFE " + strings.Join(reasons, "; "))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// collectObjections returns the reasons against stopping a node. Nodes that do not answer come first, with the whole ID for FORGET.
func collectObjections(s *session.Session) (reasons []string, err error) {
	members := memberIDs(s)
	if len(members) == 1 {
		return []string{"this node has no peers"}, nil
	}
	q, err := s.BeginFanOut()
	if err != nil {
		return nil, err
	}
	answers, err := q.AskAll(ObjectionsPart, []byte(strings.Join(members, ",")))
	if err != nil {
		return nil, err
	}
	silent := slices.Clone(members)
	for _, a := range answers {
		words, _, ok := resp.CutCommand(a.Reply, nil)
		if !ok {
			continue
		}
		silent = slices.DeleteFunc(silent, func(id string) bool { return id == a.Node })
		for _, reason := range words[1:] {
			reasons = append(reasons, "node "+a.Node[:shortID]+" "+string(reason))
		}
	}
	return append(explainSilence(s, silent), reasons...), nil
}

// explainSilence returns the objections to nodes that have not answered.
func explainSilence(s *session.Session, silent []string) (reasons []string) {
	linked := s.Node.Peers.Names(s.Node.Peers.View().Responsive())
	for _, id := range silent {
		if slices.Contains(linked, id) {
			reasons = append(reasons, "node "+id+" is loading, catching up or too slow to answer")
		} else {
			reasons = append(reasons, "node "+id+" does not answer (verdict: "+s.Node.Peers.State(id).Verdict.String()+
				"): start it, or send CLUSTER FORGET "+id+" if it is gone for good")
		}
	}
	return reasons
}

// memberIDs returns the IDs of this node and its peers, in order.
func memberIDs(s *session.Session) []string {
	return slices.Sorted(slices.Values(append(s.Node.Peers.IDs(), s.Node.Self.ID())))
}

// Objections is the part "stop-objections members". It replies with the node's ID, and then its reasons against stopping any node.
func Objections(s *session.Session, args [][]byte) {
	reasons := s.Node.Recovery.Unfinished()
	if state := unsettledState(s, string(args[1])); state != "" {
		reasons = slices.Insert(reasons, 0, state)
	}
	s.Reply.Array(1 + len(reasons))
	s.Reply.BulkString(s.Node.Self.ID())
	for _, reason := range reasons {
		s.Reply.BulkString(reason)
	}
}

// unsettledState returns why this node is not a working part of a cluster with the expected members, or "" if it is.
func unsettledState(s *session.Session, expected string) string {
	p := s.Node.Peers
	members := memberIDs(s)
	v := p.View()
	unlinked := v.Members().Minus(v.Responsive())
	switch sick := s.Sickness(); {
	case s.Loading():
		return "is loading its append-only file"
	case s.Stopping() || v.IsStopping():
		return "is stopping"
	case sick != nil:
		return "is sick (" + sick.Name + ")"
	case s.Node.Self.Leaving():
		return "is leaving the cluster"
	case strings.Join(members, ",") != expected:
		return "knows other members than the node that was asked"
	case !unlinked.Empty():
		return "has no working link to node " + p.Names(unlinked)[0][:shortID]
	case v.Role != model.Leader && v.Role != model.Follower, v.Deferred != "":
		return "is waiting for a leader"
	case !p.VotersAre(members):
		return "is waiting for a change of the voters"
	case !p.SurvivesAnyStop():
		return "would lose its majority"
	}
	return ""
}
