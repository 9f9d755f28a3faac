package disque

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cmd/disqo/importer/disqueaof"
)

func TestRemaining(t *testing.T) {
	t.Parallel()
	const at = 1_000_000_500 // Unix milliseconds
	for name, test := range map[string]struct {
		expires     int64
		created     uint64 // milliseconds
		delay       uint32
		state       disqueaof.State
		delivered   bool
		ttl, delay2 int64
	}{
		"queued":                   {expires: 1_000_100, created: at, state: disqueaof.Queued, ttl: 100},
		"queued before its time":   {expires: 1_000_100, created: at, delay: 90, state: disqueaof.Queued, ttl: 100},
		"delayed":                  {expires: 1_000_100, created: at - 30_000, delay: 90, state: disqueaof.Active, ttl: 100, delay2: 60},
		"waits for copies":         {expires: 1_000_100, created: at - 30_500, delay: 90, state: disqueaof.WaitRepl, ttl: 100, delay2: 60},
		"its delay is over":        {expires: 1_000_100, created: at - 90_001, delay: 90, state: disqueaof.Active, ttl: 100},
		"delivered":                {expires: 1_000_100, created: at, delay: 90, state: disqueaof.Active, delivered: true, ttl: 100},
		"the last second":          {expires: 1_000_001, created: at, delay: 90, state: disqueaof.Active, ttl: 1},
		"over":                     {expires: 1_000_000, created: at, delay: 90, state: disqueaof.Active},
		"delay as long as the TTL": {expires: 1_000_010, created: at, delay: 10, state: disqueaof.Active, ttl: 10, delay2: 9},
		"made in the future":       {expires: 1_000_100, created: math.MaxUint64 / 1_000_000, delay: 90, state: disqueaof.Active, ttl: 100, delay2: 90},
		"the end of time":          {expires: math.MaxUint32, created: at, delay: math.MaxUint32, state: disqueaof.Active, ttl: math.MaxUint32 - 1_000_000, delay2: math.MaxUint32 - 1_000_001},
	} {
		ttl, delay := remaining(&disqueaof.Job{
			Expires: test.expires, Created: test.created * 1e6, Delay: test.delay, State: test.state, Delivered: test.delivered,
		}, at)
		require.Equal(t, []int64{test.ttl, test.delay2}, []int64{ttl, delay}, name)
	}
}

func TestDecide(t *testing.T) {
	t.Parallel()
	const at, expires = 1_000_000_000, 1_000_100
	job := func(state disqueaof.State, retry, delay uint32, delivered bool) *disqueaof.Job {
		return &disqueaof.Job{State: state, Retry: retry, Delay: delay, Delivered: delivered, Expires: expires, Created: (at - 10_000) * 1e6}
	}
	for name, test := range map[string]struct {
		job             *disqueaof.Job
		appended, clean decision // appended: without --rewritten; clean: with --rewritten
	}{
		"at least once":              {job(disqueaof.Queued, 1, 0, false), toPut, toPut},
		"delivered at least once":    {job(disqueaof.Active, 1, 0, true), toPut, toPut},
		"at most once":               {job(disqueaof.Queued, 0, 0, false), mayBeDelivered, toPut},
		"its delay runs":             {job(disqueaof.Active, 0, 11, false), mayBeDelivered, toPut},
		"its delay is over":          {job(disqueaof.Active, 0, 10, false), mayBeDelivered, mayBeDelivered},
		"loaded after a crash":       {job(disqueaof.Active, 0, 0, false), mayBeDelivered, mayBeDelivered},
		"delivered":                  {job(disqueaof.Active, 0, 0, true), wasDelivered, wasDelivered},
		"delivered during its delay": {job(disqueaof.Active, 0, 11, true), wasDelivered, wasDelivered},
	} {
		require.Equal(t, test.appended, decide(test.job, at, false), name)
		require.Equal(t, test.clean, decide(test.job, at, true), name)
		require.Equal(t, ttlOver, decide(test.job, expires*1000, true), name)
	}
}

func TestCopies(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		most  uint
		has   uint16
		retry uint32
		want  uint
	}{
		"as it is":        {0, 3, 1, 3},
		"fewer":           {2, 3, 1, 2},
		"not more":        {3, 2, 1, 2},
		"none is one":     {0, 0, 1, 1},
		"at most once: 1": {0, 3, 0, 1},
	} {
		im := &Importer{Options: &Options{Replicate: test.most}}
		require.Equal(t, test.want, im.copies(&disqueaof.Job{Replicate: test.has, Retry: test.retry}), name)
	}
}
