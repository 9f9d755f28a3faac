//go:build integration

package httpapi_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestSortedSetAtEachNode(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	require.Equal(t, ":4\r\n", nodes[0].Dial(t).Do("ZADD", "due", "inf", "d", "1.5", "c", "1.5", "b", "-2", "a"))
	for _, node := range nodes {
		s := &site{t: t, c: node.Dial(t)}
		servertest.Until(t, "the totals arrive", time.Minute, func() bool {
			_, body := s.get("/v1/queues/due")
			return strings.Contains(body, `"sorted":true`) && s.samples()[`disqo_queue_sorted_set{queue="due"}`] == 1
		})
		require.Zero(t, s.samples()[`disqo_queue_oldest_job_age_seconds{queue="due"}`], "it would raise DisqoBacklogWithoutConsumers")

		_, body := s.get("/v1/queues/due/jobs:peek?cluster=true&count=-3")
		require.Regexp(t, `"d".*"c".*"b"`, body)
		_, body = s.get("/v1/queues/due/jobs:peek?cluster=true")
		require.Regexp(t, `"a".*"score":"-2".*"b".*"score":"1.5".*"c".*"d".*"score":"inf"`, body)
		job := "/v1/jobs/" + strings.ReplaceAll(regexp.MustCompile(`D-[^"]+`).FindString(body), "/", "%2F")
		_, body = s.get(job + "?cluster=true")
		require.Contains(t, body, `"score":"-2"`)

		for _, path := range []string{"/v1/queues/due/jobs", "/v1/queues/due/jobs:get", job + ":bury?cluster=true"} {
			code, body := s.request(http.MethodPost, path)
			require.Contains(t, body, "WRONGTYPE", path)
			require.Equal(t, http.StatusConflict, code, path)
		}
	}
}
