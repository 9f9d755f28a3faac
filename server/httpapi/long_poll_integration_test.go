//go:build integration

package httpapi_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThousandLongPolls(t *testing.T) { testLongPoll(t, 1000) }

// With the maximum number of long polls, health checks, metrics and producers still work. One more long poll is
// refused.
func TestReadyBesideLongPolls(t *testing.T) {
	t.Parallel()
	const polls = 2048
	s := start(t)
	addr := strings.TrimPrefix(s.baseURL(), "http://")
	for range polls {
		nc, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		t.Cleanup(func() { _ = nc.Close() })
		_, err = io.WriteString(nc, "POST /v1/queues/q/jobs:get?wait=60s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n")
		require.NoError(t, err)
	}
	s.waitForBlocked(polls)
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		code, _ := s.get(path)
		require.Equal(t, 200, code, path)
	}
	code, answer := s.send("POST", "/v1/queues/q/jobs:get?wait=60s", "", "")
	require.Equal(t, 503, code)
	require.Contains(t, field(field(answer, "error"), "message"), "too many long polls")
	s.add("other", "b", "")
	s.must(200, "POST", "/v1/queues/other/jobs:get", "")
}
