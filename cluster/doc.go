// Package cluster keeps the identity of this node, and knows the other nodes. It opens the connections between nodes,
// but does not read what they carry, and it knows nothing of jobs. DESIGN.md explains how it works.
//
//	New ──▶ bus (sockets) ──▶ transport ──▶ memberlist ──▶ gossip ──▶ peerTable ──▶ Members, OnChange, nodes.conf
//	            └────────────▶ OnLink          ▲
//	        Meet, Join, nodes.conf, failed ────┘ joins
//
// Read the files in this order:
//
//   - options.go, cluster.go: what callers use
//   - member.go, peer_table.go: what is known of the other nodes
//   - identity.go, save.go: nodes.conf
//   - gossip.go, gossip_events.go, meta.go: memberlist, and what nodes tell each other about themselves
//   - maintain.go, member_changes.go: the loop that retries lost nodes and reports changes
//   - meet.go, meet_reply.go, message.go: CLUSTER MEET
//   - join.go, target.go, joined.go: the nodes that the configuration names, and whether this node has reached them
//   - outdated.go: nodes of version 0.6 and older, which are refused
//   - twin.go: another process with this node's id
//   - roster.go, roster_saved.go: how all nodes learn which ones are gone
//   - forget.go, removed.go: CLUSTER FORGET, and what the forgotten node does
//   - replace.go, invite.go: a new node at the address of a member
//   - reset.go: CLUSTER RESET
//   - bus.go, bus_endpoints.go, stream.go, transport.go: sockets, and how memberlist uses them
//   - own_address.go, peer_address.go: where this node and the others can be reached
//   - credentials.go, secure.go: what is made of cluster-secret, and encrypted links
//   - message_check.go, length_check.go, memberlist_log.go: protection from unknown hosts
//
// Packages verdict, quorum, election, skew and rendezvous make decisions about the members, without I/O. Packages admission, bind,
// network and socket serve all ports of a node. Package memnet is a network for tests.
//
// This package and those below it are not a library: any release may change them. Programs use package client.
package cluster
