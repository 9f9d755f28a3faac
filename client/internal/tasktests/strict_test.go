package tasktests

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client/task"
)

func TestStrictTaskWaitsAfterARename(t *testing.T) {
	s := newShop(t)
	type renamed struct {
		Number int `json:"number"`
	}
	task.New[renamed]("job", task.Strict()).Register(s.App, func(context.Context, renamed) error {
		t.Error("it ran with a zero value")
		return nil
	})
	old := task.New[item]("job", task.MaxTries(1), task.Strict())
	h := s.enqueue(old, 7)
	require.ErrorContains(t, s.run(), `cannot read the arguments of task "job": required arguments are missing: number`)
	require.EqualValues(t, 0, s.show(h.ID)["tries"])

	s.App = s.newApp()
	ran := s.record(old)
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 7}}, *ran)

	_, err := task.New[item]("lax").Enqueue(t.Context(), s.App, item{}, task.Strict())
	require.ErrorContains(t, err, "give Strict to task.New")
}
