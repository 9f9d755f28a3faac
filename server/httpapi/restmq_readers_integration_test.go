//go:build integration

package httpapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// If a reader disconnects before it has received an element, the element returns to the queue.
func TestRestMQUnreadElementReturns(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"roundrobin", "broadcast"} {
		s := start(t, "--max-job-size", "64mb")
		s.setPolicy("q", policy)
		for _, open := range []func(string) mqReader{s.stream, s.socket} {
			r := open("q")
			s.c.Job("q", strings.Repeat("x", 32<<20))
			require.Equal(t, ":0\r\n", s.c.Do("QLEN", "q"))
			r.leave()
			servertest.Until(t, "the element is back", readFor, func() bool { return s.c.Do("QLEN", "q") == ":1\r\n" })
			s.restMQ(200, "DELETE", "/q/q", "", "")
		}
	}
}

// With broadcast, an element does not return if one reader has received it, whichever of them has fetched it.
func TestRestMQBroadcastElementIsDone(t *testing.T) {
	t.Parallel()
	s := start(t, "--max-job-size", "64mb")
	s.setPolicy("q", "broadcast")
	reads := s.stream("q")
	for range 4 {
		sleeps := s.socket("q")
		s.waitForBlocked(1)
		want := strings.Repeat("x", 16<<20)
		s.c.Job("q", want)
		value, err := reads.next()
		require.NoError(t, err)
		require.Equal(t, len(want), len(value))
		s.noJobs()
		sleeps.leave()
		s.waitForBlocked(1)
	}
	s.restMQ(200, "POST", "/q/q", form, "value=last")
	reads.gets(t, "last")
}
