package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNewRulesTouchOnlyTheirScope(t *testing.T) {
	t.Parallel()
	s, waiters := NewShard(1, Limits{}), map[string]*testWaiter{}
	for i := range 3 * unsortedMax {
		q, err := s.intern(fmt.Appendf(nil, "t%d:%d", i/3, i%3))
		require.NoError(t, err)
		if i%3 == 2 {
			continue
		}
		s.makeLive(q, 1)
		waiters[q.name] = &testWaiter{}
		s.wait(q, waiters[q.name], Taking{})
	}
	for _, q := range s.names {
		s.releaseQueue(q)
	}
	require.NoError(t, s.verifyDirectory())

	var visited []string
	scope := Scope{Prefixes: []string{"t1:"}, Matches: func(queue string) bool {
		visited = append(visited, queue)
		return queue == "t1:1"
	}}
	require.Empty(t, s.SetRulebook(1, sameRules{&Rules{MaxJobs: 1}}, scope), "a quota concerns no consumer")
	require.Equal(t, []string{"t1:0", "t1:1"}, visited)
	limited := s.SetRulebook(1, sameRules{&Rules{Active: 1}}, scope)
	require.Len(t, limited, 1)
	require.Same(t, waiters["t1:1"], limited[0])
	require.Empty(t, s.SetRulebook(1, sameRules{&Rules{Active: 2}}, scope), "the queue had limits before")
}
