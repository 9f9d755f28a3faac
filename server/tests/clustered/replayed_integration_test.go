//go:build integration

package clustered

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Repeated gossip, in any order, changes nothing. A secret encrypts gossip, but that does not show its age.
func TestReplayedGossip(t *testing.T) {
	t.Parallel()
	for name, directives := range map[string][]string{"no secret": nil, "secret": {"--cluster-secret", "secret"}} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			recorded := record(t)
			s := cluster(t, 3, append(directives, "--cluster-node-timeout", "2000")...)
			require.Equal(t, "+OK\r\n", s.c[1].Do("CLUSTER", "LEAVING", "yes")) // so that old gossip is wrong too
			s.eventually("the others know it", func() bool { return leavingSeen(s, 1) })
			require.Equal(t, "+OK\r\n", s.c[1].Do("CLUSTER", "LEAVING", "no"))
			s.eventually("the others know that it stays", func() bool { return !leavingSeen(s, 1) })
			s.eventually("enough packets are recorded", func() bool { return len(recorded.packets(s.bus(0))) > 30 })
			packets := recorded.packets(s.bus(0))
			rng := rand.New(rand.NewPCG(7, 7))
			rng.Shuffle(len(packets), func(i, j int) { packets[i], packets[j] = packets[j], packets[i] })
			for range 5 {
				for _, b := range packets {
					s.sendPacket(0, b)
				}
				require.Equal(t, 3, s.copies(s.c[0].Job("q", "b", "REPLICATE", "3")))
			}
			t.Logf("%d packets", len(packets))
			servertest.Whole(t, s.c...)
			require.False(t, leavingSeen(s, 1))
		})
	}
}
