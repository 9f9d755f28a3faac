package jobtests

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A job comes again with the body that its handler has set. If the broker refuses that, it comes again unchanged.
func TestSetBody(t *testing.T) {
	t.Parallel()
	for _, refusal := range []string{"", "ERR job of 2000 bytes exceeds max-job-size 1024", "OOM no memory"} {
		t.Run(refusal, func(t *testing.T) {
			t.Parallel()
			c := refusing(t, disqotest.Start(t).Addr, func(request string) string {
				if strings.Contains(request, "\nTTL\r\n$4\r\n3600\r\n$4\r\nBODY\r") {
					return refusal
				}
				return ""
			})
			var log servertest.Log
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
			id := add(t, c, "q", client.Keep(time.Hour))
			ends := ended(t, c, func(_ context.Context, j *client.Job) error {
				j.SetResult(j.Body)
				j.SetBody([]byte("halfway"))
				j.ExtendTTL(time.Hour)
				if j.Tries == 0 {
					return errors.New("interrupted")
				}
				return nil
			})
			next(t, ends)
			next(t, ends)
			require.Equal(t, refusal == "", string(waitResult(t, c, id).Result) == "halfway")
			require.Equal(t, refusal != "", strings.Contains(log.String(), "without its new body"))
		})
	}
}
