//go:build integration

package jobtests

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestRefusedFollowUpUsesNoTry(t *testing.T) {
	t.Parallel()
	for _, refusal := range []string{"OOM no memory", "NOREPL no other node can hold a copy now: they have no memory", "PAUSED try later"} {
		c := refusing(t, servertest.StartManual(t).Addr, func(request string) string {
			if strings.Contains(request, "FOLLOWUP") {
				return refusal
			}
			return ""
		})
		id := add(t, c, "q", client.MaxTries(1))
		next(t, ended(t, c, func(ctx context.Context, j *client.Job) error {
			_, err := c.Add(ctx, "next", nil, j.Step("next"))
			return err
		}))
		require.Subset(t, show(t, c, id), map[string]any{"backing-off": int64(1), "tries": int64(0)})
	}
}

// A job that waits for room lets the others pass, unless the queue is ORDERED.
func TestRefusedFollowUpYields(t *testing.T) {
	t.Parallel()
	for _, ordered := range []bool{false, true} {
		srv := servertest.StartManual(t)
		d := srv.Dial(t)
		if ordered {
			d.Do("QSET", "q", "ORDERED")
		}
		d.Do("PAUSE", "next", "in")
		c, sent := nacks(t, srv.Addr)
		add(t, c, "q")
		ended(t, c, func(ctx context.Context, j *client.Job) error {
			_, err := c.Add(ctx, "next", nil, j.Step("next"))
			return err
		})
		require.Equal(t, !ordered, strings.Contains(next(t, sent), "YIELD"))
	}
}
