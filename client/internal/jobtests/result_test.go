package jobtests

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

const mebibyte = 1 << 20

// resulting is a handler that sets a result and returns err.
func resulting(result []byte, err error) client.Handler {
	return func(_ context.Context, j *client.Job) error {
		j.SetResult(result)
		return err
	}
}

func waitResult(t *testing.T, c *client.Client, id string) client.Outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	o, err := c.WaitResult(ctx, id)
	require.NoError(t, err)
	return o
}

// The outcome of a kept job can be read after its end, with both protocols, until Keep is over.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	largest := bytes.Repeat([]byte{0xff}, mebibyte)
	for name, test := range map[string]struct {
		handle client.Handler
		want   client.Outcome
	}{
		"none":    {returning(nil), client.Outcome{Status: client.Done}},
		"empty":   {resulting([]byte{}, nil), client.Outcome{Status: client.Done, Result: []byte{}}},
		"largest": {resulting(largest, nil), client.Outcome{Status: client.Done, Result: largest}},
		"failed":  {resulting([]byte("half"), client.Fail(errors.New("no such user"))), client.Outcome{Status: client.Dead, Reason: "no such user"}},
		"dead":    {resulting([]byte("half"), client.Bury(errors.New("no such user"))), client.Outcome{Status: client.Dead, Reason: "no such user"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := disqotest.Start(t)
			c := b.Client(t)
			id := add(t, c, "q", client.Keep(time.Hour))
			next(t, ended(t, c, test.handle))
			require.Equal(t, test.want, waitResult(t, c, id))
			require.Equal(t, test.want, waitResult(t, connectWith(t, redis.UniversalOptions{Addrs: []string{b.Addr}, Protocol: 2}), id))
			if test.want.Status == client.Done {
				b.Advance(2 * time.Hour)
				require.Equal(t, client.Outcome{Status: client.Gone}, waitResult(t, c, id))
			}
		})
	}
}

// A result that the broker cannot take is reported, and its job is done all the same.
func TestResultIsDropped(t *testing.T) {
	t.Parallel()
	for logged, test := range map[string]struct {
		size    int
		refusal string
	}{
		"the limit is 1048576": {mebibyte + 1, ""},
		"OOM":                  {1, "OOM no memory"},
	} {
		t.Run(logged, func(t *testing.T) {
			t.Parallel()
			c := refusing(t, disqotest.Start(t).Addr, func(request string) string {
				if strings.Contains(request, "\nRESULT\r") {
					return test.refusal
				}
				return ""
			})
			var log servertest.Log
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
			id := add(t, c, "q", client.Keep(time.Hour))
			next(t, ended(t, c, resulting(make([]byte, test.size), nil)))
			require.Equal(t, client.Outcome{Status: client.Done}, waitResult(t, c, id))
			require.Regexp(t, "without its result.*"+logged, log.String())
		})
	}
}

func TestWaitResultErrors(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := c.WaitResult(ctx, id)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = c.WaitResult(t.Context(), "x")
	require.ErrorContains(t, err, "BADID")
}

func TestWaitResultOutlastsItsNode(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	c := connect(t, nodes[0].Addr)
	id := add(t, c, "q", client.Keep(time.Hour), client.Replicate(3), client.Sync(3))
	outcomes := make(chan client.Outcome, 1)
	go func() {
		o, err := c.WaitResult(t.Context(), id)
		if err != nil {
			o.Status = err.Error()
		}
		outcomes <- o
	}()
	d := nodes[0].Dial(t)
	servertest.Until(t, "it waits", testTimeout, func() bool { return strings.Contains(d.Do("CLIENT", "LIST"), "cmd=waitjob") })
	nodes[0].Stop(t)
	require.Equal(t, ":1\r\n", nodes[1].Dial(t).Do("ACKJOB", id, "RESULT", "sent"))
	require.Equal(t, client.Outcome{Status: client.Done, Result: []byte("sent")}, next(t, outcomes))
}
