//go:build integration

package clustered

import (
	"math/rand/v2"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Repeated gossip, in any order, changes nothing. A secret encrypts gossip, but that does not show its age.
func TestReplayedGossip(t *testing.T) {
	t.Parallel()
	for name, directives := range map[string][]string{"no secret": nil, "secret": {"--cluster-secret", "secret"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, proxies := proxiedCluster(t, 3, append(directives, "--cluster-node-timeout", "2000")...)
			require.Equal(t, "+OK\r\n", s.c[1].Do("CLUSTER", "LEAVING", "yes")) // so that old gossip is wrong too
			s.eventually("the others know it", func() bool { return leavingSeen(s, 1) })
			require.Equal(t, "+OK\r\n", s.c[1].Do("CLUSTER", "LEAVING", "no"))
			s.eventually("the others know that it stays", func() bool { return !leavingSeen(s, 1) })
			s.eventually("enough packets are recorded", func() bool { return len(proxies[0].gossip()) > 30 })
			packets := proxies[0].gossip()
			rng := rand.New(rand.NewPCG(7, 7))
			rng.Shuffle(len(packets), func(i, j int) { packets[i], packets[j] = packets[j], packets[i] })
			udp, err := net.Dial("udp", proxies[0].target.String())
			require.NoError(t, err)
			defer func() { _ = udp.Close() }()
			for range 5 {
				for _, b := range packets {
					_, _ = udp.Write(b)
				}
				require.Equal(t, 3, s.copies(s.c[0].Job("q", "b", "REPLICATE", "3")))
			}
			t.Logf("%d packets", len(packets))
			servertest.Whole(t, s.c...)
			require.False(t, leavingSeen(s, 1))
		})
	}
}

// leavingSeen reports whether any other node shows this node as leaving.
func leavingSeen(s *testCluster, node int) bool {
	for i, c := range s.c {
		for _, r := range c.Rows() {
			if i != node && r.ID == s.ids[node] && r.Is("leaving") {
				return true
			}
		}
	}
	return false
}

// gossip returns the recorded packets.
func (p *proxy) gossip() [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.recordedPackets)
}
