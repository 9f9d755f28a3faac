package tasktests

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/client/task"
)

func TestHelpersSeeTasksOfATransaction(t *testing.T) {
	s := newShop(t)
	remind := task.New[item]("remind", task.Queue("mail"))
	ran := s.record(remind)
	s.OnEnqueue = append(s.OnEnqueue, func(ctx context.Context, m *task.Message, next func(context.Context) error) error {
		m.Headers["user"] = "ann"
		return next(ctx)
	})
	inserts := 0
	var failure error
	tx := task.Postgres(func(context.Context, string, ...any) (any, error) {
		inserts++
		return nil, failure
	})
	s.enqueue(remind, 1, task.Unique("first", 0))
	require.NoError(t, remind.EnqueueTx(t.Context(), s.App, tx, item{N: 2}, task.Replace("second"), task.Delay(time.Hour), task.Group("g"), task.Priority(0)))

	other, err := client.FromURL(s.broker.Addr)
	require.NoError(t, err)
	defer other.Close()
	for _, app := range []*task.App{{}, {Client: other}} {
		require.NoError(t, remind.EnqueueTx(t.Context(), app, tx, item{N: 3}), "only the row")
	}
	failure = errors.New("no table")
	require.ErrorIs(t, remind.EnqueueTx(t.Context(), s.App, tx, item{N: 4}), failure)
	require.Equal(t, 4, inserts)

	headers := map[string]string{"user": "ann"}
	require.Equal(t, []disqotest.Job[item]{
		{Args: item{N: 1}, Queue: "mail", Key: "first", Priority: 1024, Headers: headers},
		{Args: item{N: 2}, Queue: "mail", Key: "second", Delay: time.Hour, Group: "g", Headers: headers},
	}, disqotest.Jobs(t, s.broker, remind))
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 1}, {N: 2}}, *ran)
}
