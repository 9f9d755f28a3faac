package httpapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestYieldAndFail(t *testing.T) {
	t.Parallel()
	s := start(t)
	first := s.add("q", "x", "?keep=60")
	second := s.add("q", "x", "?keep=60")
	requireNext := func(id string) {
		job := s.must(200, "POST", "/v1/queues/q/jobs:get?withkicks=true", "").([]any)[0]
		require.Equal(t, []any{id, 0.0}, []any{field(job, "id"), field(job, "kicks")})
	}
	requireNext(first)
	s.must(200, "POST", "/v1/jobs/"+first+":nack?yield=true&delay=0", "")
	requireNext(second)
	s.postJSON(200, "/v1/jobs:ack", map[string]any{"nack": []any{map[string]any{"id": second, "yield": true, "delay": 0}}})
	requireNext(first)

	s.postJSON(400, "/v1/jobs:ack", map[string]any{"ack": []any{map[string]any{"id": first, "failed": "why", "result": "x"}}})
	s.postJSON(200, "/v1/jobs:ack", map[string]any{"ack": []any{map[string]any{"id": first, "failed": "why"}}})
	s.must(204, "DELETE", "/v1/jobs/"+second+"?failed=why", "")
	for _, id := range []string{first, second} {
		require.Equal(t, map[string]any{"outcome": "dead", "reason": "why"}, s.must(200, "POST", "/v1/jobs/"+id+":wait", ""))
		job := s.must(200, "GET", "/v1/jobs/"+id, "")
		require.Equal(t, []any{"failed", "why", nil}, []any{field(job, "outcome"), field(job, "reason"), field(job, "result")})
	}
}
