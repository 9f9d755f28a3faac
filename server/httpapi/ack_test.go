package httpapi_test

import (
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

// JavaScript can cut a text between the halves of a surrogate pair. That must not keep a worker from reporting its failure.
func TestNackWithHalfACharacter(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.add("q", "x", "")
	s.must(200, "POST", "/v1/queues/q/jobs:get", "")
	refusal := s.must(400, "POST", "/v1/jobs:ack", `{"nack":[{"id":"`+id+`","newBody":"cut \ud83d"}]}`)
	require.Contains(t, field(field(refusal, "error"), "message"), `"newBody": it is no Unicode text`)
	requireJSON(t, `{"acked":0,"nacked":1}`, s.must(200, "POST", "/v1/jobs:ack", `{"Nack":[{"ID":"`+id+`","reason":"cut \ud83d","new_body":"y"}]}`))
	job := s.must(200, "GET", "/v1/jobs/"+id, "")
	require.Equal(t, []any{"cut \ufffd", "x"}, []any{field(job, "reason"), field(job, "body")})
}
