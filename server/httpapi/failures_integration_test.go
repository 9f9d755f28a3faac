//go:build integration

package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestHistoryRespectsRights(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("mine", "x", "")
	s.add("secret", "x", "")
	require.Equal(t, "+OK\r\n", s.c.Do("ACL", "SETUSER", "some", "on", ">p", "~mine", "+@inspect"))
	require.Equal(t, "+OK\r\n", s.c.Do("ACL", "SETUSER", "none", "on", ">p", "~mine"))
	servertest.Until(t, "there is a sample", time.Minute, func() bool {
		_, body := s.get("/v1/history")
		return strings.Contains(body, `2],"retrying"`)
	})
	const some, none = "Basic c29tZTpw", "Basic bm9uZTpw"
	for _, path := range []string{"/v1/history", "/v1/queues/mine/history"} {
		_, body := s.get(path, "Authorization", some)
		require.Contains(t, body, `1],"retrying"`, path)
		code, _ := s.get(path, "Authorization", none)
		require.Equal(t, 403, code, path)
	}
	for _, path := range []string{"/v1/queues/secret/history", "/v1/queues/secret/times"} {
		code, _ := s.get(path, "Authorization", some)
		require.Equal(t, 403, code, path)
	}
}
