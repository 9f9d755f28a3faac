package load_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench/load"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Jobs are added at the requested rate.
func TestDeliverKeepsItsRate(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	r, err := load.Run(context.Background(), load.Options{Addrs: []string{s.Addr}, Jobs: 1000, Rate: 2000}, "deliver")
	require.NoError(t, err)
	require.GreaterOrEqual(t, r.Took, 490*time.Millisecond)
	require.EqualValues(t, 1000, r.Deliver.Count)
}

// Jobs can be spread over many queues. Jobs of earlier runs may be in the queue.
func TestQueuesAndFirst(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	o := load.Options{Addrs: []string{s.Addr}, Jobs: 3000, Queues: 100, Depth: 4}
	_, err := load.Run(context.Background(), o, "produce")
	require.NoError(t, err)
	require.Equal(t, ":30\r\n", s.Dial(t).Do("QLEN", "bench.00099"))
	_, err = load.Run(context.Background(), o, "consume")
	require.NoError(t, err)
	require.Equal(t, "0", s.Dial(t).Info("jobs", "registered_jobs"))

	o = load.Options{Addrs: []string{s.Addr}, Jobs: 500}
	_, err = load.Run(context.Background(), o, "produce")
	require.NoError(t, err)
	o.First = 500
	_, err = load.Run(context.Background(), o, "both")
	require.NoError(t, err)
	require.Equal(t, "500", s.Dial(t).Info("jobs", "registered_jobs"))
}

// Run returns an error if a broker does something wrong.
func TestFindsFaults(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	o := load.Options{Addrs: []string{s.Addr}, Jobs: 10, Timeout: 500 * time.Millisecond}
	_, err := load.Run(context.Background(), o, "consume")
	require.ErrorContains(t, err, "of 10 jobs 0 were added and 0 came out")
	o.Timeout = servertest.Timeout
	s.Dial(t).Job("bench", "a stranger's job")
	_, err = load.Run(context.Background(), o, "both")
	require.ErrorContains(t, err, "is the queue in use by others?")
	c := s.Dial(t)
	c.Do("DEBUG", "FLUSHALL")
	c.Do("PAUSE", "bench", "in")
	_, err = load.Run(context.Background(), o, "produce")
	require.ErrorContains(t, err, "PAUSED Queue paused in input")
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, err = load.Run(ctx, o, "consume")
	require.ErrorIs(t, err, context.Canceled)
	_, err = load.Run(context.Background(), load.Options{Addrs: []string{"127.0.0.1:1"}}, "produce")
	require.ErrorContains(t, err, "refused")
}

func TestOptions(t *testing.T) {
	t.Parallel()
	at := []string{"x"}
	for want, o := range map[string]load.Options{
		"Addrs is required": {}, "Jobs is -1": {Addrs: at, Jobs: -1}, "Size is 7": {Addrs: at, Size: 7}, "Depth is 1000000": {Addrs: at, Depth: 1e6},
		"no protocol": {Addrs: at, Protocol: "smtp"}, "has no copies": {Addrs: at, Protocol: "stream", Copies: 2}, "more than one queue": {Addrs: at, Queues: 2},
	} {
		_, err := load.Run(context.Background(), o, "both")
		require.ErrorContains(t, err, want)
	}
	_, err := load.Run(context.Background(), load.Options{Addrs: at}, "sleep")
	require.ErrorContains(t, err, "no phase")
}

// Producers wait for consumers if too many jobs are not acknowledged.
func TestBacklog(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	for _, backlog := range []int{1, 100} {
		_, err := load.Run(context.Background(), load.Options{Addrs: []string{s.Addr}, Jobs: 2000, Producers: 8, Consumers: 2, Backlog: backlog}, "both")
		require.NoError(t, err)
	}
}
