//go:build integration

package interop

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestTaskOfASilentNodeIsNotGone(t *testing.T) {
	t.Parallel()
	nodes := []*servertest.Process{servertest.Exec(t), servertest.Exec(t)}
	servertest.JoinAt(t, nodes[0].Addr, nodes[1].Addr)
	id := nodes[1].Dial(t).Job("q", `{"task":"job"}`, "REPLICATE", "1")
	c, err := client.FromURL("disqo://" + nodes[0].Addr + "?discover=false")
	require.NoError(t, err)
	defer c.Close()
	c.Log = slog.New(slog.DiscardHandler)
	h := (&task.App{Client: c}).Handle(id)
	state, err := h.State(t.Context())
	require.NoError(t, err)
	require.Equal(t, task.StateQueued, state)
	nodes[1].Kill(t)
	_, err = h.State(t.Context())
	require.ErrorIs(t, err, client.ErrUnanswered)
}
