//go:build integration

package cluster

import (
	"flag"
	"testing"
)

var gossipNodes = flag.Int("gossip.nodes", 100, "how many nodes TestGossipScale has")

// TestGossipScale measures how long news takes to reach all nodes, and what gossip sends. Time is virtual, and work
// takes no time. DESIGN.md has the results.
func TestGossipScale(t *testing.T) { testGossip(t, *gossipNodes) } // not parallel: it uses a whole processor for seconds
