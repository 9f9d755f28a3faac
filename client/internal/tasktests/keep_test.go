package tasktests

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client/task"
)

func TestBatchNeverShortensTheKeepOfAQueue(t *testing.T) {
	const day, week int64 = 86400, 7 * 86400
	s := newShop(t)
	s.do("QSET", "long", "KEEP", week)
	s.do("QSET", "short", "KEEP", 60)
	last := task.New[item]("last", task.Queue("long"))
	child := task.New[item]("child", task.Queue("short"), task.MaxTries(1))
	s.record(last)
	ids := map[int]string{}
	child.Register(s.App, func(ctx context.Context, args item) error {
		ids[args.N] = task.Current(ctx).ID
		return nil
	})
	b, err := s.Batch(t.Context(), []task.Call{
		child.Call(item{N: 0}), child.Call(item{N: 1}, task.Queue("long")), child.Call(item{N: 2}, task.Queue("long"), task.Keep(time.Hour)),
	}, last.Call(item{}))
	require.NoError(t, err)
	require.NoError(t, s.run())
	for id, want := range map[string]int64{b.ID: week, ids[0]: day, ids[1]: week, ids[2]: day} {
		require.Equal(t, want, s.show(id)["keep"])
	}
}

func TestWaitWithTheKeepOfTheQueue(t *testing.T) {
	s := newShop(t)
	s.do("QSET", "default", "KEEP", 60)
	job := task.New[item]("job")
	s.record(job)
	h := s.enqueue(job, 1)
	require.NoError(t, s.run())
	require.NoError(t, h.Wait(t.Context(), nil))
}
