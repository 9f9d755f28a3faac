package httpapi_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFailuresOverHTTP(t *testing.T) {
	t.Parallel()
	s := start(t)
	scheduled := s.add("q", "reminder", "?delay=600")
	trace := "KeyError: 'to'\n" + strings.Repeat("é", 4500)
	var failed []any
	for i := range 4 {
		id := s.add("q", "mail", "")
		s.must(200, "POST", "/v1/queues/q/jobs:get", "")
		failed = append(failed, id)
		if i%2 == 0 {
			s.must(200, "POST", "/v1/jobs/"+url.PathEscape(id)+":nack?delay=600&reason="+url.QueryEscape(trace), "")
		} else {
			s.postJSON(200, "/v1/jobs:ack", map[string]any{"nack": []any{map[string]any{"id": id, "delay": 600, "reason": trace}}})
		}
		job := s.must(200, "GET", "/v1/jobs/"+url.PathEscape(id), "")
		require.Equal(t, trace[:8<<10-1], field(job, "reason"), "no character is split")
		require.Regexp(t, `^127\.0\.0\.1:\d+$`, field(job, "failedBy"))
		require.Equal(t, false, field(job, "crashed"))
	}
	for query, want := range map[string][]any{
		"state=retrying":             failed,
		"state=scheduled":            {scheduled},
		"state=delayed&latest=false": append([]any{scheduled}, failed...),
		"search=keyerror":            failed,
		"search=REMINDER":            {scheduled},
		"text=REMINDER":              nil,
		"text=KeyError":              nil,
		"reason=KeyError:+'to'":      failed,
	} {
		require.ElementsMatch(t, want, column(s.list("/v1/jobs?"+query, "jobs"), "id"), query)
	}
	latest := s.list("/v1/queues/q/jobs?state=retrying&latest=true&count=1", "jobs")
	require.ElementsMatch(t, failed, column(latest, "id"))
	for i, job := range latest[1:] {
		require.LessOrEqual(t, field(job, "failedAt"), field(latest[i], "failedAt"))
		require.Equal(t, []any{trace[:4095], true}, []any{field(job, "reason"), field(job, "reasonTruncated")})
	}
	for _, query := range []string{"latest=true&search=a", "latest=true&text=a", "search=a&match=b", "latest=perhaps"} {
		s.must(400, "GET", "/v1/jobs?"+query, "")
	}

	cluster := field(s.must(200, "GET", "/v1/queues/q", ""), "cluster")
	require.Equal(t, []any{5.0, 4.0, 4.0}, []any{field(cluster, "delayed"), field(cluster, "retrying"), field(cluster, "failed")})
	require.Positive(t, field(cluster, "failingSince"))
	s.events().waitForQueue(func(q map[string]any) bool { return q["retrying"] == 4.0 && q["failingSince"] != nil })
	times := s.must(200, "GET", "/v1/queues/q/times?cluster=true", "")
	require.Equal(t, []any{4.0, 4.0}, []any{field(times, "waitingSamples"), field(times, "runningSamples")})
	require.Contains(t, times, "runningP99")
}
