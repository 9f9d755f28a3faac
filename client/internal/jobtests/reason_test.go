package jobtests

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// tracedError prints its trace for %+v, as those of github.com/pkg/errors do.
type tracedError struct{ message, trace string }

func (e tracedError) Error() string { return e.message }

func (e tracedError) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprint(f, e.message)
	if f.Flag('+') {
		_, _ = fmt.Fprint(f, "\n", e.trace)
	}
}

var longTrace = "nearest\n" + strings.Repeat("€", 5000)

// failOnce lets a kept job fail, and returns its reason.
func failOnce(t *testing.T, c *client.Client, handle client.Handler) string {
	t.Helper()
	c.Log = slog.New(slog.DiscardHandler)
	id := add(t, c, "q", client.MaxTries(1), client.Keep(day))
	next(t, ended(t, c, handle))
	reason := show(t, c, id)["reason"].(string)
	require.True(t, utf8.ValidString(reason))
	line, _, _ := strings.Cut(reason, "\n")
	require.Equal(t, line, waitResult(t, c, id).Reason)
	return reason
}

func TestReason(t *testing.T) {
	t.Parallel()
	traced := tracedError{"busy", "main.go:7"}
	for name, test := range map[string]struct {
		handle client.Handler
		want   string
	}{
		"plain":        {returning(errors.New("busy")), `^busy$`},
		"lines":        {returning(errors.New("a\r\nb\nc")), `^a b c$`},
		"wrapped":      {returning(fmt.Errorf("mail: %w", traced)), `^mail: busy\nmain.go:7$`},
		"Bury":         {returning(client.Bury(traced)), `^busy\nmain.go:7$`},
		"Fail":         {returning(client.Fail(traced)), `^busy\nmain.go:7$`},
		"long trace":   {returning(tracedError{"busy", longTrace}), `^busy\nnearest\n€{1000}€{1000}€{726}$`},
		"long message": {returning(tracedError{strings.Repeat("€", 5000), "main.go:7"}), `^€{170}\n€{1000}€{365}\nmain.go:7$`},
		"panic":        {func(context.Context, *client.Job) error { panic("busy") }, `(?s)^panic: busy\ngoroutine .*reason_test.go`},
		"Goexit":       {func(context.Context, *client.Job) error { runtime.Goexit(); return nil }, `(?s)Goexit\ngoroutine .*reason_test.go`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Regexp(t, test.want, failOnce(t, connect(t, servertest.Start(t).Addr), test.handle))
		})
	}
}

// A reason is no job, so max-job-size does not limit it.
func TestReasonBeyondMaxJobSize(t *testing.T) {
	t.Parallel()
	long := tracedError{"busy", longTrace}
	for _, err := range []error{long, client.Bury(long), client.Fail(long)} {
		small := servertest.Start(t, "--max-job-size", "1kb")
		require.Greater(t, len(failOnce(t, connect(t, small.Addr), returning(err))), 1024)
	}
}
