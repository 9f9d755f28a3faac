// Package replication connects the nodes and carries their messages about jobs. It also decides whether a job can
// have as many copies as it asks for. DESIGN.md explains the links; package store decides what a message does to a job.
// Package forward uses the links to carry clients' commands to the leader.
//
// Read the files in this order:
//
//   - plan.go: can a job have its copies?
//   - frame.go, link_hello.go: the format of frames, and how nodes introduce themselves
//   - links.go, link_state.go: what callers use
//   - link_peer.go, link_ping.go, link_out.go, link_refused.go: links to other nodes, which send
//   - link_in.go, frame_reader.go: links from other nodes, which receive
//   - link_oneway.go, link_suspend.go: nodes that run but cannot work, and so count as unreachable
//   - link_large.go: how a link survives a frame that takes seconds
//   - link_twin.go: does another process have this node's id?
//   - outbox.go, outbox_lane.go, outbox_state.go, outbox_conn.go: what waits to be sent to a node
//   - node_index.go, node_map.go: short numbers for node ids, and finding them fast
//
// This package and those below it are not a library: any release may change them. Programs use package client.
package replication
