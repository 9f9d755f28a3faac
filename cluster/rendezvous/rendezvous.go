// Package rendezvous assigns names to nodes by rendezvous hashing: the node with the highest weight is responsible for a
// name. So few names change their node when a node joins or leaves.
package rendezvous

import "hash/fnv"

// Weight returns the weight of a node for a name. All nodes of a cluster must compute the same weights, whatever their
// version.
func Weight(name string, node []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	_, _ = h.Write(node)
	return h.Sum64()
}
