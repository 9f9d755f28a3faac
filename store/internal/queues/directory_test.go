package queues_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
)

func TestNewRulesTouchOnlyTheirScope(t *testing.T) {
	t.Parallel()
	s, waiters := storetest.NewBareShard(1, model.Limits{}), map[string]*storetest.Waiter{}
	for i := range 3 * queues.UnsortedMax {
		q, err := s.Intern(fmt.Appendf(nil, "t%d:%d", i/3, i%3))
		require.NoError(t, err)
		if i%3 == 2 {
			continue
		}
		s.MakeLive(q, 1)
		waiters[q.Name()] = &storetest.Waiter{}
		s.Wait(q, waiters[q.Name()], model.FetchOptions{})
	}
	for q := range s.AllQueues {
		s.ReleaseQueue(q)
	}
	require.NoError(t, s.VerifyDirectory())

	var visited []string
	scope := queues.Scope{Prefixes: []string{"t1:"}, Matches: func(queue string) bool {
		visited = append(visited, queue)
		return queue == "t1:1"
	}}
	require.Empty(t, s.SetRulebook(1, storetest.SameRules{Rules: &model.Rules{MaxJobs: 1}}, scope), "a quota concerns no consumer")
	require.Equal(t, []string{"t1:0", "t1:1"}, visited)
	limited := s.SetRulebook(1, storetest.SameRules{Rules: &model.Rules{Active: 1}}, scope)
	require.Len(t, limited, 1)
	require.Same(t, waiters["t1:1"], limited[0])
	require.Empty(t, s.SetRulebook(1, storetest.SameRules{Rules: &model.Rules{Active: 2}}, scope), "the queue had limits before")
}
