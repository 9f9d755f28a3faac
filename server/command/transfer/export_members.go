package transfer

import (
	"slices"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/session"
)

// A page is complete if all members have answered, but a new node does not know all of them yet.

// ExportMembersPart is the name of the part that ExportMembers runs.
const ExportMembersPart = "export-members"

// unknownNodes returns the ids or addresses of nodes that belong to the cluster, but that this node cannot ask. Only a first page looks
// for them, because a later change of the members ends the export.
func unknownNodes(s *session.Session, q *session.FanOut, cursor string) (unknown []string, err error) {
	if cursor != "0" {
		return nil, nil
	}
	if unreached := s.Unreached(); len(unreached) > 0 {
		return unreached, nil
	}
	known := append([]string{s.Node.Self.ID()}, s.Node.Peers.IDs()...)
	answers, err := q.AskAll(ExportMembersPart)
	if err != nil {
		return nil, err
	}
	for _, a := range answers {
		_, ids, err := fanout.ReadRecords[byte](a, 1, 0)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			if !slices.Contains(known, string(id)) && !slices.Contains(unknown, string(id)) {
				unknown = append(unknown, string(id))
			}
		}
	}
	return unknown, nil
}

// ExportMembers is the part "export-members". Its texts are the ids of this node's peers, and the addresses that keep it from joining.
func ExportMembers(s *session.Session, _ [][]byte) {
	var ids [][]byte
	for _, id := range slices.Concat(s.Node.Peers.IDs(), s.RejectedBy()) {
		ids = append(ids, []byte(id))
	}
	fanout.ReplyRecords(s, make([]byte, len(ids)), ids...)
}
