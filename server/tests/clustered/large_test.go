package clustered

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Producers add large jobs faster than the links can copy them, so some must time out. The links must still add jobs at nearly their
// full rate, and a producer without a timeout must get its turn.
func TestLargeJobsBeyondTheSpeedOfTheLinks(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--appendonly", "no")
		s.leader()
		var producers []*respconn.Conn
		for range 32 {
			producers = append(producers, respconn.New(s.nodes[0].Dial(t).Conn, time.Minute))
		}
		servertest.Network(t).SetDelay(70 * time.Millisecond)
		const period = 8 * time.Second
		body := strings.Repeat("x", 200_000)
		count := func(timeout string) int64 {
			var added atomic.Int64
			var running sync.WaitGroup
			from := time.Now().Add(period / 2) // when the line has its full length
			until := from.Add(period)
			for i, c := range producers {
				running.Go(func() {
					time.Sleep(time.Duration(i) * 60 * time.Millisecond)
					for time.Now().Before(until) {
						_, err := c.Do("ADDJOB", "q", body, timeout)
						if now := time.Now(); err == nil && now.After(from) && now.Before(until) {
							added.Add(1)
						}
					}
				})
			}
			defer running.Wait()
			time.Sleep(time.Until(from))
			s.c[0].Job("patient", body)
			require.True(t, time.Now().Before(until), "it has not waited for the others to stop")
			running.Wait()
			return added.Load()
		}
		full := count("0")
		require.Less(t, full, int64(len(producers))*int64(period/(2*time.Second)), "the links are too slow for the timeout")
		hasty := count("2000")
		t.Logf("%d jobs without a timeout, %d with one", full, hasty)
		require.Greater(t, hasty, full*2/3)
	})
}
