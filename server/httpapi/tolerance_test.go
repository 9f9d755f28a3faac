package httpapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func startLogged(t *testing.T) (*site, *servertest.Log) {
	t.Helper()
	srv := servertest.Start(t, "--http-port", "any")
	return &site{t, srv.Dial(t), ""}, srv.Log
}

// A worker may give a job back as the object that it got. Fields of its own get a warning.
func TestAckIgnoresOtherFields(t *testing.T) {
	t.Parallel()
	s, log := startLogged(t)
	s.add("q", "ann", "")
	s.add("q", "bob", "")
	jobs := s.must(200, "POST", "/v1/queues/q/jobs:get?count=2&withcounters=true&withtoken=true&withtries=true", "").([]any)
	bad := jobs[1].(map[string]any)
	bad["delay"] = 30
	requireJSON(t, `{"acked":1,"nacked":1}`, s.postJSON(200, "/v1/jobs:ack", map[string]any{"ack": []any{field(jobs[0], "id")}, "nack": []any{bad}}))
	require.Equal(t, ":0\r\n", s.c.Do("QLEN", "q"), "it waits for its delay")
	require.NotContains(t, log.String(), "is ignored")

	s.add("q", "cy", "")
	id := field(s.must(200, "POST", "/v1/queues/q/jobs:get", "").([]any)[0], "id")
	nack := map[string]any{"id": id, "group": "mine"}
	requireJSON(t, `{"acked":0,"nacked":1}`, s.postJSON(200, "/v1/jobs:ack", map[string]any{"nack": []any{nack}, "worker": "w1"}))
	require.Contains(t, log.String(), `ignored="the unknown field worker"`)
}

func TestParametersThatVersion02Ignored(t *testing.T) {
	t.Parallel()
	s, log := startLogged(t)
	id := s.add("q", "x", "?priority=1&Priority=7")
	require.Equal(t, 7.0, field(s.must(200, "GET", "/v1/jobs/"+id, ""), "priority"))
	require.Contains(t, log.String(), "all values of the parameter priority but the last")

	for range 3 {
		require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/jobs/"+id+":bury?delay=5&free=true&reason=why", ""), "changed"))
		require.Equal(t, "why", field(s.must(200, "GET", "/v1/jobs/"+id, ""), "reason"))
		require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/queues/q:kick?state=dead&direction=in", ""), "changed"))
	}
	require.Equal(t, 1, strings.Count(log.String(), "the parameter delay, which is not for :bury"))
	require.Equal(t, "none", field(s.must(200, "POST", "/v1/queues/q:resume?direction=in", ""), "pause"))
}

func TestParametersThatVersion02ReadDifferently(t *testing.T) {
	t.Parallel()
	s, log := startLogged(t)
	plain := s.add("q", "x", "?unique=k")
	s.must(200, "POST", "/v1/queues/q:kick?cluster=true", "")
	require.NotContains(t, log.String(), "version 0.2")

	require.NotEqual(t, plain, s.add("q", "x", "?unique=k%20"))
	s.must(204, "PUT", "/v1/schedules/s?when=@yearly&queue=%20q", "x")
	s.must(200, "POST", "/v1/queues/q:kick?bcast=true", "")
	for _, want := range []string{"spaces around the parameter unique", "spaces around the parameter queue", ":kick with bcast"} {
		require.Contains(t, log.String(), want)
	}
}
