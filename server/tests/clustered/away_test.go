package clustered

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// addFor adds a job at nodes 0 and 1 every few milliseconds. It returns their IDs, and the longest time that one took.
func (s *testCluster) addFor(d time.Duration) (ids []string, slowest time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		for _, c := range s.c[:2] {
			start := time.Now()
			ids = append(ids, c.Job("q", "b", "RETRY", "60"))
			slowest = max(slowest, time.Since(start))
		}
	}
	return ids, slowest
}

// If one of three nodes is silent or killed, an ADDJOB with default options does not wait for it. The node gets its copies when it
// is back.
func TestOneOfThreeIsAway(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"silent", "killed"} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			if name == "silent" {
				s.isolate(2)
			} else {
				s.nodes[2].Kill(t)
			}
			ids, slowest := s.addFor(1200 * time.Millisecond)
			require.Less(t, slowest, atOnce)
			if name == "silent" {
				s.reconnect(2)
			} else {
				s.restart(2)
			}
			back := time.Now()
			_, slowest = s.addFor(800 * time.Millisecond)
			require.Less(t, slowest, atOnce)
			for _, id := range ids {
				servertest.Until(t, "the third copy", 5*time.Second-time.Since(back), func() bool { return s.state(2, id) != "" })
			}
		})
	}
}

// The others take over the jobs of a node that is cut off for a minute, and it delivers none of them afterwards.
func TestMinuteWithoutLinks(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		id := s.c[0].Job("q", "b", "REPLICATE", "3")
		s.isolate(0)
		time.Sleep(time.Minute)
		require.Equal(t, id, s.c[1].GetOne("q").ID)
		s.c[1].Expect("1", "ACKJOB "+id)
		s.reconnect(0)
		s.waitEmpty()
		s.c[0].GetNone("q")
	})
}
