package httpapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQueuesSortedByMemory(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("a", "small", "")
	s.add("b", strings.Repeat("x", 1000), "")
	s.add("c", strings.Repeat("x", 9000), "?delay=3600")
	list := s.list("/v1/queues?sort=memoryBytes&count=2", "queues")
	require.Equal(t, []any{"c", "b"}, column(list, "name"))
	require.InDelta(t, 10_000, column(list, "memoryBytes")[0], 1000)
	s.must(400, "GET", "/v1/queues?sort=age", "")
	s.must(400, "GET", "/v1/queues?sort=memoryBytes&cursor=7", "")
}
